import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'

const SEPARATOR = '\u0000'
/** The largest code point, which sorts after every continuation of a key. */
const LAST = '\u{10ffff}'

/** The start of a range with an empty start key. It excludes composite keys from the range. */
export const FIRST_SIMPLE_KEY = '\u0001'

/** Creates a composite key: U+0000, the type, U+0000, and each attribute followed by U+0000. */
export function createCompositeKey(objectType: string, attributes: readonly string[]): string {
  checkPart(objectType, 'object type')
  if (!Array.isArray(attributes)) throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'attributes must be an array')
  let key = SEPARATOR + objectType + SEPARATOR
  for (const attribute of attributes) {
    checkPart(attribute, 'attribute')
    key += attribute + SEPARATOR
  }
  return key
}

/** Splits a composite key. For any other key it returns no type and no attributes. */
export function splitCompositeKey(key: string): { objectType: string | null; attributes: string[] } {
  if (typeof key !== 'string' || key.length < 2 || key[0] !== SEPARATOR) return { objectType: null, attributes: [] }
  const [objectType = '', ...attributes] = key.slice(1).split(SEPARATOR)
  // The key ends with a separator.
  attributes.pop()
  return { objectType, attributes }
}

/** Returns the range of all composite keys that start with the given type and attributes. */
export function partialCompositeRange(objectType: string, attributes: readonly string[]): { start: string; end: string } {
  const start = createCompositeKey(objectType, attributes)
  return { start, end: start + LAST }
}

/** Checks that a bound of a range over simple keys is not a composite key. */
export function checkSimpleBound(key: string): void {
  if (typeof key !== 'string') throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'a range bound must be a string')
  if (key.startsWith(SEPARATOR)) {
    throw new ChaincodeError('CHAINCODE_BAD_KEY', 'a bound of a range over simple keys must not start with U+0000', { key })
  }
}

function checkPart(part: unknown, what: string): void {
  if (typeof part !== 'string' || part === '') {
    throw new ChaincodeError('CHAINCODE_BAD_KEY', `${what} of a composite key must be a non-empty string`)
  }
  if (!part.isWellFormed() || part.includes(SEPARATOR) || part.includes(LAST)) {
    throw new ChaincodeError(
      'CHAINCODE_BAD_KEY',
      `${what} of a composite key must be a well-formed string without U+0000 and U+10FFFF`,
      {
        part,
      },
    )
  }
}
