import { isDeepStrictEqual } from 'node:util'
import { calledEventIn } from '@heddle/api/internal/model/called-events'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { ActionView, Block, EnvelopeView, NsRwSet } from '@heddle/api/ledger'
import { ConfigEnvelope, DecodeError, decoded, HeaderType, type KVMetadataEntry, KVMetadataWrite } from '@heddle/api/model'
import type { Height } from '@heddle/api/state-db'
import { signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
import { decodeSignaturePolicy } from '@heddle/core/internal/channel/policy/signature-policy'
import type { KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
import { decodeWriteSet } from '@heddle/core/internal/private-data/write-set'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { keyPolicy } from '@heddle/core/internal/validate/endorsement'
import { actionOf, invocationOf, transactionSummary } from './block-view.ts'
import { configDocument, type GroupDocument } from './config-document.ts'
import { explainFailure } from './failure.ts'
import { clipped, heightOf, hex, identityView, valueView } from './field-views.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import type { LedgerPast } from './ledger-past.ts'
import { lifecycleArgument, lifecycleValue } from './lifecycle-view.ts'
import { DETAIL_VALUE_BYTES, LIFECYCLE_BYTE_STEPS, MAX_LIST_ITEMS } from './limits.ts'
import { type Plain, toPlain } from './plain.ts'
import type { ConfigChange, TransactionView, ValueView, WriteView } from './views.ts'
import { WorkBudget } from './work-budget.ts'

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
  /** For previous, private and decoded values. The explanation has its own. */
  private readonly budget = new WorkBudget()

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
    view.failure = await explainFailure(this.ledger, this.past, block, at.txNumber, new WorkBudget())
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
    const { args, omitted } = invocationOf(action, 1 + MAX_LIST_ITEMS)
    const first = args[1] && (await this.value(view.chaincode, args[1], (bytes) => lifecycleArgument(view.function, bytes)))
    if (first !== undefined) view.arguments = [first, ...args.slice(2).map((bytes) => valueView(bytes))]
    view.omitted += omitted
    const { response } = action.chaincodeAction
    view.result = response && valueView(response.payload)
    if (action.events.length > 0) view.event = { name: clipped(action.event.eventName), payload: valueView(action.event.payload) }
    const reads: TransactionView['reads'][number][] = []
    const ranges: TransactionView['ranges'][number][] = []
    const writes: WriteView[] = []
    Object.assign(view, { reads, ranges, writes })
    for (const set of action.rwset().namespaces) {
      const { namespace, kv, collections } = set
      for (const { key, version } of this.bounded(kv.reads, reads))
        reads.push({ ...publicKey(namespace, key), version: heightOf(version) })
      for (const { name, hashed } of collections)
        for (const { keyHash, version } of this.bounded(hashed.hashedReads, reads))
          reads.push({ ...hashedKey(namespace, name, keyHash), version: heightOf(version) })
      for (const { startKey, endKey } of this.bounded(kv.rangeQueriesInfo, ranges))
        ranges.push({ chaincode: clipped(namespace), startKey: clipped(startKey), endKey: clipped(endKey) })
      await this.addWrites(writes, set, mayRead)
    }
  }

  private async addWrites(
    writes: WriteView[],
    { namespace, kv, collections }: NsRwSet,
    mayRead: CollectionFilter | undefined,
  ): Promise<void> {
    const stored = (key: string, value: Uint8Array) => this.value(namespace, value, (bytes) => lifecycleValue(key, bytes))
    const written = this.bounded(kv.writes, writes)
    const before = await this.past.valuesBefore(
      namespace,
      written.map(({ key }) => key),
      this.at,
      this.budget,
    )
    for (const [i, { key, isDelete, value }] of written.entries()) {
      const previous = before[i]
      const write = { ...publicKey(namespace, key), before: previous && (await stored(key, previous.value)) }
      writes.push(
        isDelete || value.length === 0
          ? { ...write, kind: 'delete' }
          : { ...write, kind: 'put', after: await stored(key, value) },
      )
    }
    for (const write of this.bounded(kv.metadataWrites, writes)) {
      const event = calledEventIn(write)
      if (event !== undefined)
        writes.push({ ...publicKey(namespace, event.name), kind: 'event', after: valueView(event.payload) })
      else writes.push({ ...publicKey(namespace, write.key), kind: 'policy', after: policyView(write.entries) })
    }
    for (const { name: collection, hashed } of collections) {
      const shown = this.bounded(hashed.hashedWrites, writes)
      const values = shown.length === 0 ? undefined : await this.privateWrites(namespace, collection, mayRead)
      for (const { keyHash, valueHash, isDelete, isPurge } of shown) {
        const known = values?.get(keyOfHash(keyHash))
        const key =
          known === undefined ? hashedKey(namespace, collection, keyHash) : { ...publicKey(namespace, known.key), collection }
        if (isDelete) writes.push({ ...key, kind: isPurge ? 'purge' : 'delete' })
        else
          writes.push({
            ...key,
            kind: 'put',
            valueHash: hex(valueHash),
            after: known?.value && (await stored(known.key, known.value)),
          })
      }
      for (const { keyHash, entries } of this.bounded(hashed.metadataWrites, writes))
        writes.push({ ...hashedKey(namespace, collection, keyHash), kind: 'policy', after: policyView(entries) })
    }
  }

  /** Returns the view of a value, with its content if it belongs to `_lifecycle` and can be decoded. */
  private async value(chaincode: string, bytes: Uint8Array, decode: (bytes: Uint8Array) => unknown): Promise<ValueView> {
    const view = valueView(bytes)
    if (chaincode !== LIFECYCLE_NAMESPACE || view.truncated) return view
    const content = (await this.budget.spend(bytes.length * LIFECYCLE_BYTE_STEPS)) ? decoded(() => decode(bytes)) : undefined
    return content === undefined ? view : { ...view, decoded: toPlain(content) }
  }

  /** Returns the transaction's writes to a collection by key hash, if the peer has them and the caller may see them. */
  private async privateWrites(chaincode: string, collection: string, mayRead: CollectionFilter | undefined) {
    if (this.budget.isExhausted || (await mayRead?.(chaincode, collection)) !== true) return undefined
    const sets = (await this.ledger.privateWrites?.(this.at.blockNumber)) ?? []
    await this.budget.spend(sets.reduce((sum, { rwset }) => sum + rwset.length, 0))
    const set = sets.find(
      (each) => each.txNumber === this.at.txNumber && each.namespace === chaincode && each.collection === collection,
    )
    return set && decodeWriteSet(set.rwset)
  }

  /** Returns the items for which a list still has room, and counts the others as omitted. */
  private bounded<T>(items: readonly T[], list: readonly unknown[] = []): readonly T[] {
    const shown = items.slice(0, MAX_LIST_ITEMS - list.length)
    this.view.omitted += items.length - shown.length
    return shown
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
  if (bytes !== undefined && bytes.length > DETAIL_VALUE_BYTES) return valueView(bytes)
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
