// fabric-shim does not say whether another chaincode has called this one. The client's proposal shows it, at no cost of a request.

import { textOf } from '../values/json.ts'
import type { Stub } from './stub.ts'

/** The two generations of protobuf libraries in fabric-shim have getters or plain fields. */
interface ShimProposal {
  readonly header: Record<
    'channelHeader' | 'channel_header',
    { getExtension_asU8?(): Uint8Array; readonly extension: Uint8Array } | undefined
  >
  readonly payload: { getInput_asU8?(): Uint8Array; readonly input: Uint8Array }
}

interface KnowingStub {
  getCallingChaincode?(): string | undefined
  getSignedProposal(): { proposal: ShimProposal }
}

/**
 * Returns whether another chaincode has called this invocation, or undefined if only the peer can tell. That is so when the client has
 * sent the same arguments to a name other than the contract's, under which the contract may be deployed as well.
 */
export function isCalled(stub: Stub, name: string): boolean | undefined {
  const knowing = stub as unknown as KnowingStub
  if (knowing.getCallingChaincode !== undefined) return knowing.getCallingChaincode() !== undefined
  try {
    const { header, payload } = knowing.getSignedProposal().proposal
    // ChaincodeInvocationSpec.chaincode_spec.input.args
    const sent = fieldsAt(payload.getInput_asU8?.() ?? payload.input, 1, 3, 1)
    const received = stub.getStringArgs()
    if (sent.length !== received.length || sent.some((arg, i) => textOf(arg) !== received[i])) return true
    const channelHeader = (header.channelHeader ?? header.channel_header)!
    // ChaincodeHeaderExtension.chaincode_id.name
    const named = fieldsAt(channelHeader.getExtension_asU8?.() ?? channelHeader.extension, 2, 2).at(-1)!
    return textOf(named) === name ? false : undefined
  } catch {
    return undefined
  }
}

/** Returns every occurrence of a nested field of a protobuf message, by the numbers on its path. It knows only varints and byte strings. */
function fieldsAt(message: Uint8Array, ...[number, ...path]: number[]): Uint8Array[] {
  if (number === undefined) return [message]
  const found: Uint8Array[] = []
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let scale = 1; at < message.length; scale *= 0x80) {
      value += (message[at]! & 0x7f) * scale
      if (message[at++]! < 0x80) return value
    }
    throw new RangeError('the message is truncated')
  }
  while (at < message.length) {
    const [tag, value] = [varint(), varint()]
    if (tag % 8 === 0) continue
    if (tag % 8 !== 2) throw new RangeError('the message has a field of another type')
    if (tag === number * 8 + 2) found.push(message.subarray(at, at + value))
    at += value
  }
  return found.flatMap((field) => fieldsAt(field, ...path))
}
