import { hasPrivateKey } from '@heddle/sdk/host'

const SECRET_NAME = /(pass(wd|word|phrase)|secret|api_?key|token|(^|_)(pass|pin|seed))$/i
const HIDDEN = '(not shown)'

/** Returns the value of a setting with its credentials hidden, as far as its name or form shows them. The chart repeats this rule. */
export function withoutCredentials(name: string, value: string): string {
  if (value !== '' && (SECRET_NAME.test(name) || hasPrivateKey(value))) return HIDDEN
  // A port and a path with an `@` cannot be told from a password with a slash, and count as one.
  return value.replace(/(password=)[^&]+/gi, `$1${HIDDEN}`).replace(/(\/\/[^:/]*:).+@/, `$1${HIDDEN}@`)
}
