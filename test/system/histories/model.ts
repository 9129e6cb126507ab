// A model of a channel's state in Maps. It restates the rules of simulation and commit as simply as possible, without
// using the SDK.
import { createHash } from 'node:crypto'
import { COLLECTIONS, digest, expand, MAX_PAGES, numberIn, type Step, show } from './script.ts'

export interface Height {
  readonly block: number
  readonly tx: number
}

export interface Entry {
  readonly value: Buffer
  /** The serialized metadata, as the content hash covers it. */
  readonly metadata: Buffer | undefined
  readonly policy: string
  readonly at: Height
}

type Seen = readonly [key: string, value: string]
type Change = readonly [txId: string, value: string, isDelete: boolean]

/** Matches an observation that has more than one correct value. */
class Rule {
  readonly holds: (seen: unknown) => boolean
  readonly what: unknown

  constructor(what: unknown, holds: (seen: unknown) => boolean) {
    this.what = what
    this.holds = holds
  }

  toJSON(): unknown {
    return this.what
  }
}

const REJECTED = new Rule('a rejection', (seen) => Array.isArray(seen) && seen[0] === '!')

/** Returns whether an observation matches the expectation. */
export function matches(expected: unknown, seen: unknown): boolean {
  if (expected instanceof Rule) return expected.holds(seen)
  if (!Array.isArray(expected)) return expected === seen
  return Array.isArray(seen) && seen.length === expected.length && expected.every((each, i) => matches(each, seen[i]))
}

/** How closely a transaction's observations must match a state. */
export type Strictness =
  /** They match this state exactly. */
  | 'exact'
  /**
   * They are valid in this state. What Fabric does not protect (histories, rich query phantoms, gaps between pages) may
   * be older.
   */
  | 'valid'
  /** They match a snapshot of this state, which does not include histories. */
  | 'snapshot'

export interface Effects {
  /** What the chaincode must have observed, with a {@link Rule} where several values are correct. */
  readonly seen: readonly unknown[]
  /** An undefined value is a deletion. */
  readonly writes: Map<string, Map<string, Buffer | undefined>>
  readonly policies: Map<string, Map<string, string>>
  readonly reads: Map<string, Set<string>>
  readonly ranges: { readonly namespace: string; readonly start: string; readonly end: string; readonly isComplete: boolean }[]
  /** The chaincodes whose values a rich query examined. */
  readonly queried: Set<string>
  event: readonly [name: string, payload: string] | undefined
  readonly thrown: boolean
}

class Thrown extends Error {}

export const compareKeys = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

/** Returns whether a key is in a range. An empty end is unbounded. */
export function isWithin(key: string, start: string, end: string): boolean {
  return compareKeys(key, start) >= 0 && (end === '' || compareKeys(key, end) < 0)
}

/** Returns the model's namespace for the values of a collection. */
export const privateScope = (chaincode: string, collection: string): string => `${chaincode}/${collection}`

/** Splits a namespace of the model. `collection` is undefined for public state. */
export function scopeOf(namespace: string) {
  const [chaincode, name] = namespace.split('/') as [string, string?]
  return { chaincode, collection: name === undefined ? undefined : COLLECTIONS[name] }
}

/** Returns all past states of another channel. */
export type PastStates = (channel: string) => readonly ChannelModel[]

export class ChannelModel {
  private readonly namespaces: Map<string, Map<string, Entry>>
  /** The keys in byte order, cached until a key is added or removed. */
  private readonly sorted: Map<string, readonly string[]>
  private readonly changesByKey = new Map<string, Change[]>()
  /** The latest version of each chaincode that was observed. */
  readonly versions = new Map<string, number>()

  constructor(other?: ChannelModel) {
    this.namespaces = new Map(other === undefined ? [] : [...other.namespaces].map(([name, entries]) => [name, new Map(entries)]))
    this.sorted = new Map(other === undefined ? [] : other.sorted)
  }

