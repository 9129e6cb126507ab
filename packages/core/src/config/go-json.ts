import type { Schema } from '@heddle/api/internal/config/check-shape'

/**
 * Gives parsed JSON the meaning that Go's encoding/json gives it for a struct: a key matches a field in any letter case, the last such key
 * wins, and `null` leaves the field unset. Other keys stay, so that the schema decides about them.
 */
export function asGoStruct(schema: Schema, value: unknown): unknown {
  const { items, properties } = schema
  if (Array.isArray(value)) return items === undefined ? value : value.map((item) => asGoStruct(items, item))
  if (properties === undefined || typeof value !== 'object' || value === null) return value
  const fields = new Map(Object.keys(properties).map((name) => [name.toLowerCase(), name]))
  return Object.fromEntries(
    Object.entries(value).flatMap(([key, item]) => {
      const name = fields.get(key.toLowerCase())
      if (name === undefined) return [[key, item]]
      return item === null ? [] : [[name, asGoStruct(properties[name]!, item)]]
    }),
  )
}
