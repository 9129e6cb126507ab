import { suggestion } from '@heddle/api/internal/config/nearest'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'

/**
 * Checks options from untyped callers: with a misspelled `signedBy`, every organization would sign.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
export function checkOptions(options: object, known: readonly string[]): void {
  const bad = (message: string) => new NetworkError('NETWORK_BAD_ARGUMENT', message)
  if (typeof options !== 'object' || options === null) throw bad(`options must be an object, not ${String(options)}`)
  for (const name of Object.keys(options))
    if (!known.includes(name)) throw bad(`unknown option '${name}'${suggestion(name, known)}`)
  const { signedBy } = options as { readonly signedBy?: unknown }
  if (signedBy !== undefined && !Array.isArray(signedBy)) throw bad('signedBy must be an array of organization names')
}
