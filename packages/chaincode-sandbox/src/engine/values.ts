import { MAX_VALUE_DEPTH, PRICE } from '../limits.ts'
import type { Handle, QuickJs } from './quickjs.ts'

/** JS_PROP_C_W_E: configurable, writable and enumerable. */
const ORDINARY_PROPERTY = 7

/** An error that is thrown into the chaincode, which may catch it. Any other exception of the host ends the invocation. */
export class GuestError extends Error {}

/** Addresses and constants of an initialized engine, which are the same in every copy of its memory. */
export interface Fixtures {
  /** Room for three 32-bit results. */
  readonly scratch: number
  readonly mapConstructor: Handle
  readonly bytesClass: number
  readonly objectClass: number
}

/** Copies plain data into and out of an engine, and charges fuel before each copy. */
export class Values {
  fixtures!: Fixtures
  private readonly js: QuickJs
  private readonly charge: (fuel: number) => void
  private view: Buffer = Buffer.alloc(0)

  constructor(js: QuickJs, charge: (fuel: number) => void) {
    this.js = js
    this.charge = charge
  }

  /** The engine's memory. Any call into the engine may grow it, which empties earlier views. */
  get memory(): Buffer {
    if (this.view.length === 0) this.view = Buffer.from(this.js.memory.buffer)
    return this.view
  }

  /** Creates the fixtures. It must run before any chaincode, which could replace `Map`. */
  initialize(): void {
    const { js } = this
    this.fixtures = {
      scratch: js.wasm_malloc(12),
      mapConstructor: this.property(js.qjs_get_global(), 'Map'),
      bytesClass: js.qjs_get_class_id(this.write(new Uint8Array(1))),
      objectClass: js.qjs_get_class_id(js.qjs_new_object()),
    }
  }

  /** Passes a temporary, NUL-terminated copy of the data to `use`. */
  withCopy<T>(data: string | Uint8Array, use: (address: number, length: number) => T): T {
    const length = typeof data === 'string' ? Buffer.byteLength(data) : data.length
    this.charge(length * PRICE.byte)
    const address = this.js.wasm_malloc(length + 1)
    const { memory } = this
    if (typeof data === 'string') memory.write(data, address, length)
    else memory.set(data, address)
    memory[address + length] = 0
    const result = use(address, length)
    this.js.wasm_free(address)
    return result
  }

  /** Passes an argument vector to `use`, and frees the arguments afterward. */
  withArguments(args: readonly Handle[], use: (count: number, address: number) => Handle): Handle {
    const result = this.withCopy(new Uint8Array(Uint32Array.from(args).buffer), (address) => use(args.length, address))
    for (const arg of args) this.js.qjs_free_value(arg)
    return result
  }

  property(object: Handle, name: string): Handle {
    return this.withCopy(name, (address) => this.js.qjs_get_prop_string(object, address))
  }

  define(object: Handle, name: string, value: unknown): void {
    const handle = this.write(value)
    this.withCopy(name, (address) => this.js.qjs_define_prop_string(object, address, handle, ORDINARY_PROPERTY))
    this.js.qjs_free_value(handle)
  }

  /** Copies primitives, bytes, arrays, maps and plain objects into the engine. */
  write(value: unknown): Handle {
    const { js } = this
    this.charge(PRICE.value)
    if (typeof value === 'string') return this.withCopy(value.isWellFormed() ? value : this.encodeWtf8(value), js.qjs_new_string)
    if (typeof value === 'number') return js.qjs_new_number(value)
    if (typeof value === 'boolean') return value ? js.qjs_get_true() : js.qjs_get_false()
    if (typeof value !== 'object') return js.qjs_get_undefined()
    if (value === null) return js.qjs_get_null()
    if (value instanceof Uint8Array) return this.withCopy(value, js.qjs_new_uint8_array)
    if (value instanceof Map)
      return this.withArguments([this.write([...value])], (count, args) =>
        js.qjs_call_constructor(this.fixtures.mapConstructor, count, args),
      )
    if (Array.isArray(value)) {
      const array = js.qjs_new_array()
      for (const [index, item] of value.entries()) {
        const handle = this.write(item)
        js.qjs_set_prop_uint32(array, index, handle)
        js.qjs_free_value(handle)
      }
      return array
    }
    const object = js.qjs_new_object()
    for (const [name, item] of Object.entries(value)) this.define(object, name, item)
    return object
  }

