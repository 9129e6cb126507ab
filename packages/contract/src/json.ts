/** Engines overflow their stacks at different depths, and all endorsers must give the same answer. */
const MAX_DEPTH = 100

/** The position of a value in a JSON document. */
export type Path = readonly (string | number)[]

/** A value that JSON would drop or change. The message has neither the value nor the path, which may be private. */
export class NotJsonError extends TypeError {
  readonly path: Path

  constructor(kind: string, path: Path) {
    super(`${kind} cannot be written as JSON`)
    this.path = path
  }
}

/**
 * Encodes a value as canonical JSON (RFC 8785): equal values give equal text, whatever the order of their properties. Properties that are
 * undefined are left out.
 *
 * @throws TypeError for what `JSON.stringify` would silently change, such as NaN, a Date, a Map or bytes, and beyond 100 levels
 */
export function canonicalJson(value: unknown): string {
  return encode(value, [])
}

function encode(value: unknown, path: (string | number)[]): string {
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return JSON.stringify(value)
  if (typeof value === 'number') throw new NotJsonError('a number that is not finite', path)
  if (typeof value !== 'object') throw new NotJsonError(`a value of type ${typeof value}`, path)
  if (path.length === MAX_DEPTH) throw new NotJsonError(`a value with more than ${MAX_DEPTH} levels`, path.slice(0, 1))
  const member = (key: string | number): string => {
    path.push(key)
    const text = encode(Reflect.get(value, key), path)
    path.pop()
    return text
  }
  if (Array.isArray(value)) return `[${Array.from(value.keys(), member).join()}]`
  // This also accepts the literals of another realm, such as Jest's.
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    throw new NotJsonError(`an instance of ${prototype.constructor?.name}`, path)
  let fields = ''
  for (const key of Object.keys(value).sort())
    if (Reflect.get(value, key) !== undefined) fields += `${fields && ','}${JSON.stringify(key)}:${member(key)}`
  return `{${fields}}`
}

/** Decodes UTF-8. */
export function textOf(bytes: Uint8Array): string {
  // A client in a browser has no Buffer, and the sandbox has no global TextDecoder.
  if (typeof Buffer === 'undefined') return new TextDecoder().decode(bytes)
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}

/** Returns undefined if the text is not JSON. The parser's message is dropped, because it quotes the text. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Counts the elements and fields in JSON text, at any depth, without parsing it. An empty array or object counts as having one. */
export function countValues(text: string): number {
  let [count, isInString] = [0, false]
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '\\') i++
    else if (text[i] === '"') isInString = !isInString
    else if (!isInString && ',[{'.includes(text[i]!)) count++
  }
  return count
}
