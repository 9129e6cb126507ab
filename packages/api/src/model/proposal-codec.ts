/** Handwritten decoders for the messages in a proposal; see hot-codec.ts. */

import { type Body, embedded, readHeader, readId } from './hot-codec.ts'
import type { ChaincodeInput, ChaincodeInvocationSpec, ChaincodeSpec } from './messages/chaincode.ts'
import type { Header } from './messages/common.ts'
import type { ChaincodeHeaderExtension, ChaincodeProposalPayload, Proposal } from './messages/proposal.ts'
import type { DecodeLimits } from './protobuf/limits.ts'
import { Reader } from './protobuf/reader.ts'

const NONE = new Uint8Array(0)

export function decodeHeader(bytes: Uint8Array): Header {
  return readHeader(new Reader(bytes), { channelHeader: NONE, signatureHeader: NONE })
}

export function decodeProposal(bytes: Uint8Array): Proposal {
  const reader = new Reader(bytes)
  const proposal: Proposal = { header: NONE, payload: NONE, extension: NONE }
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x0a) proposal.header = reader.byteString()
    else if (tag === 0x12) proposal.payload = reader.byteString()
    else if (tag === 0x1a) proposal.extension = reader.byteString()
    else reader.skip(tag)
  }
  return proposal
}

export function decodeChaincodeHeaderExtension(bytes: Uint8Array): ChaincodeHeaderExtension {
  const reader = new Reader(bytes)
  const extension: ChaincodeHeaderExtension = { chaincodeId: undefined }
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x12) extension.chaincodeId = readId(reader, extension.chaincodeId)
    else reader.skip(tag)
  }
  return extension
}

export function decodeChaincodeProposalPayload(bytes: Uint8Array, limits?: DecodeLimits): ChaincodeProposalPayload {
  const reader = new Reader(bytes, limits)
  const payload: ChaincodeProposalPayload = { input: NONE, transientMap: new Map() }
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x0a) payload.input = reader.byteString()
    else if (tag === 0x12) readEntry(reader, payload.transientMap)
    else reader.skip(tag)
  }
  return payload
}

/** Reads an entry of a map from strings to bytes. */
function readEntry(reader: Reader, map: Map<string, Uint8Array>): void {
  reader.element()
  const outer = reader.enter()
  let key = ''
  let value: Uint8Array = NONE
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x0a) key = reader.string()
    else if (tag === 0x12) value = reader.byteString()
    else reader.skip(tag)
  }
  reader.leave(outer)
  map.set(key, value)
}

export function decodeChaincodeInvocationSpec(bytes: Uint8Array, limits?: DecodeLimits): ChaincodeInvocationSpec {
  const reader = new Reader(bytes, limits)
  const invocation: ChaincodeInvocationSpec = { chaincodeSpec: undefined }
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x0a) {
      const spec = invocation.chaincodeSpec ?? { type: 0, chaincodeId: undefined, input: undefined, timeout: 0 }
      invocation.chaincodeSpec = embedded(reader, spec, readSpec)
    } else reader.skip(tag)
  }
  return invocation
}

const readSpec: Body<ChaincodeSpec> = (reader, spec) => {
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x08) spec.type = reader.varint32() | 0
    else if (tag === 0x12) spec.chaincodeId = readId(reader, spec.chaincodeId)
    else if (tag === 0x1a)
      spec.input = embedded(reader, spec.input ?? { args: [], decorations: new Map(), isInit: false }, readInput)
    else if (tag === 0x20) spec.timeout = reader.varint32() | 0
    else reader.skip(tag)
  }
  return spec
}

const readInput: Body<ChaincodeInput> = (reader, input) => {
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag === 0x0a) {
      reader.element()
      input.args.push(reader.byteString())
    } else if (tag === 0x12) readEntry(reader, input.decorations)
    else if (tag === 0x18) input.isInit = reader.bool()
    else reader.skip(tag)
  }
  return input
}
