import { toHex } from '@heddle/api/internal/model/bytes'
import { eventOf } from '@heddle/api/internal/model/called-events'
import { BlockMetadataIndex, HeaderType } from '@heddle/api/internal/model/messages/common'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { TxValidationCode } from '@heddle/api/internal/model/validation-code'
import type { Block } from '@heddle/api/ledger'

/** Divides a chaincode's event into the events of a typed contract. */
export type EventSplitter = (event: { eventName: string; payload: Uint8Array }) => { name: string; payload: unknown }[]

/** A write or deletion by a valid transaction. Of a private one, a block has only hashes. */
export type ChaincodeWrite = {
  readonly blockNumber: number
  readonly transactionId: string
  /** The time that the client gave to the transaction. */
  readonly time: Date
  /** The client, with its certificate as PEM. */
  readonly creator: { readonly mspId: string; readonly certificate: Uint8Array }
} & (
  | { readonly collection?: undefined; readonly key: string; readonly value: Uint8Array | undefined }
  | { readonly collection: string; readonly keyHash: string; readonly isDelete: boolean }
)

/** One of the parts into which an `EventSplitter` has divided the event of a valid transaction. */
export type ChaincodeEventPart = Omit<ChaincodeWrite, 'collection'> & {
  readonly event: { readonly name: string; readonly payload: unknown }
}

/**
 * Yields the writes of each valid transaction of a block to a chaincode's keys, including those of a call from another chaincode. With
 * `split`, its events follow them, so that the position of a write is the same either way.
 */
export function* writesByTransaction(
  block: Block,
  chaincode: string,
  split?: EventSplitter,
): Generator<(ChaincodeWrite | ChaincodeEventPart)[]> {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  for (let i = 0; i < block.data.length; i++) {
    const view = flags[i] === TxValidationCode.VALID ? block.envelope(i) : undefined
    if (view?.type !== HeaderType.ENDORSER_TRANSACTION) continue
    const [action] = view.transaction.actions
    const own = action?.rwset().namespaces.find(({ namespace }) => namespace === chaincode)
    const emitted = split && action && eventOf(action, chaincode)
    if (own === undefined && emitted === undefined) continue
    const { seconds = 0, nanos = 0 } = view.channelHeader.timestamp ?? {}
    const { mspid: mspId, idBytes: certificate } = SerializedIdentity.decode(view.creator)
    const time = new Date(Number(seconds) * 1000 + Math.floor(nanos / 1e6))
    const creator = { mspId, certificate }
    const [blockNumber, transactionId] = [block.number, view.txId]
    // Each object names the common fields, because V8 takes many times as long to add fields to a spread.
    yield [
      // The ledger takes an empty value for a deletion. The value is a copy, because a peer in this process may still use the block.
      ...(own?.kv.writes ?? []).map(({ key, isDelete, value }) => {
        const copy = isDelete || value.length === 0 ? undefined : new Uint8Array(value)
        return { blockNumber, transactionId, time, creator, key, value: copy }
      }),
      ...(own?.collections ?? []).flatMap(({ name: collection, hashed }) =>
        hashed.hashedWrites.map(({ keyHash, isDelete }) => ({
          blockNumber,
          transactionId,
          time,
          creator,
          collection,
          keyHash: toHex(keyHash),
          isDelete,
        })),
      ),
      ...(emitted ? split({ eventName: emitted.name, payload: emitted.payload }) : []).map((event) => ({
        blockNumber,
        transactionId,
        time,
        creator,
        event,
      })),
    ]
  }
}
