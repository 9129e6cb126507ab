import type { MessagePosition, World } from '@heddle/testkit/simulator'
import { type WireMessage as AnyWireMessage, Codec } from '../../consensus-kit/src/quorum/replica/wire.ts'
import { format } from '../src/codec.ts'
import type { Message } from '../src/types.ts'

export type WireMessage = AnyWireMessage<Message>
export const codec = new Codec(format)

export interface Decoded {
  readonly sequence: number
  readonly message: WireMessage
}

/** A message is inspected once for each receiver and each attack, so the result is cached. */
const cache = new WeakMap<Uint8Array, Decoded | undefined>()

/** Decodes a message, or returns undefined if an attack has made it invalid. */
export function read({ genesis }: World, bytes: Uint8Array): Decoded | undefined {
  if (!cache.has(bytes)) {
    const decoded = codec.decodeMessage(genesis.hash(), bytes)
    cache.set(bytes, typeof decoded === 'string' ? undefined : decoded)
  }
  return cache.get(bytes)
}

export function describe(world: World, bytes: Uint8Array): MessagePosition | undefined {
  const message = read(world, bytes)?.message
  if (message === undefined || message.type === 'heartbeat' || message.type === 'forward' || message.type === 'complaint')
    return undefined
  const { type, height } = message
  return { phase: type === 'prepare' ? 'vote' : type, height, round: type === 'seal' ? undefined : message.round }
}
