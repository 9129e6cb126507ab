import { isDeepStrictEqual } from 'node:util'
import { signaturePolicyToString } from '../channel/policy/policy-text.ts'
import { decodeSignaturePolicy } from '../channel/policy/signature-policy.ts'
import { decodeWriteSet } from '../flow/private-data/write-set.ts'
import { keyOfHash } from '../flow/validate/block-state.ts'
import { keyPolicy } from '../flow/validate/endorsement.ts'
import type { Block } from '../model/block.ts'
import type { ActionView } from '../model/endorser-transaction-view.ts'
import type { EnvelopeView } from '../model/envelope-view.ts'
import { isVerdict } from '../model/errors.ts'
import { HeaderType } from '../model/messages/common.ts'
import { ConfigEnvelope } from '../model/messages/configtx.ts'
import { type KVMetadataEntry, KVMetadataWrite } from '../model/messages/kv-rwset.ts'
import { DecodeError } from '../model/protobuf/errors.ts'
import type { TxRwSet } from '../model/rwset-view.ts'
import type { Height } from '../ports/state-db.ts'
import { actionOf, invocationOf, transactionSummary } from './block-view.ts'
import { configDocument, type GroupDocument } from './config-document.ts'
import { explainFailure } from './failure.ts'
import { clipped, heightOf, hex, identityView, valueView } from './field-views.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import type { LedgerPast } from './ledger-past.ts'
import { MAX_LIST_ITEMS } from './limits.ts'
import type { Plain } from './plain.ts'
import type { ConfigChange, KeyView, TransactionView, ValueView, WriteView } from './views.ts'

/** Decides whether the caller may see the keys and values of a collection. */
export type CollectionFilter = (chaincode: string, collection: string) => Promise<boolean>

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** Builds the view of one transaction. A malformed part ends the decoding, and the parts before it are kept. */
export class TransactionDecoder {
  private readonly ledger: InspectedLedger
  private readonly past: LedgerPast
  private readonly block: Block
  private readonly at: Height
  private readonly view: Mutable<TransactionView>

  constructor(ledger: InspectedLedger, past: LedgerPast, block: Block, txNumber: number) {
    this.ledger = ledger
    this.past = past
    this.block = block
    this.at = { blockNumber: block.number, txNumber }
    this.view = {
      ...transactionSummary(block, txNumber),
      size: block.data[txNumber]!.length,
      arguments: [],
      endorsers: [],
      result: undefined,
      event: undefined,
      reads: [],
      ranges: [],
      writes: [],
      configChanges: undefined,
      omitted: 0,
      decodeError: undefined,
      failure: undefined,
    }
  }

  async decode(mayRead: CollectionFilter | undefined): Promise<TransactionView> {
    const { view, block, at } = this
    const envelope = block.envelope(at.txNumber)
    try {
      const action = actionOf(envelope)
      if (action !== undefined) await this.addAction(action, mayRead)
      // Only a valid config is known to be of a reasonable size and depth.
      else if (envelope.type === HeaderType.CONFIG && view.status === 'VALID') await this.addConfig(envelope)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      view.decodeError = error.message
    }
    view.failure = await explainFailure(this.ledger, this.past, block, at.txNumber)
    return view
  }

  private async addConfig(envelope: EnvelopeView): Promise<void> {
    const previous = await this.past.configBlockBefore(this.at.blockNumber)
    const before = configEntries(previous?.envelope(0))
    const after = configEntries(envelope)
    this.view.configChanges = [...new Set([...before.keys(), ...after.keys()])]
      .sort()
      .map((path): ConfigChange => ({ path, before: before.get(path), after: after.get(path) }))
      .filter((change) => !isDeepStrictEqual(change.before, change.after))
  }

  private async addAction(action: ActionView, mayRead: CollectionFilter | undefined): Promise<void> {
    const { view } = this
    view.endorsers = this.bounded(action.endorsements).map(({ endorser }) => identityView(endorser))
    view.arguments = this.bounded(invocationOf(action).args.slice(1)).map((bytes) => valueView(bytes))
    const { response } = action.chaincodeAction
    view.result = response && valueView(response.payload)
    if (action.events.length > 0) view.event = { name: clipped(action.event.eventName), payload: valueView(action.event.payload) }
    const { namespaces } = action.rwset()
    view.reads = this.bounded(
      namespaces.flatMap(({ namespace, kv, collections }) => [
        ...kv.reads.map(({ key, version }) => ({ ...publicKey(namespace, key), version: heightOf(version) })),
        ...collections.flatMap(({ name, hashed }) =>
          hashed.hashedReads.map(({ keyHash, version }) => ({
            ...hashedKey(namespace, name, keyHash),
            version: heightOf(version),
          })),
        ),
      ]),
    )
    view.ranges = this.bounded(
      namespaces.flatMap(({ namespace, kv }) =>
        kv.rangeQueriesInfo.map(({ startKey, endKey }) => ({
          chaincode: clipped(namespace),
          startKey: clipped(startKey),
          endKey: clipped(endKey),
        })),
      ),
    )
    // Sequentially, because each previous value may need a block of its own.
    const writes: WriteView[] = []
    for (const write of this.bounded(this.writesOf(action.rwset(), mayRead))) writes.push(await write())
    view.writes = writes
  }

