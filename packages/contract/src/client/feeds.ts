// What a typed client reads from the ledger without calling the contract: its events, and the changes of its tables.

import type { Model } from '../context.ts'
import type { Issue } from '../errors.ts'
import { type PayloadSchema, unpackEvents, versionedEvent } from '../events.ts'
import { type Caller, callerOf } from '../invocation/caller.ts'
import { additionAt, type CounterChange, isAdditionKey, isCounterKey } from '../tables/counter.ts'
import { hasKey, keysWith, MISPLACED, splitKey } from '../tables/keys.ts'
import { isPrivate } from '../tables/private/private-record.ts'
import { parseStored } from '../tables/record-json.ts'
import type { IsPrivate, KeyOf, TableDefinition } from '../tables/table.ts'
import { textOf } from '../values/json.ts'
import { type Member, type Output, type Plain, type Received, validate } from '../values/schema.ts'
import { decodeVersioned, type Fields, type Versioned } from '../values/versions.ts'
import { listIssues } from './explain.ts'

/** Where something is in the ledger. */
export interface Positioned {
  readonly blockNumber: number
  readonly transactionId: string
  /** Unique, and opaque. Store it, and pass it as `after` to get what follows. */
  readonly position: string
}

/** An event with one of the schemas `E`. Its `name` narrows its `payload`. */
export type ContractEvent<E> = {
  [N in keyof E]: { readonly name: N; readonly payload: Received<PayloadSchema<E[N]>> }
}[keyof E] &
  Positioned

/** One write of a valid transaction to a contract with the model `M`. Its `table` narrows it to a record of that table. */
export type ContractChange<M, Tables = Member<M, 'tables'>> = Positioned & {
  /** The time that the client gave to the transaction. */
  readonly time: Date
  readonly caller: Caller
} & (
    | {
        [N in keyof Tables]: IsPrivate<Tables[N]> extends true
          ? never
          : Tables[N] extends TableDefinition
            ? {
                readonly kind: 'record'
                readonly table: N
                readonly key: KeyOf<Tables[N]>
                /** In the current version. Undefined if the record was deleted. */
                readonly value: Output<Tables[N]['value']> | undefined
              }
            : never
      }[keyof Tables]
    | Plain<
        { readonly table?: undefined } & (
          | CounterChange
          /** A block has only the hash of a private key, in hex, which does not show its table. */
          | { readonly kind: 'private'; readonly collection: string; readonly keyHash: string; readonly isDelete: boolean }
          /** A key that no record of a declared table can have, as written through the stub. */
          | { readonly kind: 'raw'; readonly key: string; readonly value: Uint8Array | undefined }
        )
      >
  )

/** An event among the changes of its transaction. */
export type EventChange<M> = ContractEvent<Member<M, 'events'>> &
  Pick<ContractChange<M>, 'time' | 'caller'> & { readonly kind: 'event'; readonly table?: undefined }

/** What one block did to a contract. */
export interface BlockChanges<M, HasEvents extends boolean = false> {
  readonly blockNumber: number
  /** The end of the block, or of its last change if the stream is about to end at a record that does not fit. */
  readonly position: string
  /** In the order of the transactions, and within each in the order of the keys, followed by its events. It may be empty. */
  readonly changes: readonly (ContractChange<M> | (true extends HasEvents ? EventChange<M> : never))[]
}

/** The option that a typed stream adds to those of the gateway. */
export interface UnreadableOption {
  /**
   * Called with the error EVENTS_UNREADABLE for an event or record that does not fit the contract. Return to skip it, or throw to end the
   * stream. Default: the stream ends with that error. Its `data` has the `position`, so `after` can skip it too, and a checkpointer can save it.
   */
  readonly onUnreadable?: (error: Error & { readonly data: Positioned }) => void | Promise<void>
}

