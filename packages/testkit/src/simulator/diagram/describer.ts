import { isUtf8 } from 'node:buffer'
import { kitFormats } from '@heddle/sdk/testing'
import type { World } from '../hooks.ts'
import { printable } from '../names.ts'

const MAX_TEXT_CHARS = 4_000
/** They end the description of data that refers to itself. */
const MAX_DEPTH = 8
const MAX_VALUES = 2_000
/** How much is shown of bytes that nothing can decode. */
const SHOWN_BYTES = 8
/** The keys that name what kind of thing an object is. Their values are shown first, and without the key. */
const KIND_KEYS = ['type', 'kind']

export const clip = (text: string, length = MAX_TEXT_CHARS): string => printable(text, length)

/** Turns a plugin's messages, files and status into lines of text, in which envelopes have the names that the clients gave them. */
export class Describer {
  private readonly world: World
  private readonly genesisHash: Uint8Array
  private valuesLeft = 0

  constructor(world: World) {
    this.world = world
    this.genesisHash = world.genesis.hash()
  }

  message(bytes: Uint8Array): string {
    const { world, genesisHash } = this
    const consenter = world.nodes.find((node) => node.consenter !== undefined)?.consenter
    const decoded = (): unknown => consenter?.decodeMessage?.(genesisHash, bytes) ?? kitFormats.message(genesisHash, bytes)
    return this.data(() => world.hooks.explain?.(bytes) || (decoded() ?? bytes))
  }

  /** Describes bytes that were added to a file, with one line for each record. */
  saved(path: string, bytes: Uint8Array): string[] {
    // A crash leaves the space that a file had reserved.
    if (bytes.every((byte) => byte === bytes[0]) && bytes.length > SHOWN_BYTES) return []
    try {
      const records = kitFormats.saved(this.genesisHash, bytes)
      if (records !== undefined) return records.map((record) => this.data(() => record))
    } catch {
      // A fault may have damaged the file.
    }
    return [`${path.split('/').at(-1)} ${this.data(() => bytes)}`]
  }

  /** It takes a function because that may run the plugin's code, and an error in it must not change the run. */
  data(read: () => unknown): string {
    this.valuesLeft = MAX_VALUES
    try {
      // The start of a digest tells it from the others in a run.
      return clip(this.format(read(), 0).replace(/\b([0-9a-f]{4})[0-9a-f]{60}\b/g, '$1'))
    } catch (error) {
      return clip(`<unreadable: ${error instanceof Error ? error.message : 'an error'}>`)
    }
  }

  private format(value: unknown, depth: number): string {
    if (depth > MAX_DEPTH || this.valuesLeft-- <= 0) return '…'
    if (value instanceof Uint8Array) return this.bytes(value, depth)
    if (typeof value !== 'object' || value === null || value instanceof Error) return String(value)
    if (value instanceof Date) return value.toJSON()
    if (Symbol.iterator in value) return `[${Array.from(value as unknown[], (each) => this.format(each, depth + 1)).join(' ')}]`
    const entries = Object.entries(value).filter(([key, each]) => each !== undefined && key !== 'signature')
    const kind = entries.find(([key]) => KIND_KEYS.includes(key))
    const fields = entries.filter((entry) => entry !== kind).map(([key, each]) => `${key}=${this.format(each, depth + 1)}`)
    const text = [...(kind === undefined ? [] : [this.format(kind[1], depth + 1)]), ...fields].join(' ')
    return depth === 0 ? text : `{${text}}`
  }

  private bytes(bytes: Uint8Array, depth: number): string {
    const envelope = bytes.length > 24 ? this.world.clients.find(bytes) : undefined
    if (envelope !== undefined) return envelope.name
    const batch = kitFormats.batch(this.genesisHash, bytes)
    if (batch?.number === 0) return `<start of term ${batch.term}>`
    if (batch !== undefined) {
      const content = batch.isConfig ? 'configuration' : batch.envelopes.map((each) => this.bytes(each, depth + 1)).join(' ')
      return `<block ${batch.number} of term ${batch.term}: ${content}>`
    }
    const text = depth === 0 && isUtf8(bytes) ? Buffer.from(bytes).toString().trim() : ''
    if (text === '' || /[^\P{Cc}\n]/u.test(text))
      return `<${bytes.length} bytes ${Buffer.from(bytes.subarray(0, SHOWN_BYTES)).toString('hex')}>`
    try {
      return this.format(JSON.parse(text), 0)
    } catch {
      return text
    }
  }
}
