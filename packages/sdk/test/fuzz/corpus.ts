import { readdirSync, readFileSync } from 'node:fs'
import { Block } from '@heddle/api/ledger'
import type { MessageType } from '@heddle/api/model'
import {
  BlockMessage,
  ChaincodeAction,
  ChaincodeActionPayload,
  ChaincodeProposalPayload,
  ChannelHeader,
  ConfigEnvelope,
  DecodeError,
  Envelope,
  HashedRWSet,
  KVRWSet,
  Payload,
  ProposalResponsePayload,
  SignatureHeader,
  Transaction,
  TxReadWriteSet,
} from '@heddle/api/model'

export type AnyType = MessageType<Record<string, unknown>>

/** A real encoded message and its type. */
export interface Seed {
  readonly type: AnyType
  readonly bytes: Uint8Array
}

/** Returns the distinct messages of every nesting level in a folder of `*.block` files. */
export function readCorpus(folder: string): readonly Seed[] {
  const seeds = new Map<string, Seed>()
  const add = <T>(type: MessageType<T>, bytes: Uint8Array): T => {
    seeds.set(`${type.name}:${Buffer.from(bytes).toString('latin1')}`, { type: type as unknown as AnyType, bytes })
    return type.decode(bytes)
  }
  const files = readdirSync(folder).filter((name) => name.endsWith('.block'))
  for (const file of files) {
    const bytes = new Uint8Array(readFileSync(`${folder}/${file}`))
    add(BlockMessage, bytes)
    for (const envelope of Block.decode(bytes).data) addLevels(add, envelope)
  }
  return [...seeds.values()]
}

type Add = <T>(type: MessageType<T>, bytes: Uint8Array) => T

/**
 * Adds the nested messages of an envelope. Some transactions are malformed on purpose, so it stops at the first level
 * that fails to decode.
 */
function addLevels(add: Add, envelope: Uint8Array): void {
  try {
    const payload = add(Payload, add(Envelope, envelope).payload)
    const { type } = add(ChannelHeader, payload.header!.channelHeader)
    add(SignatureHeader, payload.header!.signatureHeader)
    if (type === 1) add(ConfigEnvelope, payload.data)
    if (type !== 3) return
    for (const action of add(Transaction, payload.data).actions) {
      const inner = add(ChaincodeActionPayload, action.payload)
      add(ChaincodeProposalPayload, inner.chaincodeProposalPayload)
      const response = add(ProposalResponsePayload, inner.action!.proposalResponsePayload)
      for (const namespace of add(TxReadWriteSet, add(ChaincodeAction, response.extension).results).nsRwset) {
        add(KVRWSet, namespace.rwset)
        for (const collection of namespace.collectionHashedRwset) add(HashedRWSet, collection.hashedRwset)
      }
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
  }
}