/** A write or event of a valid transaction, as a gateway gives it to a typed client. */
export type Write = Positioned & {
  readonly time: Date
  readonly creator: { readonly mspId: string; readonly certificate: Uint8Array }
} & (
    | { readonly collection?: undefined; readonly key: string; readonly value: Uint8Array | undefined }
    | { readonly collection: string; readonly keyHash: string; readonly isDelete: boolean }
    | { readonly event: StoredEvent }
  )

type StoredEvent = { readonly name: string; readonly payload: unknown }

/** The streams that a gateway gives to a typed client. */
export interface FeedHost {
  /** Streams the parts into which `split` divides each chaincode event. */
  events<T extends object>(
    options: object | undefined,
    split: (event: { eventName: string; payload: Uint8Array }) => T[],
  ): AsyncIterable<T & Positioned>
  /** Streams the writes of each block's valid transactions to the chaincode. */
  writes(options?: object): AsyncIterable<{ blockNumber: number; position: string; writes: readonly Write[] }>
  /** Like `writes`, with the parts of each transaction's event after its writes. */
  writesAndEvents(
    options: object | undefined,
    split: (event: { eventName: string; payload: Uint8Array }) => StoredEvent[],
  ): ReturnType<FeedHost['writes']>
  /** Creates the error EVENTS_UNREADABLE. */
  unreadable(message: string, at: Positioned): Error
}

/** Says why an event or a record does not fit the contract. */
class Misfit extends Error {}

/** @param model undefined for a reference, which takes every event of version 1 on trust */
export function eventsOf(host: FeedHost, model: Model | undefined, { onUnreadable, ...options }: UnreadableOption = {}) {
  return flatMapped(host.events(options, split), async function* ({ blockNumber, transactionId, position, ...event }) {
    const at = { blockNumber, transactionId, position }
    yield* await unlessMisfit(host, onUnreadable, { event }, at, async () => [{ ...(await decodeEvent(model, event)), ...at }])
  })
}

export function changesOf(
  host: FeedHost,
  model: Model,
  { onUnreadable, events, ...options }: UnreadableOption & { readonly events?: boolean } = {},
) {
  const blocks = events ? host.writesAndEvents(options, split) : host.writes(options)
  return flatMapped(blocks, async function* ({ blockNumber, position, writes }) {
    const changes: Positioned[] = []
    let caller: Caller | undefined
    try {
      for (const write of writes) {
        // Indexes and maintenance change no record.
        if ('key' in write && write.key.startsWith('heddle/')) continue
        const { creator, time, transactionId, position } = write
        // A caller parses its certificate once, so consecutive changes of one client share it.
        if (caller?.mspId !== creator.mspId || caller.certificate !== textOf(creator.certificate))
          caller = callerOf({ mspid: creator.mspId, idBytes: creator.certificate })
        const at = { blockNumber, transactionId, position }
        for (const change of await unlessMisfit(host, onUnreadable, write, at, () => changeOf(model, write)))
          changes.push(Object.assign(change, at, { time, caller }))
      }
    } catch (error) {
      // Whoever resumes after the error's position must have had everything before it.
      if (changes.length > 0) yield { blockNumber, position: changes.at(-1)!.position, changes }
      throw error
    }
    yield { blockNumber, position, changes }
  })
}

type Written = Write extends infer W ? (W extends unknown ? Omit<W, keyof Positioned | 'time' | 'creator'> : never) : never

function split({ eventName, payload }: { eventName: string; payload: Uint8Array }): StoredEvent[] {
  return unpackEvents({ name: eventName, json: textOf(payload) })
}

function subjectOf(write: Written): string {
  if ('event' in write) return `event ${JSON.stringify(write.event.name)}`
  return write.collection === undefined ? `key ${JSON.stringify(write.key.split('\0').filter(Boolean))}` : ''
}

