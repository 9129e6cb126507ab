// The messages of a relay's method `poll`, which reads several event streams without keeping a connection. A ticket names one stream.

import { bytes, embed, repeated, string } from '@heddle/api/internal/model/protobuf/field'
import { type Infer, message } from '@heddle/api/internal/model/protobuf/message'

/** The tickets of the streams to read, and of those that the client no longer needs. */
export const PollRequest = message('heddle.PollRequest', { read: repeated(string(1)), close: repeated(string(2)) })
export type PollRequest = Infer<typeof PollRequest>

/** The next bytes of each stream that the relay knows, which may be none. */
export const PollResponse = message('heddle.PollResponse', {
  chunks: repeated(embed(1, message('heddle.PollResponse.Chunk', { ticket: string(1), data: bytes(2) }))),
})
export type PollResponse = Infer<typeof PollResponse>
