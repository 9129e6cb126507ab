import type { Field, MessageType, ScalarKind } from './message.ts'
import type { Long } from './reader.ts'

function scalar<T>(kind: ScalarKind, number: number): Field<T> {
  return { number, kind, cardinality: 'single', oneof: undefined, type: undefined }
}

export const bytes = (number: number): Field<Uint8Array> => scalar('bytes', number)
export const string = (number: number): Field<string> => scalar('string', number)
export const bool = (number: number): Field<boolean> => scalar('bool', number)
export const int32 = (number: number): Field<number> => scalar('int32', number)
export const uint32 = (number: number): Field<number> => scalar('uint32', number)
/** An open enum, as in proto3: unknown numbers are preserved. */
export const enumeration = (number: number): Field<number> => scalar('enum', number)
export const int64 = (number: number): Field<Long> => scalar('int64', number)
export const uint64 = (number: number): Field<Long> => scalar('uint64', number)

/** An embedded message; `undefined` when absent. */
export function embed<T>(number: number, type: MessageType<T>): Field<T | undefined> {
  return embedLazy(number, () => type)
}

/** An embedded message whose type is declared later, or is the one being declared. */
export function embedLazy<T>(number: number, type: () => MessageType<T>): Field<T | undefined> {
  return { number, kind: 'message', cardinality: 'single', oneof: undefined, type }
}

/** A repeated field. Scalars are read packed or not and written packed, as proto3 does. */
export function repeated<T>(field: Field<T>): Field<NonNullable<T>[]> {
  return { number: field.number, kind: field.kind, cardinality: 'repeated', oneof: undefined, type: field.type }
}

/** A map with string keys, written in byte order of the keys. `value` is the type of the values; its number is ignored. */
export function mapOf<T>(number: number, value: Field<T>): Field<Map<string, NonNullable<T>>> {
  return { number, kind: value.kind, cardinality: 'map', oneof: undefined, type: value.type }
}

/** A member of a oneof: the last member on the wire wins, and a default value is still present. */
export function oneof<T>(name: string, field: Field<T>): Field<T | undefined> {
  return { number: field.number, kind: field.kind, cardinality: 'single', oneof: name, type: field.type }
}
