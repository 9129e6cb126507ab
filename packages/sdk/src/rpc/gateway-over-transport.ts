import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { RemoteNode, Transport } from '@heddle/api/transport'
import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import { NodeError } from '@heddle/core/internal/node/errors'
import {
  bytesPart,
  decodeGatewayCall,
  encodeGatewayMessage,
  GatewayCall,
  type GatewayMessage,
  numberField,
  PrivateBlock,
  textField,
  textsField,
} from './gateway-codec.ts'

export const GATEWAY = 'gateway'

/**
 * Serves a peer's gateway to remote clients and nodes. Proposals and transactions are authorized by their signatures.
 * Commit status, events and blocks are authorized for the connection's authenticated identity, and any identity named
 * in the call is ignored.
 */
export function serveGateway(transport: Transport, channel: string, gateway: GatewayConnection): void {
  transport.onRequest(GATEWAY, channel, (from, message, signal) => answer(gateway, channel, from, message, signal))
  transport.onStream(GATEWAY, channel, (from, message, signal) => stream(gateway, channel, from, message, signal))
}

export function withdrawGateway(transport: Transport, channel: string): void {
  transport.withdraw(GATEWAY, channel)
}

async function answer(
  gateway: GatewayConnection,
  channel: string,
  from: RemoteNode,
  message: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const decoded = decodeGatewayCall(message)
  const { call } = decoded
  const transactionId = textField(decoded, 'transactionId')
  switch (call) {
    case GatewayCall.EVALUATE: {
      const { status, message: text, payload } = await gateway.evaluate(proposalCall(decoded, channel, transactionId), signal)
      return encodeGatewayMessage(call, { status, message: text }, payload)
    }
    case GatewayCall.ENDORSE: {
      const prepared = await gateway.endorse(proposalCall(decoded, channel, transactionId), signal)
      const { status, message: text, payload } = prepared.response
      return encodeGatewayMessage(call, { status, message: text, endorsers: prepared.endorsers }, prepared.payload, payload)
    }
    case GatewayCall.SUBMIT: {
      const payload = bytesPart(decoded, 0)
      await gateway.submit({ channel, transactionId, payload, signature: bytesPart(decoded, 1) }, signal)
      return encodeGatewayMessage(call, {})
    }
    case GatewayCall.COMMIT_STATUS: {
      const outcome = await gateway.commitStatus({ channel, transactionId, identity: from.identity }, cancelledBy(signal))
      return encodeGatewayMessage(call, outcome)
    }
  }
  throw unknownCall(call)
}

async function* stream(
  gateway: GatewayConnection,
  channel: string,
  from: RemoteNode,
  message: Uint8Array,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const decoded = decodeGatewayCall(message)
  const { call } = decoded
  const startBlock = numberField(decoded, 'startBlock')
  const position = { channel, identity: from.identity, startBlock }
  if (call === GatewayCall.BLOCKS) {
    for await (const block of gateway.blocks(position, signal)) yield block.encode()
    return
  }
  if (call === GatewayCall.PRIVATE_BLOCKS) {
    // The list is emptied, because the stream refers to it until the next block.
    for await (const { block, writeSets } of gateway.blocksWithWriteSets(position, signal))
      yield PrivateBlock.encode({ block: block.encode(), writeSets: (writeSets as (typeof writeSets)[number][]).splice(0) })
    return
  }
  if (call !== GatewayCall.EVENTS) throw unknownCall(call)
  const after = decoded.fields.afterTransactionId === undefined ? undefined : textField(decoded, 'afterTransactionId')
  const wanted = { ...position, chaincode: textField(decoded, 'chaincode'), afterTransactionId: after }
  for await (const { payload, ...event } of gateway.chaincodeEvents(wanted, signal))
    yield encodeGatewayMessage(call, event, payload)
}

function proposalCall(decoded: GatewayMessage, channel: string, transactionId: string) {
  return {
    channel,
    transactionId,
    chaincode: textField(decoded, 'chaincode'),
    proposalBytes: bytesPart(decoded, 0),
    signature: bytesPart(decoded, 1),
    organizations: textsField(decoded, 'organizations'),
    avoidConflicts: decoded.fields.avoidConflicts !== false,
    timeout: numberField(decoded, 'timeout'),
  }
}

function cancelledBy(signal: AbortSignal): Cancellation {
  const cancellation = new Cancellation()
  if (signal.aborted) cancellation.cancel(signal.reason)
  else signal.addEventListener('abort', () => cancellation.cancel(signal.reason), { once: true })
  return cancellation
}

function unknownCall(call: number): NodeError {
  return new NodeError('NODE_BAD_CALL', `unknown call type ${call}`, { call })
}
