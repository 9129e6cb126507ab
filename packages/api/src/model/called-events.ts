// A transaction has one event, which belongs to the chaincode that the client named. The event of a typed contract that another
// chaincode has called travels in the callee's own write set, as the metadata of a key that does not exist. No other chaincode can write
// there, the callee's endorsement policy applies, and Heddle and Fabric both commit such a write without storing anything.

import { NodeBuffer } from './bytes.ts'
import type { ActionView } from './endorser-transaction-view.ts'
import type { KVMetadataWrite } from './messages/kv-rwset.ts'
import { utf8Bytes, utf8Text } from './utf8.ts'

/** An event without the transaction that it belongs to. */
export interface EmittedEvent {
  readonly name: string
  readonly payload: Uint8Array
}

const KEY_PREFIX = 'heddle/event/'
const ENTRY_PREFIX = 'event:'
/** The name under which a typed contract sends several events, as a JSON list. */
const BATCH = 'heddle.events'

/**
 * Returns the write that carries the event of one call. Its key is unique, because a change of a key's metadata invalidates the later
 * writes of that key in its block.
 *
 * @param call the number of the call in its transaction, by which the keys sort
 */
export function calledEventWrite(txId: string, call: number, { name, payload }: EmittedEvent): KVMetadataWrite {
  return {
    key: `${KEY_PREFIX}${txId}/${String(call).padStart(5, '0')}`,
    entries: [{ name: ENTRY_PREFIX + name, value: payload }],
  }
}

/** Returns the event that a write of metadata carries, if it carries one. */
export function calledEventIn({ key, entries: [entry] }: KVMetadataWrite): EmittedEvent | undefined {
  if (!key.startsWith(KEY_PREFIX) || !entry?.name.startsWith(ENTRY_PREFIX)) return undefined
  return { name: entry.name.slice(ENTRY_PREFIX.length), payload: entry.value }
}

/**
 * Returns what a chaincode has emitted in a valid transaction. The events of several calls become one batch, because a listener's
 * checkpoint names only the transaction.
 */
export function eventOf(action: ActionView, chaincode: string): EmittedEvent | undefined {
  const own = action.events.length > 0 && action.event.chaincodeId === chaincode ? action.event : undefined
  // A chaincode with an event of its own was not called: the peer refuses a cycle of calls that includes a typed contract.
  if (own !== undefined) return { name: own.eventName, payload: own.payload }
  // A peer does this for each listener and transaction, and searching is far quicker than decoding.
  const { buffer, byteOffset, length } = action.results
  if (NodeBuffer?.from(buffer, byteOffset, length).includes(KEY_PREFIX) === false) return undefined
  const writes = action.rwset().namespaces.find(({ namespace }) => namespace === chaincode)?.kv.metadataWrites ?? []
  const events = writes.flatMap((write) => calledEventIn(write) ?? [])
  if (events.length <= 1) return events[0]
  const items = events.map(({ name, payload }) =>
    name === BATCH ? utf8Text(payload).slice(1, -1) : `{"name":${JSON.stringify(name)},"payload":${utf8Text(payload)}}`,
  )
  return { name: BATCH, payload: utf8Bytes(`[${items}]`) }
}
