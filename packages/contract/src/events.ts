import { parseJson } from './json.ts'

/** The name of the event that carries several, because a transaction has only one. No declared name has a dot. */
const BATCH_EVENT = 'heddle.events'

export interface EncodedEvent {
  readonly name: string
  readonly json: string
}

/** Returns the one chaincode event of a transaction. A single event keeps its name, so that any Fabric client can filter by it. */
export function packEvents(events: readonly EncodedEvent[]): EncodedEvent {
  if (events.length === 1) return events[0]!
  return { name: BATCH_EVENT, json: `[${events.map(({ name, json }) => `{"name":"${name}","payload":${json}}`)}]` }
}

/** The inverse of `packEvents`. An event in another format, as from the raw stub, gives none. */
export function unpackEvents({ name, json }: EncodedEvent): { name: string; payload: unknown }[] {
  const payload = parseJson(json)
  if (name !== BATCH_EVENT) return payload === undefined ? [] : [{ name, payload }]
  return Array.isArray(payload) ? payload.filter((each) => typeof each?.name === 'string') : []
}