  /** Returns a copy of the state without its history. */
  clone(): ChannelModel {
    return new ChannelModel(this)
  }

  get(namespace: string, key: string): Entry | undefined {
    return this.namespaces.get(namespace)?.get(key)
  }

  keys(namespace: string): readonly string[] {
    let keys = this.sorted.get(namespace)
    if (keys === undefined) {
      keys = [...(this.namespaces.get(namespace)?.keys() ?? [])].sort(compareKeys)
      this.sorted.set(namespace, keys)
    }
    return keys
  }

  range(namespace: string, start: string, end: string): readonly (readonly [string, Entry])[] {
    return this.keys(namespace)
      .filter((key) => isWithin(key, start, end))
      .map((key) => [key, this.get(namespace, key)!] as const)
  }

  /** Returns the changes of a key, newest first. */
  history(namespace: string, key: string): readonly Change[] {
    return this.changesByKey.get(JSON.stringify([namespace, key])) ?? []
  }

  /** Runs a transaction. Its writes are invisible, even to itself, until they are applied. */
  run(chaincode: string, steps: readonly Step[], strictness: Strictness, pastStates: PastStates): Effects {
    const run = new Run(this, strictness, pastStates)
    return run.all(chaincode, steps)
  }

  apply({ writes, policies }: Effects, at: Height, txId: string): void {
    for (const [namespace, keys] of writes) {
      for (const [key, value] of keys) {
        const name = JSON.stringify([namespace, key])
        this.changesByKey.set(name, [
          [txId, show(value ?? Buffer.alloc(0)), value === undefined],
          ...this.history(namespace, key),
        ])
        const entries = this.entries(namespace)
        const before = entries.get(key)
        const policy = policies.get(namespace)?.get(key)
        if ((before === undefined) !== (value === undefined)) this.sorted.delete(namespace)
        if (value === undefined) entries.delete(key)
        else entries.set(key, { value, at, ...withPolicy(policy, before) })
      }
    }
    for (const [namespace, keys] of policies) {
      for (const [key, policy] of keys) {
        const before = this.get(namespace, key)
        if (before === undefined || writes.get(namespace)?.has(key) === true) continue
        this.entries(namespace).set(key, { value: before.value, at, ...withPolicy(policy, before) })
      }
    }
  }

  /** Ends a block: removes the private values whose `blockToLive` has passed, and returns their keys. */
  expire(block: number): { readonly namespace: string; readonly key: string }[] {
    return [...this.namespaces].flatMap(([namespace, entries]) => {
      const blockToLive = scopeOf(namespace).collection?.blockToLive || Number.POSITIVE_INFINITY
      const expired = [...entries].filter(([, { at }]) => at.block + blockToLive < block)
      for (const [key] of expired) entries.delete(key)
      if (expired.length > 0) this.sorted.delete(namespace)
      return expired.map(([key]) => ({ namespace, key }))
    })
  }

  /**
   * Returns the SHA-256 of the length-prefixed namespace, key, value and metadata of each entry in byte order, like
   * `Peer.contentHash`.
   */
  contentHash(): string {
    const hash = createHash('sha256')
    const add = (part: Buffer): void => {
      const length = Buffer.alloc(4)
      length.writeUInt32BE(part.length)
      hash.update(length).update(part)
    }
    for (const namespace of [...this.namespaces.keys()].sort(compareKeys)) {
      if (scopeOf(namespace).collection !== undefined) continue
      for (const key of this.keys(namespace)) {
        const { value, metadata } = this.get(namespace, key)!
        for (const part of [Buffer.from(namespace), Buffer.from(key), value, metadata ?? Buffer.alloc(0)]) add(part)
      }
    }
    return hash.digest('hex')
  }

  private entries(namespace: string): Map<string, Entry> {
    let entries = this.namespaces.get(namespace)
    if (entries === undefined) {
      entries = new Map()
      this.namespaces.set(namespace, entries)
    }
    return entries
  }
}

