import { status } from '@grpc/grpc-js'
import { sha256Hex } from '@heddle/api/model'

/** By question. The wording of an error follows its status after ` | `. */
export type Answers = Record<string, string>

/** Writes a decoded message on one line, with sorted maps, without empty fields, and with hashes for bytes. */
export function shown(value: unknown): string {
  if (value instanceof Uint8Array) return value.length === 0 ? '' : `#${sha256Hex(value).slice(0, 12)}`
  if (Array.isArray(value)) return value.length === 0 ? '' : `[${value.map(shown).join(', ')}]`
  if (typeof value !== 'object' || value === null) return `${(value as string | undefined) ?? ''}`
  const fields = (value instanceof Map ? [...value] : Object.entries(value)).filter(([, each]) => shown(each) !== '')
  return `{${fields
    .map(([name, each]) => `${name}: ${shown(each)}`)
    .sort()
    .join(', ')}}`
}

/** Removes what changes from run to run. */
export const wording = (message: string): string => message.replace(/[0-9a-f]{64}/g, 'HASH').replace(/\s+/g, ' ')

/** Describes an error of gRPC or of Fabric's gateway client. */
export function failed(error: Error & { readonly code?: number }): string {
  if (typeof error.code !== 'number') throw error
  return `${status[error.code]} | ${wording(error.message.replace(/^\d+ [A-Z_]+: /, ''))}`
}