  /** Returns a function for each write, so that only those that are shown cost a lookup. */
  private writesOf({ namespaces }: TxRwSet, mayRead: CollectionFilter | undefined): readonly (() => Promise<WriteView>)[] {
    const policyWrite = (key: KeyView, entries: KVMetadataEntry[]) => async () =>
      ({ ...key, kind: 'policy', after: policyView(entries) }) as const
    return namespaces.flatMap(({ namespace, kv, collections }) => [
      ...kv.writes.map(({ key, isDelete, value }) => async (): Promise<WriteView> => {
        const previous = await this.past.valueBefore(namespace, key, this.at)
        const write = { ...publicKey(namespace, key), before: previous && valueView(previous.value) }
        return isDelete || value.length === 0 ? { ...write, kind: 'delete' } : { ...write, kind: 'put', after: valueView(value) }
      }),
      ...kv.metadataWrites.map(({ key, entries }) => policyWrite(publicKey(namespace, key), entries)),
      ...collections.flatMap(({ name: collection, hashed }) => {
        let values: ReturnType<TransactionDecoder['privateWrites']> | undefined
        return [
          ...hashed.hashedWrites.map(({ keyHash, valueHash, isDelete, isPurge }) => async (): Promise<WriteView> => {
            values ??= this.privateWrites(namespace, collection, mayRead)
            const known = (await values)?.get(keyOfHash(keyHash))
            const key =
              known === undefined ? hashedKey(namespace, collection, keyHash) : { ...publicKey(namespace, known.key), collection }
            if (isDelete) return { ...key, kind: isPurge ? 'purge' : 'delete' }
            return { ...key, kind: 'put', valueHash: hex(valueHash), after: known?.value && valueView(known.value) }
          }),
          ...hashed.metadataWrites.map(({ keyHash, entries }) => policyWrite(hashedKey(namespace, collection, keyHash), entries)),
        ]
      }),
    ])
  }

  /** Returns the transaction's writes to a collection by key hash, if the peer has them and the caller may see them. */
  private async privateWrites(chaincode: string, collection: string, mayRead: CollectionFilter | undefined) {
    if ((await mayRead?.(chaincode, collection)) !== true) return undefined
    const set = (await this.ledger.privateWrites?.(this.at.blockNumber))?.find(
      (each) => each.txNumber === this.at.txNumber && each.namespace === chaincode && each.collection === collection,
    )
    return set && decodeWriteSet(set.rwset)
  }

  private bounded<T>(items: readonly T[]): readonly T[] {
    this.view.omitted += Math.max(0, items.length - MAX_LIST_ITEMS)
    return items.slice(0, MAX_LIST_ITEMS)
  }
}

function publicKey(chaincode: string, key: string): KeyView {
  return { chaincode: clipped(chaincode), key: clipped(key) }
}

function hashedKey(chaincode: string, collection: string, keyHash: Uint8Array): KeyView {
  return { chaincode: clipped(chaincode), collection: clipped(collection), key: hex(keyHash), isHash: true }
}

/** Returns a key-level policy as text if it has a text form, or undefined if the write removes the policy. */
function policyView(entries: KVMetadataEntry[]): ValueView | undefined {
  const bytes = keyPolicy(KVMetadataWrite.encode({ entries }))
  try {
    return bytes && valueView(Buffer.from(signaturePolicyToString(decodeSignaturePolicy(bytes))))
  } catch (error) {
    if (isVerdict(error)) return valueView(bytes!)
    throw error
  }
}

/** Returns the values, policies and modification policies of a config by path. */
function configEntries(envelope: EnvelopeView | undefined): ReadonlyMap<string, Plain> {
  const entries = new Map<string, Plain>()
  const add = (path: string, { mod_policy, values = {}, policies = {}, groups = {} }: GroupDocument): void => {
    entries.set(`${path}/mod_policy`, mod_policy)
    for (const [name, value] of Object.entries(values)) entries.set(`${path}/values/${name}`, value)
    for (const [name, policy] of Object.entries(policies)) entries.set(`${path}/policies/${name}`, policy)
    for (const [name, group] of Object.entries(groups)) add(`${path}/${name}`, group)
  }
  const config = envelope && ConfigEnvelope.decode(envelope.data).config
  if (config !== undefined) add('/Channel', configDocument(config))
  return entries
}