/** Encodes metadata as Fabric stores it: a kvrwset.KVMetadataWrite with one entry. */
function withPolicy(policy: string | undefined, before: Entry | undefined): Pick<Entry, 'metadata' | 'policy'> {
  if (policy === undefined) return { metadata: before?.metadata, policy: before?.policy ?? '' }
  const field = (tag: number, bytes: Buffer): Buffer => {
    const length = bytes.length < 128 ? [bytes.length] : [(bytes.length & 127) | 128, bytes.length >> 7]
    return Buffer.concat([Buffer.from([tag, ...length]), bytes])
  }
  const value = Buffer.from(policy, 'base64')
  const entry = [field(0x0a, Buffer.from('VALIDATION_PARAMETER')), ...(value.length === 0 ? [] : [field(0x12, value)])]
  return { metadata: field(0x12, Buffer.concat(entry)), policy }
}

class Run {
  private readonly state: ChannelModel
  private readonly strictness: Strictness
  private readonly pastStates: PastStates
  private readonly effects: Omit<Effects, 'seen' | 'thrown'> = {
    writes: new Map(),
    policies: new Map(),
    reads: new Map(),
    ranges: [],
    queried: new Set(),
    event: undefined,
  }
  private wrote = false
  private paged = false

  constructor(state: ChannelModel, strictness: Strictness, pastStates: PastStates) {
    this.state = state
    this.strictness = strictness
    this.pastStates = pastStates
  }

  all(chaincode: string, steps: readonly Step[]): Effects {
    try {
      const seen = steps.map((step) => this.step(chaincode, step, true))
      return { ...this.effects, seen, thrown: false }
    } catch (error) {
      if (error instanceof Thrown) return { ...this.effects, seen: [], thrown: true }
      throw error
    }
  }

