import type { IdentityProvider } from '@heddle/api'
import { withTimeout } from '@heddle/api/internal/concurrency/with-timeout'
import type { Transport } from '@heddle/api/transport'
import type { Clock, Logger } from '@heddle/api/utilities'
import type { DirectoryNode, NetworkDirectory } from '../directory/network-directory.ts'
import { pullConfigs } from './config-history.ts'
import { CLIENT_REFRESH_TIMEOUT_MS, DIRECTORY_REFRESH_MS } from './limits.ts'
import type { TransportPeer } from './remote-gateway.ts'

export interface ClientDirectoryDeps {
  readonly directory: NetworkDirectory
  readonly provider: IdentityProvider
  readonly clock: Clock
  readonly logger: Logger
}

/** Keeps the directory current in a process that has clients but no ledger. It asks other nodes only while clients make calls. */
export class ClientDirectory {
  /** By channel. */
  private readonly refreshes = new Map<string, { readonly at: number; inFlight: Promise<void> | undefined }>()

  constructor(private readonly deps: ClientDirectoryDeps) {}

  /** Returns the peers of a channel, those of `mspId` first. If the list may be out of date, it is refreshed in the background. */
  peers(channel: string, mspId: string, transport: () => Promise<Transport>): readonly TransportPeer[] {
    const { directory } = this.deps
    if (directory.config(channel) !== undefined) void this.pullUnlessRecent(channel, mspId, transport, DIRECTORY_REFRESH_MS)
    return ownFirst(directory.peers(channel), mspId).map((peer) => ({ node: peer.name, mspId: peer.mspId }))
  }

  /** Fetches the channel's newest config from any of its nodes. Resolves with whether it is newer than before, and never rejects. */
  async refresh(channel: string, mspId: string, transport: () => Promise<Transport>): Promise<boolean> {
    const before = this.deps.directory.config(channel)
    await this.pullUnlessRecent(channel, mspId, transport, CLIENT_REFRESH_TIMEOUT_MS)
    return this.deps.directory.config(channel) !== before
  }

  private async pullUnlessRecent(
    channel: string,
    mspId: string,
    transport: () => Promise<Transport>,
    maxAgeMs: number,
  ): Promise<void> {
    const { clock, logger } = this.deps
    const last = this.refreshes.get(channel)
    if (last !== undefined && (last.inFlight !== undefined || clock.monotonic() - last.at < maxAgeMs)) return last.inFlight
    const refresh = { at: clock.monotonic(), inFlight: undefined as Promise<void> | undefined }
    this.refreshes.set(channel, refresh)
    refresh.inFlight = transport()
      .then((connected) => this.pull(channel, mspId, connected))
      .catch((err: unknown) => logger.debug({ err, channel }, 'failed to fetch the config of the channel'))
    await refresh.inFlight
    refresh.inFlight = undefined
  }

  /** Asks the client's own peer, to which it connects anyway, and all other nodes if that fails. */
  private async pull(channel: string, mspId: string, transport: Transport): Promise<void> {
    const { directory, clock } = this.deps
    const nodes = ownFirst([...directory.peers(channel), ...directory.preferredOrderers(channel)], mspId)
    const ask = (asked: readonly DirectoryNode[]): Promise<void> =>
      withTimeout(clock, CLIENT_REFRESH_TIMEOUT_MS, async (signal) => {
        const pulls = asked.map(({ name }) => pullConfigs({ ...this.deps, transport }, { to: name, channel }, signal))
        // The first node to respond may be behind.
        await Promise.allSettled(pulls)
        await Promise.any(pulls)
      })
    await ask(nodes.slice(0, 1)).catch(() => ask(nodes.slice(1)))
  }
}

function ownFirst(nodes: readonly DirectoryNode[], mspId: string): readonly DirectoryNode[] {
  return nodes.toSorted((a, b) => Number(b.mspId === mspId) - Number(a.mspId === mspId))
}
