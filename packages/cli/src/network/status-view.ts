// How `heddle status` gets the view of one node, although the node that it would ask first may hang.

import { Config } from '@heddle/api/model'
import { type ChannelConfig, loadConfigFile, type NetworkConfig } from '@heddle/sdk'
import { describeOrderers, hasUsers, isWildcardAddress, readChannelConfig } from '@heddle/sdk/host'
import { type ChannelStatus } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { MAX_STATUS_PEERS, STATUS_FIRST_ANSWER_TIMEOUT_MS, STATUS_TIMEOUT_MS } from '../limits.ts'
import { withPeerLists } from './chain.ts'
import { type ClientOptions, connectTo } from './client.ts'
import { loadNetwork } from './load-network.ts'
import { statusAt } from './peer-status.ts'
import { channelOf, organizationOf, organizationsOf } from './selection.ts'

const TICKS = 12

/** What the command has learned about a channel. */
export interface ChannelView {
  readonly channel: string
  /** The peer whose view this is; null for that of an orderer. */
  readonly peer: string | null
  /** Undefined if no peer has answered. */
  readonly status: ChannelStatus | undefined
  /** The channel config, or why it could not be read. */
  readonly config: ChannelConfig | Error | undefined
  /** Set if the peer that commands use has not answered, so that a transaction would fail there too. */
  readonly failure?: { readonly peer: string; readonly isClockWrong: boolean; readonly reason: string }
}

/** Returns the view of the selected peer. If that does not answer and the user has not named it, another peer's view replaces it. */
export async function viewOf(options: ClientOptions): Promise<ChannelView> {
  const network = await loadConfigFile(options.config)
  const channel = channelOf(network, options.channel)
  const { kind, name } = organizationOf(network, options.organization, options.peer, options.as)
  if (options.peer === undefined && network.nodes.length > 0 && kind === 'orderer') {
    const { status, config } = await describeOrderers(await loadNetwork(options.config), channel)
    return { channel, peer: null, status, config }
  }
  const [peer, ...others] = options.peer === undefined ? defaultPeers(network, name, options) : [options.peer]
  // They are asked at once, because the command has time to wait only once for a node that hangs.
  const spares = others.map((each) => viewAt({ ...options, peer: each }, timeoutFor(network, each)).catch(() => undefined))
  try {
    return await viewAt(options, timeoutFor(network, peer))
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    const isClockWrong = error.data.reason === 'ENDORSER_BAD_TIMESTAMP'
    if (!isClockWrong && error.code !== 'COMMAND_UNREACHABLE') throw error
    const view = (await Promise.all(spares)).find(Boolean) ?? { channel, peer: peer!, status: undefined, config: undefined }
    return { ...view, failure: { peer: peer!, isClockWrong, reason: error.message } }
  }
}

/** Returns the peers that serve clients: those of the organization, and then those of others whose users are in the data folder. */
function defaultPeers(network: NetworkConfig, organization: string, options: ClientOptions): string[] {
  const peersOf = (name: string) => network.organizations.find((each) => each.name === name)?.peers ?? []
  const mayChange = options.organization === undefined && options.as === undefined
  const others = organizationsOf(network).filter(({ kind, name }) => mayChange && hasUsers(network, kind, name))
  const peers = new Set([organization, ...others.map(({ name }) => name)].flatMap(peersOf))
  return [...peers].filter((peer) => network.services.some(({ name }) => name === peer)).slice(0, MAX_STATUS_PEERS)
}

/** A client tries a peer's listen address first. If that is the address of another machine, even a healthy peer takes seconds to reach. */
function timeoutFor({ services }: NetworkConfig, peer: string | undefined): number {
  const isIndirect = services.some(
    ({ name, listen, address }) => name === peer && listen.host !== address.host && !isWildcardAddress(listen.host),
  )
  return isIndirect ? STATUS_TIMEOUT_MS : STATUS_FIRST_ANSWER_TIMEOUT_MS
}

/** @throws CommandError COMMAND_UNREACHABLE also if the peer hangs */
async function viewAt(options: ClientOptions, timeoutMs: number): Promise<ChannelView> {
  const hung = Promise.withResolvers<never>()
  const late = new CommandError('COMMAND_UNREACHABLE', `no answer within ${timeoutMs} ms`)
  // The time is counted in ticks, so that a pause of this process does not pass for silence of the peer.
  let ticks = 0
  using timer = setInterval(() => ++ticks >= TICKS && hung.reject(late), timeoutMs / TICKS)
  const ask = async (): Promise<ChannelView> => {
    using client = await connectTo(options)
    const { peer, channel } = client
    // The peer answers this at once, if only to say that the channel's ACLs keep the config from this user.
    const config = client
      .readPeer('', 'cscc', 'GetChannelConfig', channel, STATUS_TIMEOUT_MS)
      .finally(() => clearInterval(timer))
      .then((bytes) => withPeerLists(client, readChannelConfig(channel, Config.decode(bytes), client.provider)))
      .catch((error: Error) => error)
    return { channel, peer, status: await statusAt(client), config: await config }
  }
  return await Promise.race([ask(), hung.promise])
}