  private step(namespace: string, [what, ...args]: Step, isOuter: boolean): unknown {
    const [first, second, third] = args as unknown as [string, string, string]
    switch (what) {
      case 'get':
        return this.read(namespace, first)
      case 'many': {
        const keys = args[0] as string[]
        return keys.every((key) => key.isWellFormed()) ? keys.map((key) => this.read(namespace, key)) : REJECTED
      }
      case 'put':
        return this.write(namespace, first, Buffer.from(expand(second)))
      case 'delete':
        return this.write(namespace, first, undefined)
      case 'add': {
        const seen = this.read(namespace, first)
        if (seen === REJECTED) return REJECTED
        const sum = numberIn(seen as string) + Number(second)
        return this.write(namespace, first, Buffer.from(String(sum))) ?? sum
      }
      case 'range':
        return this.range(namespace, first, second, Number(third))
      case 'digest': {
        const found = this.range(namespace, first, second, Number.POSITIVE_INFINITY)
        if (found === REJECTED) return REJECTED
        const seen = digest(found)
        return this.write(namespace, third, Buffer.from(seen)) ?? seen
      }
      case 'pages':
        if (first.startsWith('\0') || second.startsWith('\0')) return REJECTED
        return this.pages(namespace, first || '\u0001', second, Number(third))
      case 'put composite':
        return isComposite(first, args[1] as string[])
          ? this.write(namespace, composite(first, args[1] as string[]), Buffer.from(expand(third)))
          : REJECTED
      case 'composites': {
        if (!isComposite(first, args[1] as string[])) return REJECTED
        const prefix = composite(first, args[1] as string[])
        return this.entries(namespace, prefix, `${prefix}\u{10ffff}`, Number.POSITIVE_INFINITY)
      }
      case 'composite pages': {
        if (!isComposite(first, args[1] as string[])) return REJECTED
        const prefix = composite(first, args[1] as string[])
        return this.pages(namespace, prefix, `${prefix}\u{10ffff}`, Number(third))
      }
      case 'set policy': {
        if (this.rejectsWrite(first)) return REJECTED
        setIn(this.effects.policies, namespace, first, second ?? '')
        return null
      }
      case 'policy': {
        if (this.read(namespace, first) === REJECTED) return REJECTED
        return this.state.get(namespace, first)?.policy ?? ''
      }
      case 'event':
        if (first === '') return REJECTED
        if (isOuter) this.effects.event = [first, second]
        return null
      case 'history':
        return this.history(namespace, first)
      case 'find':
        return this.find(namespace, first)
      case 'find pages': {
        if (this.wrote) return REJECTED
        this.paged = true
        const found = this.find(namespace, first)
        // Only the page size is specified. The bookmarks are up to the state database.
        return new Rule(found, (seen) => {
          if (!Array.isArray(seen)) return false
          const pages = seen as (readonly [readonly Seen[], number, string])[]
          const isPage = ([page, count]: (typeof pages)[number], i: number): boolean =>
            page.length === count && ((pages[i + 1]?.[1] ?? 0) === 0 ? count <= Number(second) : count === Number(second))
          const all = pages.flatMap(([page]) => page)
          if (pages.length < MAX_PAGES || !Array.isArray(found)) return pages.every(isPage) && matches(found, all)
          return pages.every(isPage) && matches(found.slice(0, all.length), all)
        })
      }
      case 'private put':
        return this.write(privateScope(namespace, first), second, Buffer.from(expand(third)))
      case 'private purge':
        return this.write(privateScope(namespace, first), second, undefined)
      case 'private set policy':
        return this.step(privateScope(namespace, first), ['set policy', second, third], isOuter)
      case 'private hash': {
        if (this.read(privateScope(namespace, first), second) === REJECTED) return REJECTED
        const entry = this.state.get(privateScope(namespace, first), second)
        return entry === undefined ? '' : createHash('sha256').update(entry.value).digest('hex')
      }
      case 'private get': {
        // A peer may lack a value, but must not return a stale one, or report an existing key as absent.
        const value = this.read(privateScope(namespace, first), second)
        return value === '' || value === REJECTED ? value : new Rule(value, (seen) => seen === value || REJECTED.holds(seen))
      }
      case 'private range':
        return someOf(this.entries(privateScope(namespace, first), '\u0001', '', Number.POSITIVE_INFINITY))
      case 'call':
        return this.call(first, second, args[2] as unknown as Step[])
      case 'together':
        return (args[0] as unknown as Step[]).map((each) => this.step(namespace, each, isOuter))
      case 'version':
        return new Rule('a version not older than the last', (seen) => {
          const version = Number(seen)
          if (!(version >= (this.state.versions.get(namespace) ?? 1))) return false
          if (this.strictness === 'valid') this.state.versions.set(namespace, version)
          return true
        })
      case 'throw':
        throw new Thrown(first)
    }
  }

  private read(namespace: string, key: string): string | Rule {
    if (!key.isWellFormed()) return REJECTED
    const { reads } = this.effects
    if (!reads.has(namespace)) reads.set(namespace, new Set())
    reads.get(namespace)!.add(key)
    return show(this.state.get(namespace, key)?.value ?? Buffer.alloc(0))
  }

  private rejectsWrite(key: string): boolean {
    if (this.paged || key === '' || !key.isWellFormed()) return true
    this.wrote = true
    return false
  }

  private write(namespace: string, key: string, value: Buffer | undefined): Rule | null {
    if (this.rejectsWrite(key)) return REJECTED
    setIn(this.effects.writes, namespace, key, value === undefined || value.length === 0 ? undefined : value)
    return null
  }

  private range(namespace: string, start: string, end: string, limit: number): readonly Seen[] | Rule {
    if (start.startsWith('\0') || end.startsWith('\0') || !start.isWellFormed() || !end.isWellFormed()) return REJECTED
    return this.entries(namespace, start || '\u0001', end, limit)
  }

