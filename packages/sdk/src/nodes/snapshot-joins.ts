import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import type { Scope } from '@heddle/core/internal/compose/scope'
import { SnapshotError } from '@heddle/core/internal/flow/snapshot/errors'
import type { SnapshotInfo } from '@heddle/core/internal/flow/snapshot/format'
import type { SnapshotReader } from '@heddle/core/internal/flow/snapshot/snapshot-reader'
import type { ChannelRecord } from '@heddle/core/internal/node/channel-record'
import { JoinedChannels } from '@heddle/core/internal/node/joined-channels'
import { JOIN_BY_SNAPSHOT_WAIT_MS } from '@heddle/core/internal/node/limits'
import type { LedgerOrigin } from '@heddle/core/internal/node/peer/open-ledger'
import { TrustedMsps } from '@heddle/core/internal/node/peer/private-data/trusted-msps'
import { retainedSnapshot, retainFork, retainSnapshot } from '@heddle/core/internal/node/peer/snapshots/base'
import type {
  JoinBySnapshotOptions,
  LedgerSnapshot,
  SnapshotProgress,
} from '@heddle/core/internal/node/peer/snapshots/ledger-snapshot'
import { progressLog } from '@heddle/core/internal/node/peer/snapshots/progress-log'
import { openSnapshot } from '../ledger-tools/snapshot-folder.ts'

/** A snapshot that a peer starts a channel's ledger from. */
interface Offer extends JoinBySnapshotOptions {
  readonly snapshot: SnapshotReader
}

/** Decides which channels a peer starts from a snapshot, and joins them one at a time. It outlives restarts of the peer. */
export class SnapshotJoins {
  private readonly offers = new Map<string, Offer>()
  private current: { readonly folder: string; progress: SnapshotProgress | undefined } | undefined

  /** The join at run time that is in progress. */
  get joining(): { readonly folder: string; readonly progress: SnapshotProgress | undefined } | undefined {
    return this.current
  }

  /** Makes the peer start a ledger from a snapshot when it opens the snapshot's channel and has no ledger for it. */
  offer(snapshot: SnapshotReader, options: JoinBySnapshotOptions): void {
    this.offers.set(snapshot.info.channel, { ...options, snapshot })
  }

  /**
   * Returns what a new ledger starts from: an offered snapshot, a configured one, a fork, or the genesis block.
   *
   * @param scope the node's
   */
  originOf(scope: Scope, { name: channel, genesis }: ChannelRecord): LedgerOrigin {
    const { clock, logger, disk } = scope.get(Tokens.Environment)
    const log = progressLog(clock, logger.child({ subsystem: 'snapshot' }))
    const offer = this.offers.get(channel)
    const progress: LedgerOrigin['progress'] = (stage, records) => {
      scope.assertOpen()
      const now = { channel, stage, records }
      if (this.current !== undefined && offer !== undefined) this.current.progress = now
      log(now)
      offer?.progress?.(now)
    }
    const { snapshots, fork } = scope.get(Context.Config).channels.find(({ name }) => name === channel) ?? {}
    const folder = snapshots?.[scope.get(Tokens.NodeName)]
    const fromSnapshot = async () => {
      const { checkSnapshot } = await import('@heddle/core/internal/node/peer/snapshots/check-snapshot')
      const snapshot = offer?.snapshot ?? (await openSnapshot(folder!))
      const expected = { channel, hash: offer?.hash, member: genesis && scope.get(Tokens.Signer).identity }
      const provider = scope.get(Tokens.IdentityProvider)
      const config = await checkSnapshot(snapshot, expected, provider, (records) => progress('checking', records))
      await TrustedMsps.startFrom(disk, config)
      return retainSnapshot(disk, snapshot, () => progress('copying', 0))
    }
    if (offer !== undefined || folder !== undefined) return { genesis, createBase: fromSnapshot, progress }
    if (fork === undefined || genesis === undefined) return { genesis, progress }
    const fromFork = async () => retainFork(disk, genesis, await openSnapshot(fork), (records) => progress('writing', records))
    return { genesis, createBase: fromFork, progress }
  }

  /** Returns the channels that the peer joined by a snapshot at run time. A join that crashed before it stored anything is forgotten. */
  async joined(scope: Scope): Promise<readonly string[]> {
    const disk = scope.get(Tokens.Disk)
    const joined = new JoinedChannels(disk)
    const channels: string[] = []
    for (const channel of await joined.bySnapshot()) {
      if ((await retainedSnapshot(disk, channel)) === undefined) await joined.unmarkBySnapshot(channel)
      else channels.push(channel)
    }
    return channels
  }

  /**
   * Joins a channel at run time.
   *
   * @param exclusively runs a task unless the peer has the channel, and keeps other joins out meanwhile
   * @param open opens and serves the channel
   */
  async join(
    scope: Scope,
    source: LedgerSnapshot | string,
    options: JoinBySnapshotOptions,
    exclusively: (channel: string, task: () => Promise<void>) => Promise<void>,
    open: (channel: string) => Promise<void>,
  ): Promise<SnapshotInfo> {
    if (this.current !== undefined)
      throw new SnapshotError(
        'SNAPSHOT_BUSY',
        `a ledger is being created from a snapshot at ${this.current.folder}; try again later`,
      )
    this.current = { folder: typeof source === 'string' ? source : (source.path ?? 'memory'), progress: undefined }
    try {
      const snapshot = await openSnapshot(source)
      const { channel, hash } = snapshot.info
      const disk = scope.get(Tokens.Disk)
      await exclusively(channel, async () => {
        // An earlier attempt may have failed after it stored its snapshot.
        const stored = await retainedSnapshot(disk, channel)
        if (stored !== undefined && stored.info.hash !== hash)
          throw new NetworkError(
            'NETWORK_CHANNEL_KNOWN',
            `ledger [${channel}] already exists, from snapshot ${stored.info.hash}`,
            { channel },
          )
        const joined = new JoinedChannels(disk)
        await joined.markBySnapshot(channel)
        this.offer(snapshot, options)
        try {
          await open(channel)
        } catch (error) {
          // Otherwise every later start of the peer would fail on it. A join that a stop interrupted continues at the next start.
          if (scope.isOpen) await joined.unmarkBySnapshot(channel)
          throw error
        } finally {
          this.offers.delete(channel)
        }
      })
      return snapshot.info
    } finally {
      this.current = undefined
    }
  }
}

/** Waits for a join for a short time. If it fails after that, the failure is logged. */
export async function continueInBackground(scope: Scope, joining: Promise<unknown>): Promise<void> {
  const { clock, logger } = scope.get(Tokens.Environment)
  const settled = new AbortController()
  joining.catch((err: unknown) => logger.error({ err }, 'failed to join a channel by a snapshot')).finally(() => settled.abort())
  await Promise.race([joining, sleep(clock, JOIN_BY_SNAPSHOT_WAIT_MS, settled.signal)])
}