async function decodeEvent(model: Model | undefined, { name, payload }: StoredEvent): Promise<StoredEvent> {
  const { events = {} } = model ?? {}
  if (model !== undefined && !Object.hasOwn(events, name)) throw new Misfit('the contract does not declare it')
  const kind = model === undefined ? ANY : versionedEvent(events[name]!)
  // JSON has no `undefined`, so that is stored as null.
  const orAbsent = async (error: unknown) => {
    if (payload !== null || kind.upgrades !== undefined) throw error
    return (await validate(kind.value, undefined, false, () => error as Error)) ?? null
  }
  return { name, payload: await decode(kind, payload).catch(orAbsent) }
}

/** Returns nothing for the folding of a counter, which changes no sum. */
async function changeOf(model: Model, write: Written): Promise<object[]> {
  const { tables = {} } = model
  if ('event' in write) return [{ kind: 'event', ...(await decodeEvent(model, write.event)) }]
  if (write.collection !== undefined)
    return [{ collection: write.collection, keyHash: write.keyHash, isDelete: write.isDelete, kind: 'private' }]
  const { key, value } = write
  if (isCounterKey(key)) {
    if (value === undefined || !isAdditionKey(key)) return []
    const addition = additionAt(key, textOf(value))
    if (addition === undefined) throw new Misfit('its amount is not an integer')
    return [addition]
  }
  const raw = [{ kind: 'raw', key, value }]
  const table = key.startsWith('\0') && key.endsWith('\0') ? key.split('\0')[1]! : ''
  const definition = Object.hasOwn(tables, table) ? tables[table] : undefined
  if (definition === undefined || isPrivate(definition)) return raw
  const parts = splitKey(key)
  if (value === undefined) {
    const keys = await keysWith(definition, parts)
    if (keys === undefined) throw new Misfit('its schema does not tell whether the key is a number')
    return keys.length === 0 ? raw : keys.map((fields) => ({ kind: 'record', table, key: fields, value }))
  }
  const record = (await decode(definition, parseStored(textOf(value)))) as Fields
  if (!hasKey(definition, record, parts)) throw new Misfit(`it ${MISPLACED.message}`)
  const own = Object.fromEntries(definition.key.map((field) => [field, record[field]]))
  return [{ kind: 'record', table, key: own, value: record }]
}

const ANY: Versioned = { value: { '~standard': { version: 1, vendor: 'heddle', validate: (value) => ({ value }) } } }

async function decode(kind: Versioned, stored: unknown): Promise<unknown> {
  return decodeVersioned(kind, stored, {
    isSecret: false,
    invalid: (issues: readonly Issue[]) => new Misfit(listIssues(issues)),
    newer: (version) => new Misfit(`it has version ${version}; give the client that version of the contract`),
  })
}

async function unlessMisfit(
  host: FeedHost,
  onUnreadable: UnreadableOption['onUnreadable'],
  write: Written,
  at: Positioned,
  read: () => Promise<object[]>,
): Promise<object[]> {
  try {
    return await read()
  } catch (cause) {
    if (!(cause instanceof Misfit)) throw cause
    const problem = `${subjectOf(write).slice(0, 200)} in block ${at.blockNumber} does not fit the contract (${cause.message})`
    const error = host.unreadable(`${problem.replace(/\p{Cc}/gu, ' ')}; add an upgrade, or skip it with onUnreadable`, at)
    if (onUnreadable === undefined) throw error
    await onUnreadable(error as never)
    return []
  }
}

/** Reads no item ahead, because the gateway takes a request for the next item as a sign that the last one has been handled. */
function flatMapped<T>(stream: AsyncIterable<T>, map: (item: T) => AsyncIterable<object>): AsyncIterableIterator<object> {
  const source = stream[Symbol.asyncIterator]()
  const items = (async function* () {
    for await (const item of { [Symbol.asyncIterator]: () => source }) yield* map(item)
  })()
  // A generator that is waiting would end only after the next item.
  const end = items.return.bind(items)
  return Object.assign(items, { return: async () => Promise.resolve(source.return?.()).then(() => end()) })
}
