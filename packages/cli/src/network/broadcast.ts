import { HeddleError, type NetworkConfig, systemClock } from '@heddle/core'
import {
  type BroadcastEndpoint,
  type ConsenterNodes,
  consenterNodes,
  QuorumBroadcaster,
  readOrderingConfig,
} from '@heddle/core/host'
import { type Config, EnvelopeView } from '@heddle/core/model'
import { ordererIdentitiesByName } from '../channel/administrators.ts'
import { CommandError } from '../errors.ts'
import { callBroadcast } from './broadcast-call.ts'
import { tlsRootOf } from './client.ts'
import { administratorTls, reachableAddress } from './endpoint.ts'

const SUCCESS = 200

/**
 * Submits an envelope to the orderers that serve clients: to each in turn until one accepts it, or on a BFT channel to all
 * consenters. Only the block that a peer commits proves where the envelope was ordered.
 *
 * @param current the channel's current config
 * @throws CommandError COMMAND_NO_SERVICE, COMMAND_UNREACHABLE, COMMAND_REFUSED, COMMAND_OUTCOME_UNKNOWN
 */
export async function broadcast(network: NetworkConfig, envelope: Uint8Array, current: Config): Promise<void> {
  const view = new EnvelopeView(envelope)
  const identities = await ordererIdentitiesByName(network)
  const consenters = consenterNodes(
    readOrderingConfig(view.channelId, current),
    network.orderers.flatMap(({ nodes }) => nodes),
    (node) => identities.get(node),
  )
  const orderers = servedOrderers(network).filter(({ node }) => consenters?.names.has(node) ?? true)
  if (orderers.length === 0)
    throw new CommandError('COMMAND_NO_SERVICE', "no orderer serves clients: give one an address under 'services'")
  await (consenters === undefined ? sendInTurn(orderers, view) : sendToAll(orderers, consenters, view))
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

function servedOrderers(network: NetworkConfig): BroadcastEndpoint[] {
  const { orderers, services, folder } = network
  return orderers.flatMap(({ name: organization, mspId, nodes }) =>
    nodes.flatMap((node) => {
      const service = services.find(({ name }) => name === node)
      if (service === undefined || folder === undefined) return []
      const broadcast = async ({ bytes }: EnvelopeView, signal?: AbortSignal) => {
        const authority = await tlsRootOf(folder, 'orderer', organization, node)
        const user = await administratorTls(network)
        const address = await reachableAddress(service, { ...user, servername: node, ca: authority })
        const { status, info } = await callBroadcast({ node, address, authority, user }, bytes, signal)
        // Fabric's response names no block.
        if (status === SUCCESS) return { blockNumber: 0 }
        const isUnknown = info.startsWith('ORDER_OUTCOME_UNKNOWN')
        const code = status < 500 ? 'COMMAND_REFUSED' : isUnknown ? 'COMMAND_OUTCOME_UNKNOWN' : 'COMMAND_UNREACHABLE'
        throw new CommandError(code, `${node} responded with ${status}: ${info}`, { node, status })
      }
      return { node, mspId, alive: true, broadcast }
    }),
  )
}