  private entries(namespace: string, start: string, end: string, limit: number): readonly Seen[] {
    const found = this.state.range(namespace, start, end).map(([key, { value }]): Seen => [key, show(value)])
    this.effects.ranges.push({ namespace, start, end, isComplete: limit > found.length })
    return found.slice(0, limit)
  }

  private pages(namespace: string, start: string, end: string, size: number): unknown {
    if (this.wrote || !start.isWellFormed() || !end.isWellFormed()) return REJECTED
    this.paged = true
    this.effects.ranges.push({ namespace, start, end, isComplete: false })
    const page = (from: string): readonly [readonly Seen[], number, string] => {
      const entries = this.state.range(namespace, from, end)
      const found = entries.slice(0, size).map(([key, { value }]): Seen => [key, show(value)])
      return [found, found.length, entries[size]?.[0] ?? '']
    }
    const exact = { pages: page(start) }
    return new Rule(exact, (seen) => {
      if (!Array.isArray(seen)) return false
      let from = start
      for (const [i, each] of seen.entries()) {
        const expected = page(from)
        const [entries, count, bookmark] = each as typeof expected
        if (!matches(expected[0], entries) || count !== expected[1]) return false
        // Neither page protects the keys between two pages.
        if (bookmark !== expected[2] && (this.strictness !== 'valid' || count < size)) return false
        if (bookmark === '') return i === seen.length - 1
        from = bookmark
      }
      return seen.length === MAX_PAGES
    })
  }

  private history(namespace: string, key: string): unknown {
    if (!key.isWellFormed()) return REJECTED
    if (this.strictness === 'snapshot') return new Rule('a history', Array.isArray)
    const changes = this.state.history(namespace, key)
    if (this.strictness === 'exact') return changes
    return new Rule(changes, (seen) => Array.isArray(seen) && matches(changes.slice(changes.length - seen.length), seen))
  }

  private find(namespace: string, color: string): unknown {
    this.effects.queried.add(namespace)
    const found = this.state
      .range(namespace, '', '')
      .filter(([, { value }]) => colorOf(value) === color)
      .map(([key, { value }]): Seen => [key, show(value)])
    return this.strictness === 'valid' ? someOf(found) : found
  }

  private call(chaincode: string, channel: string, steps: readonly Step[]): unknown {
    if (channel !== '') {
      // The call reads any past state of the other channel, and that read is not validated.
      const states = this.pastStates(channel)
      return new Rule(`a state of ${channel}`, (seen) =>
        states.some((state) => {
          const { seen: expected, thrown } = state.run(chaincode, steps, 'exact', () => [])
          return thrown ? isFailure(seen) : matches([200, expected], seen)
        }),
      )
    }
    try {
      return [200, steps.map((each) => this.step(chaincode, each, false))]
    } catch (error) {
      // Its earlier writes stay in the transaction, as on Fabric's peers.
      if (error instanceof Thrown) return new Rule('a failure', isFailure)
      throw error
    }
  }
}

function someOf(entries: readonly Seen[]): Rule {
  return new Rule(entries, (seen) => Array.isArray(seen) && seen.every((each) => entries.some((known) => matches(known, each))))
}

function isFailure(seen: unknown): boolean {
  return Array.isArray(seen) && seen[0] === 500
}

function colorOf(value: Buffer): unknown {
  try {
    return (JSON.parse(value.toString()) as { color?: unknown } | null)?.color
  } catch {
    return undefined
  }
}

function isComposite(type: string, attributes: readonly string[]): boolean {
  return [type, ...attributes].every((part) => part !== '' && part.isWellFormed() && !/[\0\u{10ffff}]/u.test(part))
}

function composite(type: string, attributes: readonly string[]): string {
  return `\0${type}\0${attributes.map((attribute) => `${attribute}\0`).join('')}`
}

function setIn<V>(map: Map<string, Map<string, V>>, namespace: string, key: string, value: V): void {
  if (!map.has(namespace)) map.set(namespace, new Map())
  map.get(namespace)!.set(key, value)
}
