import { type ChannelConfig, HeddleError, type NetworkConfig, systemClock } from '@heddle/core'
import { type BroadcastEndpoint, type ConsenterNodes, QuorumBroadcaster } from '@heddle/core/host'
import { EnvelopeView } from '@heddle/core/model'
import { bftQuorum } from '@heddle/core/plugin'
import { consentersOf } from '../channel/channel-members.ts'
import { CommandError } from '../errors.ts'
import { printable } from '../output.ts'
import { callBroadcast } from './broadcast-call.ts'
import { administratorTls } from './endpoint.ts'
import { type ServedOrderer, servedOrderers } from './orderer-services.ts'

const SUCCESS = 200

/**
 * Submits an envelope to the orderers that serve clients: to each in turn until one accepts it, or on a BFT channel to all
 * consenters. Only the block that a peer commits proves where the envelope was ordered.
 *
 * @param current the channel's current config
 * @throws CommandError COMMAND_NO_SERVICE, COMMAND_UNREACHABLE, COMMAND_REFUSED, COMMAND_OUTCOME_UNKNOWN
 */
export async function broadcast(network: NetworkConfig, envelope: Uint8Array, current: ChannelConfig): Promise<void> {
  const view = new EnvelopeView(envelope)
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
  const orderers = served.map((each) => endpointOf(network, each))
  if (!isBft) return sendInTurn(orderers, view)
  return sendToAll(orderers, { names: new Set(served.map(({ node }) => node)), ...bftQuorum(consenters.length) }, view)
}

async function sendInTurn(orderers: readonly BroadcastEndpoint[], envelope: EnvelopeView): Promise<void> {
  let last: unknown
  for (const orderer of orderers) {
    try {
      await orderer.broadcast(envelope)
      return
    } catch (error) {
      // Any other orderer would reject an invalid request too.
      if (error instanceof CommandError && error.code === 'COMMAND_REFUSED') throw error
      last = error
    }
  }
  const message = `no orderer accepted the envelope: ${(last as Error).message}`
  throw new CommandError('COMMAND_UNREACHABLE', message, {}, { cause: last })
}

/** Sends an envelope to the consenters of a BFT channel, and believes only what enough of them answer. */
export async function sendToAll(
  orderers: readonly BroadcastEndpoint[],
  consenters: ConsenterNodes,
  envelope: EnvelopeView,
): Promise<void> {
  // If no more than f consenters serve clients, all of them must agree. The caller still waits for the block.
  const faults = Math.min(consenters.faults, orderers.length - 1)
  const all = new QuorumBroadcaster(systemClock).endpoint({ orderers, consenters: { ...consenters, faults }, configSequence: 0 })
  const done = new AbortController()
  try {
    await all.broadcast(envelope, done.signal)
  } catch (cause) {
    if (!(cause instanceof HeddleError) || cause instanceof CommandError) throw cause
    const code = cause.duty === 'ask-status' ? 'COMMAND_OUTCOME_UNKNOWN' : 'COMMAND_UNREACHABLE'
    throw new CommandError(code, cause.message, cause.data, { cause })
  } finally {
    done.abort()
  }
}

function endpointOf(network: NetworkConfig, { node, mspId, service }: ServedOrderer): BroadcastEndpoint {
  const broadcast = async ({ bytes }: EnvelopeView, signal?: AbortSignal) => {
    const { status, info } = await callBroadcast(await service(await administratorTls(network)), bytes, signal)
    // Fabric's response names no block.
    if (status === SUCCESS) return { blockNumber: 0 }
    const isUnknown = info.startsWith('ORDER_OUTCOME_UNKNOWN')
    const code = status < 500 ? 'COMMAND_REFUSED' : isUnknown ? 'COMMAND_OUTCOME_UNKNOWN' : 'COMMAND_UNREACHABLE'
    // Another organization's node wrote this text.
    throw new CommandError(code, `${node} responded with ${status}: ${printable(info)}`, { node, status })
  }
  return { node, mspId, alive: true, broadcast }
}
