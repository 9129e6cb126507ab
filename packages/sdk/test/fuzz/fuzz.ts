import {
  ChaincodeAction,
  ChaincodeActionPayload,
  Envelope,
  Payload,
  ProposalResponsePayload,
  Transaction,
} from '@heddle/api/model'
import * as model from '../../../api/src/entries/model.ts'
import { check, checkEnvelope } from './checks.ts'
import { type AnyType, readCorpus, type Seed } from './corpus.ts'
import { generate } from './generate.ts'
import { mutate } from './mutate.ts'
import { Seeded } from './seeded.ts'

/** All declared message types. */
const declared: readonly AnyType[] = Object.values(model as Record<string, unknown>).filter(
  (each): each is AnyType => typeof each === 'object' && each !== null && 'decode' in each && 'fields' in each,
)

export interface FuzzOptions {
  readonly runs: number
  readonly seed: number
  /** The folder of `*.block` files whose messages are mutated. */
  readonly vectors: string
  /** Called every ten thousand runs. */
  readonly progress?: (done: number) => void
}

export interface FuzzReport {
  readonly runs: number
  readonly seed: number
  readonly seeds: number
  /** The number of mutated inputs that still decoded, and of those rejected with a DecodeError. */
  readonly decoded: number
  readonly refused: number
  /** The first input that violated an invariant, or undefined if none did. */
  readonly failure: { readonly run: number; readonly type: string; readonly input: string; readonly error: string } | undefined
}

/**
 * Feeds mutated real messages and generated unusual ones to all decoders, and checks the invariants in checks.ts: only
 * DecodeError is thrown, the hand-written decoders match the generic one, and a canonical envelope encodes to the same
 * bytes. Stops at the first failure.
 */
export function fuzz({ runs, seed, vectors, progress }: FuzzOptions): FuzzReport {
  const random = new Seeded(seed)
  const corpus = readCorpus(vectors)
  const byType = new Map<AnyType, Seed[]>()
  for (const each of corpus) byType.set(each.type, [...(byType.get(each.type) ?? []), each])
  // Pick the type first, because there are hundreds of envelopes but few blocks.
  const types = [...byType.keys()]
  let decoded = 0
  for (let run = 0; run < runs; run++) {
    const origin = random.pick(byType.get(random.pick(types))!)
    const type = random.chance(15) ? random.pick(declared) : origin.type
    const other = random.pick(byType.get(origin.type)!)
    const bytes = random.chance(30) ? generate(type, random) : mutate(origin.bytes, random, other.bytes)
    try {
      if (check(type, bytes)) decoded++
      if (random.chance(10)) checkEnvelope(wrap(type, bytes))
    } catch (error) {
      const failure = {
        run,
        type: type.name,
        input: Buffer.from(bytes).toString('hex'),
        error: error instanceof Error ? (error.stack ?? error.message) : String(error),
      }
      return { runs: run + 1, seed, seeds: corpus.length, decoded, refused: run - decoded, failure }
    }
    if (run % 10_000 === 9_999) progress?.(run + 1)
  }
  return { runs, seed, seeds: corpus.length, decoded, refused: runs - decoded, failure: undefined }
}

/** Returns an otherwise valid envelope that holds the bytes at the nesting level of their type. */
function wrap(type: AnyType, bytes: Uint8Array): Uint8Array {
  const sealed = (payload: Uint8Array) => Envelope.encode({ payload, signature: Uint8Array.of(1) })
  const data = (inner: Uint8Array) => sealed(Payload.encode({ header: {}, data: inner }))
  const action = (payload: Uint8Array) => data(Transaction.encode({ actions: [{ payload }] }))
  const endorsed = (proposalResponsePayload: Uint8Array) =>
    action(ChaincodeActionPayload.encode({ action: { proposalResponsePayload } }))
  const extension = (inner: Uint8Array) => endorsed(ProposalResponsePayload.encode({ extension: inner }))
  switch (type.name) {
    case 'common.Payload':
      return sealed(bytes)
    case 'common.ChannelHeader':
      return sealed(Payload.encode({ header: { channelHeader: bytes } }))
    case 'common.SignatureHeader':
      return sealed(Payload.encode({ header: { signatureHeader: bytes } }))
    case 'protos.Transaction':
      return data(bytes)
    case 'protos.ChaincodeActionPayload':
      return action(bytes)
    case 'protos.ProposalResponsePayload':
      return endorsed(bytes)
    case 'protos.ChaincodeAction':
      return extension(bytes)
    case 'rwset.TxReadWriteSet':
      return extension(ChaincodeAction.encode({ results: bytes }))
    default:
      return bytes
  }
}
