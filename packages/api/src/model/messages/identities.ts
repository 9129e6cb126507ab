// Messages of msp/identities.proto.

import { bytes, string } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'
import { utf8Bytes } from '../utf8.ts'

export const SerializedIdentity = message('msp.SerializedIdentity', {
  mspid: string(1),
  idBytes: bytes(2),
})
export type SerializedIdentity = Infer<typeof SerializedIdentity>

/** Encodes an MSP ID and a PEM certificate as an msp.SerializedIdentity, the form used for creators and endorsers. */
export function serializeIdentity(mspId: string, certificate: string): Uint8Array {
  return SerializedIdentity.encode({ mspid: mspId, idBytes: utf8Bytes(certificate) })
}
