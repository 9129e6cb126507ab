import { type CollectionRwSet, type NsRwSet } from '@heddle/api/ledger'
import {
  ChaincodeAction,
  ChaincodeEvent,
  decodeTxRwSet,
  ProposalResponsePayload,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import { signaturePolicyToString } from '../channel/policy/policy-text.ts'

const MAX_FIELD_CHARS = 2048

/** The first difference between two endorsers' results. */
export interface EndorsementDifference {
  readonly kind: 'proposal' | 'response' | 'event' | 'version' | 'read' | 'range' | 'write' | 'chaincode' | 'other'
  readonly namespace?: string
  /** The private collection, whose keys and values appear in the results only as hashes. */
  readonly collection?: string
  /** The key. For a private collection, this is the key's hash in hex. */
  readonly key?: string
  readonly first: string
  readonly second: string
}

/**
 * Returns the first difference between two serialized ProposalResponsePayloads. The kinds `version` and `range` suggest
 * that one peer had not yet committed a block that the other had.
 */
export function endorsementDifference(first: Uint8Array, second: Uint8Array): EndorsementDifference {
  try {
    const difference = compare(ProposalResponsePayload.decode(first), ProposalResponsePayload.decode(second))
    // Another organization chooses the names and keys in its result.
    const clipped = Object.entries(difference).map(([field, text]: [string, string]) => [field, text.slice(0, MAX_FIELD_CHARS)])
    return { ...difference, ...Object.fromEntries(clipped) }
  } catch {
    return { kind: 'other', ...showBoth(first, second) }
  }
}

function compare(first: ProposalResponsePayload, second: ProposalResponsePayload): EndorsementDifference {
  if (!same(first.proposalHash, second.proposalHash))
    return { kind: 'proposal', ...showBoth(first.proposalHash, second.proposalHash) }
  const a = ChaincodeAction.decode(first.extension)
  const b = ChaincodeAction.decode(second.extension)
  const results = compareResults(a.results, b.results)
  if (results !== undefined) return results
  const response = compareResponses(a.response ?? NO_RESPONSE, b.response ?? NO_RESPONSE)
  if (response !== undefined) return { kind: 'response', ...response }
  if (!same(a.events, b.events)) return { kind: 'event', ...compareEvents(a.events, b.events) }
  const id = (action: ChaincodeAction) => `${action.chaincodeId?.name}:${action.chaincodeId?.version}`
  if (id(a) !== id(b)) return { kind: 'chaincode', first: id(a), second: id(b) }
  return { kind: 'other', ...showBoth(first.extension, second.extension) }
}

interface Pair {
  readonly first: string
  readonly second: string
}

type Response = NonNullable<ChaincodeAction['response']>

const NONE = new Uint8Array(0)
const NO_RESPONSE: Response = { status: 0, message: '', payload: NONE }

function compareResponses(a: Response, b: Response): Pair | undefined {
  const isSameAnswer = a.status === b.status && a.message === b.message
  if (isSameAnswer && same(a.payload, b.payload)) return undefined
  const { first, second } =
    a.message === b.message ? showBoth(a.payload, b.payload) : showBoth(Buffer.from(a.message), Buffer.from(b.message))
  return { first: `${a.status} ${first}`, second: `${b.status} ${second}` }
}

function compareEvents(a: Uint8Array, b: Uint8Array): Pair {
  const [one, other] = [ChaincodeEvent.decode(a), ChaincodeEvent.decode(b)]
  const { first, second } = showBoth(one.payload, other.payload)
  return {
    first: a.length === 0 ? 'none' : `${one.eventName}: ${first}`,
    second: b.length === 0 ? 'none' : `${other.eventName}: ${second}`,
  }
}

function compareResults(a: Uint8Array, b: Uint8Array): EndorsementDifference | undefined {
  if (same(a, b)) return undefined
  const second = new Map(decodeTxRwSet(b).namespaces.map((each) => [each.namespace, each]))
  const { namespaces } = decodeTxRwSet(a)
  const collections = compareCollections(namespaces, [...second.values()])
  if (collections?.kind === 'version') return collections
  // Compare what the chaincode found first. Differences in later reads and in writes are usually a consequence.
  for (const compareFound of [compareVersions, compareRanges]) {
    for (const ns of namespaces) {
      const other = second.get(ns.namespace)
      const difference = other && compareFound(ns, other)
      if (difference !== undefined) return difference
    }
  }
  for (const ns of namespaces) {
    const other = second.get(ns.namespace)
    second.delete(ns.namespace)
    const difference = compareNamespace(ns.namespace, ns.kv, other?.kv ?? UNTOUCHED)
    if (difference !== undefined) return difference
  }
  for (const { namespace, kv } of second.values()) {
    const difference = compareNamespace(namespace, UNTOUCHED, kv)
    if (difference !== undefined) return difference
  }
  return collections ?? { kind: 'other', ...showBoth(a, b) }
}

type KV = NsRwSet['kv']
type Read = KV['reads'][number]
type Write = KV['writes'][number]
type MetadataWrite = KV['metadataWrites'][number]

const UNTOUCHED: KV = { reads: [], rangeQueriesInfo: [], writes: [], metadataWrites: [] }

/** Returns the first difference in private collections. As with public keys, versions are compared first. */
function compareCollections(a: readonly NsRwSet[], b: readonly NsRwSet[]): EndorsementDifference | undefined {
  const [first, second] = [collectionsOf(a), collectionsOf(b)]
  const places = [...new Map([...first, ...second])]
  for (const compareTwo of [
    compareVersions,
    (one: NsRwSet, other: NsRwSet) => compareNamespace(one.namespace, one.kv, other.kv),
  ]) {
    for (const [place, { namespace, collection }] of places) {
      const untouched = { namespace, collection, collections: [], kv: UNTOUCHED }
      const difference = compareTwo(first.get(place) ?? untouched, second.get(place) ?? untouched)
      if (difference !== undefined) return { ...difference, collection }
    }
  }
  return undefined
}

type Collection = NsRwSet & { readonly collection: string }

/** Indexes private collections by namespace and name, treating their hashes as keys and values. */
function collectionsOf(namespaces: readonly NsRwSet[]): Map<string, Collection> {
  return new Map(
    namespaces.flatMap(({ namespace, collections }) =>
      collections.map((each) => [
        JSON.stringify([namespace, each.name]),
        { namespace, collection: each.name, collections: [], kv: hashesOf(each) },
      ]),
    ),
  )
}

function hashesOf({ hashed }: CollectionRwSet): KV {
  return {
    reads: hashed.hashedReads.map(({ keyHash, version }) => ({ key: hex(keyHash), version })),
    rangeQueriesInfo: [],
    writes: hashed.hashedWrites.map(({ keyHash, isDelete, isPurge, valueHash }) => ({
      key: hex(keyHash),
      isDelete: isDelete || isPurge,
      value: Buffer.from(`a value with hash ${hex(valueHash)}`),
    })),
    metadataWrites: hashed.metadataWrites.map(({ keyHash, entries }) => ({ key: hex(keyHash), entries })),
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

/** Compares the versions of keys that both endorsers read. */
function compareVersions(a: NsRwSet, b: NsRwSet): EndorsementDifference | undefined {
  const others = new Map(b.kv.reads.map((read) => [read.key, read]))
  for (const read of a.kv.reads) {
    const other = others.get(read.key)
    if (other === undefined) continue
    const [first, second] = [showVersion(read), showVersion(other)]
    if (first !== second) return { kind: 'version', namespace: a.namespace, key: read.key, first, second }
  }
  return undefined
}

function compareRanges(a: NsRwSet, b: NsRwSet): EndorsementDifference | undefined {
  const [first, second] = [showRanges(a), showRanges(b)]
  return first === second
    ? undefined
    : { kind: 'range', namespace: a.namespace, first: first.slice(0, 500), second: second.slice(0, 500) }
}

function compareNamespace(namespace: string, a: KV, b: KV): EndorsementDifference | undefined {
  const read = firstDifference(a.reads, b.reads, compareReads)
  if (read !== undefined) return { kind: 'read', namespace, ...read }
  const write =
    firstDifference(a.writes, b.writes, compareWrites) ?? firstDifference(a.metadataWrites, b.metadataWrites, compareMetadata)
  return write && { kind: 'write', namespace, ...write }
}

function compareReads(a: Read | undefined, b: Read | undefined): Pair {
  const show = (read: Read | undefined) => (read === undefined ? 'not read' : showVersion(read))
  return { first: show(a), second: show(b) }
}

function compareWrites(a: Write | undefined, b: Write | undefined): Pair | undefined {
  if (a?.isDelete === b?.isDelete && same(a?.value ?? NONE, b?.value ?? NONE)) return undefined
  const { first, second } = showBoth(a?.value ?? NONE, b?.value ?? NONE)
  const describe = (write: Write | undefined, value: string) =>
    write === undefined ? 'not written' : write.isDelete ? 'deleted' : value
  return { first: describe(a, first), second: describe(b, second) }
}

function compareMetadata(a: MetadataWrite | undefined, b: MetadataWrite | undefined): Pair {
  return { first: showMetadata(a), second: showMetadata(b) }
}

/** Formats key metadata, which Fabric uses only for key-level endorsement policies. */
function showMetadata(write: MetadataWrite | undefined): string {
  if (write === undefined) return 'policy not written'
  if (write.entries.length === 0) return 'policy removed'
  return write.entries
    .map(({ name, value }) => (name === 'VALIDATION_PARAMETER' ? showPolicy(value) : `${name} ${show(value)}`))
    .join()
}

function showPolicy(bytes: Uint8Array): string {
  try {
    return `policy ${signaturePolicyToString(SignaturePolicyEnvelope.decode(bytes))}`
  } catch {
    return `policy ${show(bytes)}`
  }
}

function showVersion({ version }: Read): string {
  return version === undefined ? 'not found' : `version ${version.blockNum}:${version.txNum}`
}

function showRanges({ kv }: NsRwSet): string {
  return JSON.stringify(kv.rangeQueriesInfo, (_, value: unknown) => (value instanceof Uint8Array ? show(value) : value))
}

function firstDifference<T extends { key: string }>(
  a: readonly T[],
  b: readonly T[],
  compare: (first: T | undefined, second: T | undefined) => Pair | undefined,
): (Pair & { readonly key: string }) | undefined {
  const others = new Map(b.map((item) => [item.key, item]))
  const pairs = a.map((item) => [item, others.get(item.key)] as const)
  for (const { key } of a) others.delete(key)
  for (const [first, second] of [...pairs, ...[...others.values()].map((item) => [undefined, item] as const)]) {
    const difference = compare(first, second)
    if (difference !== undefined && difference.first !== difference.second) return { key: (first ?? second)!.key, ...difference }
  }
  return undefined
}

function same(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}

/** How many bytes of a long value are shown, and how many of them precede the first difference. */
const EXCERPT_BYTES = 200
const EXCERPT_LEAD_BYTES = 40

/** Formats two values: in full if they are short, otherwise as excerpts around the first differing byte. */
function showBoth(a: Uint8Array, b: Uint8Array): Pair {
  if (Math.max(a.length, b.length) <= EXCERPT_BYTES) return { first: show(a), second: show(b) }
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  const from = Math.max(0, at - EXCERPT_LEAD_BYTES)
  return { first: excerpt(a, from), second: excerpt(b, from) }
}

function excerpt(bytes: Uint8Array, from: number): string {
  const end = Math.min(bytes.length, from + EXCERPT_BYTES)
  if (from === 0 && end === bytes.length) return show(bytes)
  // The excerpt may start or end in the middle of a UTF-8 character.
  let start = from
  while (from > 0 && start < from + 3 && (bytes[start]! & 0xc0) === 0x80) start++
  const text = show(bytes.subarray(start, end), end < bytes.length)
  return `${from === 0 ? '' : '…'}${text}${end === bytes.length ? '' : '…'} (${bytes.length} bytes)`
}

/** Formats bytes as text if they are printable, otherwise as hex. */
function show(bytes: Uint8Array, isCut = bytes.length > EXCERPT_BYTES): string {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes.subarray(0, EXCERPT_BYTES), { stream: isCut })
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters tell bytes from text.
  return /[\u0000-\u0008\u000e-\u001f\ufffd]/.test(text)
    ? Buffer.from(bytes.subarray(0, EXCERPT_BYTES / 2)).toString('hex')
    : text
}
