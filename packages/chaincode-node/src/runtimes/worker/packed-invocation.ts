import type { Invocation } from '@heddle/api/chaincode-runtime'
import { defaultSimulationLimits } from '@heddle/api/internal/endorsement/limits'

/**
 * An invocation in the form that is cheapest to send to a thread: no property names, and one buffer, because each buffer is
 * allocated three times on its way. `bytes` holds the signed proposal, creator, nonce, transient values, decorations and
 * arguments, in this order.
 */
export type PackedInvocation = readonly [
  channelId: string,
  txId: string,
  chaincode: string,
  isInit: boolean,
  isCalled: boolean,
  isTraced: boolean,
  maxValueBytes: number,
  seconds: number,
  nanos: number,
  transientNames: readonly string[],
  decorationNames: readonly string[],
  lengths: readonly number[],
  bytes: ArrayBuffer,
]

export function packInvocation(invocation: Invocation): PackedInvocation {
  const { signedProposal, creator, nonce, transient, decorations, args, timestamp } = invocation
  const parts = [signedProposal, creator, nonce].concat([...transient.values()], [...decorations.values()], args)
  const lengths = parts.map(({ length }) => length)
  const bytes = new Uint8Array(lengths.reduce((sum, length) => sum + length))
  for (let i = 0, at = 0; i < parts.length; at += lengths[i++]!) bytes.set(parts[i]!, at)
  return [
    invocation.channelId,
    invocation.txId,
    invocation.chaincode,
    invocation.isInit,
    invocation.isCalled ?? false,
    invocation.isTraced ?? false,
    invocation.maxValueBytes ?? defaultSimulationLimits.maxValueBytes,
    timestamp.seconds,
    timestamp.nanos,
    [...transient.keys()],
    [...decorations.keys()],
    lengths,
    bytes.buffer,
  ]
}

export function unpackInvocation(packed: PackedInvocation): Invocation {
  const [
    channelId,
    txId,
    chaincode,
    isInit,
    isCalled,
    isTraced,
    maxValueBytes,
    seconds,
    nanos,
    transientNames,
    decorationNames,
    lengths,
    bytes,
  ] = packed
  let index = 0
  let at = 0
  const next = (): Uint8Array => {
    const part = new Uint8Array(bytes, at, lengths[index++])
    at += part.length
    return part
  }
  return {
    channelId,
    txId,
    chaincode,
    isInit,
    isCalled,
    isTraced,
    maxValueBytes,
    timestamp: { seconds, nanos },
    signedProposal: next(),
    creator: next(),
    nonce: next(),
    transient: new Map(transientNames.map((name) => [name, next()])),
    decorations: new Map(decorationNames.map((name) => [name, next()])),
    args: lengths.slice(index).map(next),
  }
}
