import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { parseJson } from './values/json.ts'
import type { Versioned } from './values/versions.ts'

/** The name of the event that carries several, because a transaction has only one. No declared name has a dot. */
const BATCH_EVENT = 'heddle.events'

/** The events of a contract by name: the schema of the payload, or once that has changed, `{ value, upgrades }` as for a table. */
export type Events = Readonly<Record<string, Schema | Versioned>>

/** The schema of the payload of a declared event. */
export type PayloadSchema<E> = E extends Schema ? E : E extends Versioned ? E['value'] : never

export function versionedEvent(event: Schema | Versioned): Versioned {
  return '~standard' in event ? { value: event } : event
}

export interface EncodedEvent {
  readonly name: string
  readonly json: string
}

/** Returns the one chaincode event of a transaction. A single event keeps its name, so that any Fabric client can filter by it. */
export function packEvents(events: readonly EncodedEvent[]): EncodedEvent {
  if (events.length === 1) return events[0]!
  return { name: BATCH_EVENT, json: `[${events.map(({ name, json }) => `{"name":"${name}","payload":${json}}`)}]` }
}

/** The inverse of `packEvents`. The payload of an event in another format, as from the raw stub, is undefined. */
export function unpackEvents({ name, json }: EncodedEvent): { name: string; payload: unknown }[] {
  const payload = parseJson(json)
  const isBatch = name === BATCH_EVENT && Array.isArray(payload) && payload.every((each) => typeof each?.name === 'string')
  return isBatch ? payload : [{ name, payload }]
}
