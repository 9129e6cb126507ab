import type { Network, Orderer } from '@heddle/sdk'
import type { Reporter } from './reporter.ts'

/** `--kill-leader` was used with an ordering service that has no leader or cannot survive its loss. */
export class NoLeaderError extends Error {
  readonly code = 'NO_LEADER_TO_KILL'
}

/** How long to wait for a leader, or for a restarted orderer to catch up. */
const TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 20

/** Kills the leading orderer without warning and restarts it later. */
export class LeaderKiller {
  kills = 0
  private readonly network: Network
  private readonly reporter: Reporter
  private killed: Orderer | undefined

  private constructor(network: Network, reporter: Reporter) {
    this.network = network
    this.reporter = reporter
  }

  /** @throws NoLeaderError if the network has no leader or fewer than three orderers */
  static async of(network: Network, reporter: Reporter): Promise<LeaderKiller> {
    const { ordering } = network.status()
    const killer = new LeaderKiller(network, reporter)
    if (!network.orderers.some((orderer) => roleOf(orderer) !== undefined))
      throw new NoLeaderError(`${ordering} has no leader for --kill-leader to kill; try --ordering raft`)
    if (network.orderers.length < 3)
      throw new NoLeaderError(`--kill-leader needs at least three orderers, but this network has ${network.orderers.length}`)
    await killer.leader()
    return killer
  }

  async kill(): Promise<void> {
    const leader = await this.leader()
    this.killed = leader
    this.kills++
    await leader.kill()
    this.reporter.note(`killed the leading orderer, ${leader.name}`)
  }

  /** Restarts the killed orderer and waits until it has caught up. */
  async restart(): Promise<void> {
    const { killed } = this
    if (killed === undefined) return
    await killed.start()
    const isLagging = () =>
      this.network.channels.some((channel) => {
        const heights = this.network.orderers.map((orderer) => orderer.height(channel) ?? 0)
        return heights.some((height) => height < Math.max(...heights))
      })
    await this.until(() => (isLagging() ? undefined : true), `${killed.name} did not catch up`)
    this.reporter.note(`${killed.name} restarted and caught up`)
  }

  private leader(): Promise<Orderer> {
    return this.until(() => this.network.orderers.find((orderer) => roleOf(orderer) === 'leader'), 'no leader was elected')
  }

  private async until<T>(probe: () => T | undefined, failure: string): Promise<T> {
    for (let waited = 0; waited < TIMEOUT_MS; waited += POLL_INTERVAL_MS) {
      const found = probe()
      if (found !== undefined) return found
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
    }
    throw new Error(`${failure} within ${TIMEOUT_MS / 1000} seconds`)
  }
}

/** Returns an orderer's consensus role, or undefined if the consensus has no roles. */
function roleOf(orderer: Orderer): unknown {
  return orderer.status().channels[0]?.consensus.role
}
