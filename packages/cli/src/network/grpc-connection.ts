import type { EnvelopeView } from '@heddle/api/ledger'
import { systemRandom } from '@heddle/api/utilities'
import { bftQuorum } from '@heddle/consensus-kit'
import type { ChannelConfig, NetworkConfig } from '@heddle/sdk'
import { HeddleError, systemClock } from '@heddle/sdk'
import type { BroadcastEndpoint, ChannelConnection, ConsenterNodes, LifecycleCalls } from '@heddle/sdk/host'
import { ConfigHistory, consentersOf, LifecycleClient, QUEUED, QuorumBroadcaster, type UserTls, userTls } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { INSTALL_TIMEOUT_MS } from '../limits.ts'
import { printable } from '../output.ts'
import { callBroadcast } from './broadcast-call.ts'
import type { Chain } from './chain.ts'
import { blocksUpTo, currentConfig, withNodeLists } from './chain.ts'
import type { NetworkClient } from './client.ts'
import { withCommandErrors } from './client.ts'
import type { ServedOrderer } from './orderer-services.ts'
import { servedOrderers } from './orderer-services.ts'
import { peerChain } from './peer-chain.ts'

const SUCCESS = 200
const NOT_FOUND = 404
const LIFECYCLE = '_lifecycle'

/** Connects to a channel over Fabric's gRPC services. It believes the node that `chain` reads, which is the organization's own. */
export function grpcConnection(chain: Chain): ChannelConnection & Disposable {
  const closed = new AbortController()
  return {
    // Some commands work before the organization is on any channel.
    get channel() {
      return chain.channel
    },
    clock: systemClock,
    random: systemRandom(),
    closed: closed.signal,
    config: async () => withNodeLists(chain, await currentConfig(chain)),
    async *configBlocksAfter({ sequence }) {
      const { config, block } = await currentConfig(chain)
      const newest = { sequence: Number(config.sequence) }
      yield* new ConfigHistory({ config: () => newest, ...(await blocksUpTo(chain, block)) }).after(sequence)
    },
    orderers: async (config) => orderersOf(chain.network, config, closed.signal),
    lifecycle: () => lifecycleCalls(chain.peer!),
    [Symbol.dispose]: () => closed.abort(),
  }
}

/** Returns the lifecycle of the client's channel, for the client's user. */
export function lifecycleOf(client: NetworkClient): LifecycleClient {
  return new LifecycleClient(grpcConnection(peerChain(client)), client.mspId)
}

/** Gives an error of core that arose on the way to the orderers the code that commands report for it. */
export function toCommandError(cause: unknown): unknown {
  if (!(cause instanceof HeddleError) || cause instanceof CommandError) return cause
  const code = cause.duty === 'ask-status' ? 'COMMAND_OUTCOME_UNKNOWN' : 'COMMAND_UNREACHABLE'
  return new CommandError(code, cause.message, cause.data, { cause })
}

function lifecycleCalls(client: NetworkClient): LifecycleCalls {
  const contract = () => client.gateway.channel(client.channel).contract(LIFECYCLE)
  return {
    async evaluate(name, args) {
      const proposal = contract().newProposal(name, { arguments: [args], endorsingOrganizations: [client.mspId] })
      return withCommandErrors(() => client.evaluate(proposal)).catch((error: unknown) => {
        // A gateway has the chaincode's status only in its message.
        const { data, message } = error as Partial<CommandError>
        if (data?.response === NOT_FOUND || message?.includes(`chaincode response ${NOT_FOUND},`) === true) return undefined
        throw error
      })
    },
    // The gateway would give up on an installation after 30 seconds.
    callPeer: (name, args) =>
      client.readPeer('', LIFECYCLE, name, args, name === 'InstallChaincode' ? INSTALL_TIMEOUT_MS : undefined),
    async submit(name, args, endorsers) {
      const options = { arguments: [args], ...(endorsers && { endorsingOrganizations: [...endorsers] }) }
      await withCommandErrors(() => contract().submit(name, options))
    },
  }
}

/**
 * Returns the orderers that serve clients.
 *
 * @throws CommandError COMMAND_NO_SERVICE
 */
function orderersOf(network: NetworkConfig, current: ChannelConfig, closed: AbortSignal): readonly BroadcastEndpoint[] {
  const isBft = current.ordering.quorum > 0
  const consenters = consentersOf(current)
  // An orderer that the channel knows only by its endpoint is named after its host.
  const isConsenter = ({ node, mspId }: ServedOrderer): boolean =>
    consenters.some((each) => each.mspId === mspId && [each.name, each.address.host].includes(node))
  // An organization writes its own endpoints, but gets no more answers than it has consenters.
  const isEntitled = (orderer: ServedOrderer, index: number, all: readonly ServedOrderer[]): boolean => {
    const isOwn = ({ mspId }: { readonly mspId: string }): boolean => mspId === orderer.mspId
    const earlier = isBft ? all.slice(0, index).filter(isOwn).length : 0
    return consenters.length === 0 || earlier < consenters.filter(isOwn).length
  }
  const served = servedOrderers(network, current)
    .filter((each) => !isBft || isConsenter(each))
    .filter(isEntitled)
  if (served.length === 0)
    throw new CommandError('COMMAND_NO_SERVICE', "no orderer serves clients: give one an address under 'services'")
  const orderers = served.map((each) => endpointOf(network, each, closed))
  return isBft
    ? [quorumOf(orderers, { names: new Set(served.map(({ node }) => node)), ...bftQuorum(consenters.length) })]
    : orderers
}

/** Returns an endpoint that sends an envelope to the consenters of a BFT channel, and believes only what enough of them answer. */
export function quorumOf(orderers: readonly BroadcastEndpoint[], consenters: ConsenterNodes): BroadcastEndpoint {
  // If no more than f consenters serve clients, all of them must agree. The caller still waits for the block.
  const faults = Math.min(consenters.faults, orderers.length - 1)
  return new QuorumBroadcaster(systemClock).endpoint({ orderers, consenters: { ...consenters, faults }, configSequence: 0 })
}

function endpointOf(network: NetworkConfig, { node, mspId, service }: ServedOrderer, closed: AbortSignal): BroadcastEndpoint {
  const broadcast = async ({ bytes }: EnvelopeView, signal = closed) => {
    const { status, info } = await callBroadcast(
      await service(await administratorTls(network)),
      bytes,
      AbortSignal.any([signal, closed]),
    )
    if (status === SUCCESS) return QUEUED
    const isUnknown = info.startsWith('ORDER_OUTCOME_UNKNOWN')
    const code = status < 500 ? 'COMMAND_REFUSED' : isUnknown ? 'COMMAND_OUTCOME_UNKNOWN' : 'COMMAND_UNREACHABLE'
    // Another organization's node wrote this text.
    throw new CommandError(code, `${node} responded with ${status}: ${printable(info)}`, { node, status })
  }
  return { node, mspId, alive: true, broadcast }
}

/** Returns the certificate of the first administrator in the data folder that has one. An orderer accepts that of any member. */
async function administratorTls({ folder, organizations, orderers }: NetworkConfig): Promise<UserTls> {
  for (const [kind, all] of [
    ['peer', organizations],
    ['orderer', orderers],
  ] as const)
    for (const { name } of all) {
      const found = await userTls(folder!, kind, name, 'admin')
      if (found.cert !== undefined) return found
    }
  return {}
}
