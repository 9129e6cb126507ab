// `EventsCall.seen` travels in a field beside the signed request, which Fabric's peers and older relays ignore.

import { concatBytes } from '@heddle/api/internal/model/bytes'
import { string } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'

const Seen = message('heddle.Seen', { position: string(1000) })

export function withSeen(signedRequest: Uint8Array, position: string | undefined): Uint8Array {
  return position === undefined ? signedRequest : concatBytes(signedRequest, Seen.encode({ position }))
}

/** @throws DecodeError */
export function seenIn(signedRequest: Uint8Array): string | undefined {
  return Seen.decode(signedRequest).position || undefined
}