  /**
   * Copies primitives, bytes, arrays and plain objects out of the engine.
   *
   * @throws GuestError for any other value
   */
  read(value: Handle, depth = 0): unknown {
    const { js } = this
    this.charge(PRICE.value)
    if (js.qjs_is_string(value)) return this.readString(value)
    if (js.qjs_is_number(value)) return js.qjs_get_float64(value)
    if (js.qjs_is_undefined(value)) return undefined
    if (js.qjs_is_null(value)) return null
    if (js.qjs_is_bool(value)) return js.qjs_get_bool(value) !== 0
    const type = js.qjs_get_class_id(value)
    if (type === this.fixtures.bytesClass) return this.readBytes(value)
    if (depth < MAX_VALUE_DEPTH && js.qjs_is_array(value)) {
      const items: unknown[] = []
      const length = this.take(this.property(value, 'length')) as number
      this.charge(length * PRICE.value)
      while (items.length < length) items.push(this.take(js.qjs_get_prop_uint32(value, items.length), depth + 1))
      return items
    }
    if (depth < MAX_VALUE_DEPTH && type === this.fixtures.objectClass) {
      const names = this.take(js.qjs_get_own_property_names(value)) as string[]
      return Object.fromEntries(names.map((name) => [name, this.take(this.property(value, name), depth + 1)]))
    }
    throw new GuestError('only strings, numbers, bytes, arrays and plain objects can leave the sandbox')
  }

  /** Reads a value and frees it. */
  take(value: Handle, depth = 0): unknown {
    const result = this.read(value, depth)
    this.js.qjs_free_value(value)
    return result
  }

  private encodeWtf8(text: string): Buffer {
    this.charge(text.length * PRICE.hostCall)
    const surrogate = (unit: number) => Buffer.of(0xed, 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f))
    return Buffer.concat(
      text.split(/(\p{Surrogate})/u).map((part, i) => (i % 2 === 1 ? surrogate(part.charCodeAt(0)) : Buffer.from(part))),
    )
  }

  private readString(value: Handle): string {
    const { scratch } = this.fixtures
    const address = this.js.qjs_get_string_len(value, scratch)
    const bytes = this.slice(address, this.memory.readUInt32LE(scratch))
    let text = bytes.toString()
    if (text.includes('\ufffd')) {
      this.charge(bytes.length * PRICE.value)
      text = decodeWtf8(bytes)
    }
    this.js.qjs_free_cstring(address)
    return text
  }

  private readBytes(value: Handle): Uint8Array {
    const { js } = this
    const { scratch } = this.fixtures
    const buffer = js.qjs_get_typed_array_buffer(value, scratch, scratch + 4, scratch + 8)
    if (js.qjs_is_exception(buffer)) throw new GuestError('the buffer is detached')
    const start = js.qjs_get_array_buffer(buffer, scratch + 8)
    const [offset, length, capacity] = [0, 4, 8].map((at) => this.memory.readUInt32LE(scratch + at)) as [number, number, number]
    // A resizable buffer may have shrunk since the view was created.
    const bytes = new Uint8Array(this.slice(start + offset, Math.min(length, Math.max(0, capacity - offset))))
    js.qjs_free_value(buffer)
    return bytes
  }

  private slice(address: number, length: number): Buffer {
    this.charge(length * PRICE.byte)
    return this.memory.subarray(address, address + length)
  }
}

/** Decodes UTF-8 in which lone surrogates are encoded like other code points, as QuickJS writes them. */
function decodeWtf8(bytes: Buffer): string {
  const parts = bytes.toString('latin1').split(/(\xed[\xa0-\xbf][\x80-\xbf])/)
  const surrogate = (part: string) =>
    String.fromCharCode(0xd000 | ((part.charCodeAt(1) & 0x3f) << 6) | (part.charCodeAt(2) & 0x3f))
  return parts.map((part, i) => (i % 2 === 1 ? surrogate(part) : Buffer.from(part, 'latin1').toString())).join('')
}
