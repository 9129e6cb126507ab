import type { LedgerReader, PeerHost } from '@heddle/sdk'

/** The transactions that a peer committed in one second. */
export interface Activity {
  /** The start of the second, in milliseconds since the epoch. */
  readonly time: number
  valid: number
  invalid: number
}

interface Count {
  /** The second in which the count began. */
  readonly since: number
  readonly seconds: readonly Activity[]
  unsubscribe(): void
}

const WINDOW_SECONDS = 120
const SECOND_MS = 1_000

/** Counts the commits of the last two minutes on each channel of some peers. Blocks have no time, so the ledger cannot answer this. */
export class ActivityMeter {
  private readonly peers: readonly PeerHost[]
  private readonly counts = new Map<LedgerReader, Count>()
  private readonly timer: NodeJS.Timeout

  constructor(peers: readonly PeerHost[]) {
    this.peers = peers
    // Peers restart and join channels at any time.
    this.timer = setInterval(() => this.watch(peers), SECOND_MS).unref()
    this.watch(peers)
  }

  /** Returns each second of the window that was counted, oldest first. The last one is not complete yet. */
  of(peer: PeerHost, channel: string): readonly Activity[] {
    this.watch(this.peers)
    const ledger = peer.channels.get(channel)
    const count = ledger && this.counts.get(ledger)
    if (count === undefined) return []
    const counted = new Map(count.seconds.map((each) => [each.time, each]))
    const now = currentSecond(peer)
    return Array.from({ length: WINDOW_SECONDS }, (_, index) => {
      const time = now - (WINDOW_SECONDS - 1 - index) * SECOND_MS
      return counted.get(time) ?? { time, valid: 0, invalid: 0 }
    }).filter(({ time }) => time >= count.since)
  }

  stop(): void {
    clearInterval(this.timer)
    this.watch([])
  }

  private watch(peers: readonly PeerHost[]): void {
    const open = new Map(peers.flatMap((peer) => [...peer.channels.values()].map((ledger) => [ledger, peer] as const)))
    for (const [ledger, { unsubscribe }] of this.counts) {
      if (open.has(ledger)) continue
      this.counts.delete(ledger)
      unsubscribe()
    }
    for (const [ledger, peer] of open) if (!this.counts.has(ledger)) this.counts.set(ledger, this.count(peer, ledger))
  }

  private count(peer: PeerHost, ledger: LedgerReader): Count {
    const seconds: Activity[] = []
    const unsubscribe = ledger.onCommit(({ transactions }) => {
      const time = currentSecond(peer)
      if (seconds.at(-1)?.time !== time && seconds.push({ time, valid: 0, invalid: 0 }) > WINDOW_SECONDS) seconds.shift()
      const second = seconds.at(-1)!
      for (const { code } of transactions) second[code === 0 ? 'valid' : 'invalid']++
    })
    return { since: currentSecond(peer), seconds, unsubscribe }
  }
}

function currentSecond({ environment }: PeerHost): number {
  return Math.floor(environment.clock.now() / SECOND_MS) * SECOND_MS
}
