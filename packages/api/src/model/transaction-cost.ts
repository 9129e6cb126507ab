// One measure of the work that a transaction causes on a peer, in the manner of Bitcoin's signature operation count and Substrate's
// weights. It depends only on the bytes, so every node computes the same value. It never decides whether a transaction is valid: orderers
// and endorsers apply it before a transaction is ordered. `npm run fuzz -- cost` searches for transactions that it underestimates.

import { BytesCache } from './bytes-cache.ts'
import { HeaderType } from './messages/common.ts'
import { decoded } from './protobuf/errors.ts'
import { MAX_MESSAGE_DEPTH } from './protocol-limits.ts'
import { MAX_SUMMARIES, summariesCost } from './range-cost.ts'
import { extraSignatureBytes } from './signature-size.ts'
import { utf8Bytes } from './utf8.ts'

/**
 * The cost of a transaction, by cause. One unit stands for roughly a microsecond of a peer's CPU time. `ranges` and `metadata`
 * price work that depends on the state.
 */
export interface Cost {
  /** Hashing, copying and storing the envelope, and hashing what each signature covers. */
  readonly bytes: number
  /** Decoding its protobuf fields. */
  readonly elements: number
  /** Looking up and storing the keys that it reads or writes, or the elements of a config update. */
  readonly keys: number
  /** Verifying its signatures. */
  readonly signatures: number
  /** Checking the signers' certificates, as if the peer had never seen them and their keys were of the slowest kind. */
  readonly certificates: number
  /** Repeating its range queries over as many keys as they can stand for, and storing a key that would make later ones slow. */
  readonly ranges: number
  /** Storing large metadata for a key, or a large chaincode definition, which later transactions must load and evaluate. */
  readonly metadata: number
  /** The sum of the above. */
  readonly total: number
  /** The identities of the first endorsers of the usual form, as views of the envelope. A block is charged once for each, however often it repeats it. */
  readonly endorsers: readonly Uint8Array[]
}

const BYTE = 1 / 48
const SIGNED_BYTE = 1 / 320
/** A key is compared, sorted and stored in several places, each time with the names of its chaincode and collection. */
const KEY_BYTE = 1 / 24
const FIELD = 1 / 16
/** A length-delimited field also allocates a string, a view or an object. */
const CONTENT = 3 / 16
const READ = 6
/** A write takes two to four times as long, but a bulk import of 100,000 keys must fit into one transaction. */
const WRITE = 7
const METADATA_WRITE = 14
/** A private write also changes the index of private data, and the schedule of expiry. */
const PRIVATE_WRITE = 32
const METADATA_ENTRY = 1
/** A chaincode, a collection or a range takes a call of its own to the state database. */
const LOOKUP = 60
/** An organization has about 15 elements, which an update may list twice. */
const CONFIG_ELEMENT = 100
const SIGNATURE = 100
/** For each byte beyond the default size. It covers Node's ML-DSA and SLH-DSA, which take up to 400 µs for 4,627 bytes and 950 µs for 17,088. */
const LONG_SIGNATURE_BYTE = 1 / 12
/** The built-in identity plugin refuses the certificates and CAs that would take longer. One with P-256 keys takes about 1,000. */
const CERTIFICATE = 8_000
/** Opening an iterator, in addition to LOOKUP. */
const RANGE = 150
/** For each chaincode with range queries beyond the first two. Its last query may pass over any number of deleted keys of other chaincodes. */
const RANGED_CHAINCODE = 50_000
const FREE_RANGED_CHAINCODES = 2
/** For each byte by which the longest key exceeds what endorsers allow. Range queries hash stored keys, and no protocol limit counts their length. */
const LONG_KEY_BYTE = 1_000
const FREE_KEY_BYTES = 64 * 1024
/** V8 hashes a longer string by its length alone, so a Map of such keys compares each with all the others. */
export const MAX_HASHED_CHARS = 16_383
/** For each key or name that can become such a string, in hexadecimal or joined with another. A block then has fewer than 70. */
const UNHASHED_KEY = 30_000
const MAX_HASHED_KEY_BYTES = 8_000
/**
 * For each byte by which the largest metadata write exceeds the size of a policy with a thousand roles. The maximum cost therefore allows about
 * 150 KiB, or a certificate of each organization of a larger channel.
 */
const LARGE_METADATA_BYTE = 8
const FREE_METADATA_BYTES = 32 * 1024
/** Each entry after the first adds this to the size, so that a key gets at most 20. Every later write decodes them all, and Fabric's shims set one. */
const FURTHER_ENTRY_BYTES = 8 * 1024
/** A byte of a chaincode definition counts as this much metadata. That allows about 600 KiB, or a collection for each pair of 100 organizations. */
const DEFINITION_BYTE = 1 / 4
const DEFINING_NAMESPACES = ['_lifecycle', 'lscc'].map((name) => utf8Bytes(name))

/** The most that the transactions of a block may add up to; see `BlockCost`. A single transaction may exceed it. */
export const MAX_BLOCK_COST = 2_000_000
const MAX_ENDORSERS_IN_BLOCK = MAX_BLOCK_COST / CERTIFICATE
/** A larger identity is charged each time, because remembering it would take too much memory. */
const MAX_REMEMBERED_ENDORSER_BYTES = 16 * 1024

/** What to count for one length-delimited field, and for the fields inside it. */
interface Shape {
  /** The cost of each occurrence, which counts toward `keys`. */
  readonly price?: number
  /** `signed` is what the signatures cover, and `name` is stored with every key. */
  readonly is?:
    | 'key'
    | 'name'
    | 'signed'
    | 'signature'
    | 'endorsement'
    | 'signature bytes'
    | 'namespace'
    | 'chaincode'
    | 'write'
    | 'rwset'
    | 'range'
    | 'summary'
    | 'metadata'
    | 'entry'
  /** By field number. */
  readonly fields?: Record<number, Shape>
}

/** An embedded message without lists. */
const FLAT: Shape = { fields: {} }
const KEY: Shape = { is: 'key' }
const NAME: Shape = { is: 'name' }
const SIGNATURE_BYTES: Shape = { is: 'signature bytes' }
const KV_READ: Shape = { price: READ, fields: { 1: KEY, 2: FLAT } }
const ENTRY: Shape = { price: METADATA_ENTRY, is: 'entry', fields: { 1: KEY } }
const KV_RWSET: Shape = {
  is: 'rwset',
  fields: {
    1: KV_READ,
    2: {
      price: LOOKUP,
      is: 'range',
      fields: { 1: KEY, 2: KEY, 4: { fields: { 1: KV_READ } }, 5: { is: 'summary', fields: { 3: { price: METADATA_ENTRY } } } },
    },
    3: { price: WRITE, is: 'write', fields: { 1: KEY } },
    4: { price: METADATA_WRITE, is: 'metadata', fields: { 1: KEY, 2: ENTRY } },
  },
}
const HASHED_RWSET: Shape = {
  fields: {
    1: KV_READ,
    2: { price: PRIVATE_WRITE, fields: { 1: KEY } },
    3: { price: PRIVATE_WRITE, is: 'metadata', fields: { 1: KEY, 2: ENTRY } },
  },
}
const NS_RWSET: Shape = {
  price: LOOKUP,
  is: 'namespace',
  fields: { 1: { is: 'chaincode' }, 2: KV_RWSET, 3: { price: LOOKUP, fields: { 1: NAME, 2: HASHED_RWSET } } },
}
const CHAINCODE_ACTION: Shape = { fields: { 1: { fields: { 2: NS_RWSET } }, 2: FLAT, 3: FLAT, 4: FLAT } }
const ENDORSEMENT: Shape = { is: 'endorsement', fields: { 1: FLAT, 2: SIGNATURE_BYTES } }
const ENDORSER_TAG = 0x0a
const SIGNATURE_TAG = 0x12
const ENDORSED_ACTION: Shape = { fields: { 1: { is: 'signed', fields: { 2: CHAINCODE_ACTION } }, 2: ENDORSEMENT } }
/** Validation only hashes the proposal, but tools that show a transaction decode its arguments. */
const PROPOSAL_PAYLOAD: Shape = { fields: { 1: { fields: { 1: { fields: { 2: FLAT, 3: { fields: { 2: FLAT } } } } } }, 2: FLAT } }
const TRANSACTION: Shape = {
  fields: { 1: { price: READ, fields: { 1: FLAT, 2: { fields: { 1: PROPOSAL_PAYLOAD, 2: ENDORSED_ACTION } } } } },
}

const CONFIG_GROUP = { fields: {} as Record<number, Shape> }
const mapEntry = (value: Shape): Shape => ({ price: CONFIG_ELEMENT, fields: { 1: NAME, 2: value } })
CONFIG_GROUP.fields = { 2: mapEntry(CONFIG_GROUP), 3: mapEntry(FLAT), 4: mapEntry({ fields: { 2: FLAT } }) }
const CONFIG_UPDATE_ENVELOPE: Shape = {
  fields: {
    1: { is: 'signed', fields: { 2: CONFIG_GROUP, 3: CONFIG_GROUP, 5: mapEntry({}) } },
    2: { is: 'signature', fields: { 1: { fields: { 1: FLAT } }, 2: SIGNATURE_BYTES } },
  },
}

const HEADER: Shape = { fields: { 1: { fields: { 3: FLAT, 7: { fields: { 2: FLAT } } } }, 2: { fields: { 1: FLAT } } } }
const TRANSACTION_PAYLOAD: Shape = { fields: { 1: HEADER, 2: TRANSACTION } }
const CONFIG_UPDATE_PAYLOAD: Shape = { fields: { 1: HEADER, 2: CONFIG_UPDATE_ENVELOPE } }

/**
 * Counts the fields of a message without decoding or throwing. It counts every occurrence, also those that a decoder would replace or
 * skip, and it resumes after a malformed inner message, so no encoding can hide work from it.
 */
class Tally {
  private readonly bytes: Uint8Array
  private pos = 0
  private fields = 0
  private contents = 0
  private prices = 0
  private keys = 0
  private keyBytes = 0
  private longestName = 0
  private signedBytes = 0
  private signatures = 0
  private longSignatureBytes = 0
  private readonly endorsers: Uint8Array[] = []
  private longestKey = 0
  private unhashedKeys = 0
  private metadataBytes = 0
  private largestMetadata = 0
  /** The current namespace, if it is large. Its name may follow its writes. */
  private large: { isDefining: boolean; largestWrite: number } | undefined
  private ranges = 0
  private rangedChaincodes = 0
  /** Where the latest range query of the current chaincode is. The end is 0 before the first. */
  private rangeStart = 0
  private rangeEnd = 0
  /** The range queries that have a summary, by position. */
  private summarized: Map<number, Uint8Array> | undefined

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** Returns the cost of an envelope with these bytes as its payload, and a signature of this size. */
  cost(payload: Shape, signatureBytes: number | undefined): Cost {
    this.scan(this.bytes.length, payload.fields!, 0)
    const bytes = Math.ceil(this.bytes.length * BYTE + this.signedBytes * this.signatures * SIGNED_BYTE)
    const elements = Math.ceil(this.fields * FIELD + this.contents * CONTENT)
    const keys = Math.ceil(this.prices + (this.keyBytes + this.longestName * this.keys) * KEY_BYTE)
    // The creator signs too.
    const longBytes = this.longSignatureBytes + extraSignatureBytes(signatureBytes)
    const signatures = (1 + this.signatures) * SIGNATURE + Math.ceil(longBytes * LONG_SIGNATURE_BYTE)
    const certificates = (1 + this.signatures) * CERTIFICATE
    const ranges =
      this.ranges * RANGE +
      this.unhashedKeys * UNHASHED_KEY +
      (this.summarized === undefined ? 0 : summariesCost([...this.summarized.values()], this.contents)) +
      Math.max(0, this.rangedChaincodes - FREE_RANGED_CHAINCODES) * RANGED_CHAINCODE +
      Math.max(0, this.longestKey - FREE_KEY_BYTES) * LONG_KEY_BYTE
    const metadata = Math.max(0, this.largestMetadata - FREE_METADATA_BYTES) * LARGE_METADATA_BYTE
    const total = bytes + elements + keys + signatures + certificates + ranges + metadata
    return { bytes, elements, keys, signatures, certificates, ranges, metadata, total, endorsers: this.endorsers }
  }

  private scan(end: number, shapes: Record<number, Shape>, depth: number): void {
    while (this.pos < end) {
      this.fields++
      const tag = this.varint(end)
      const wire = tag % 8
      // The start and the end of a group have no content.
      if (wire === 0) this.varint(end)
      else if (wire === 1) this.pos += 8
      else if (wire === 5) this.pos += 4
      else if (wire === 2) {
        const length = this.varint(end)
        const next = this.pos + length
        if (next > end) return
        this.contents++
        const shape = tag < 0x80 ? shapes[tag >>> 3] : undefined
        if (shape !== undefined) this.count(shape, length)
        // A map entry is a level here, but not for a decoder.
        if (shape?.fields !== undefined && depth < 3 * MAX_MESSAGE_DEPTH) this.scan(next, shape.fields, depth + 1)
        this.pos = next
      }
    }
  }

  private count({ price, is }: Shape, length: number): void {
    if (price !== undefined) {
      this.prices += price
      this.keys++
    }
    if (is === undefined) return
    this.countState(is, length)
    this.countDefinition(is, length)
    if (is === 'key') this.keyBytes += length
    else if (is === 'name' || is === 'chaincode') this.longestName = Math.max(this.longestName, length)
    else if (is === 'signed') this.signedBytes += length
    else if (is === 'signature bytes') this.longSignatureBytes += extraSignatureBytes(length)
    else if (is === 'signature' || is === 'endorsement') this.signatures++
    if (is === 'endorsement' && this.endorsers.length < MAX_ENDORSERS_IN_BLOCK) this.noteEndorser(this.pos + length)
  }

  private countState(is: Shape['is'], length: number): void {
    if (length > MAX_HASHED_KEY_BYTES && (is === 'key' || is === 'name' || is === 'chaincode')) this.unhashedKeys++
    if (is === 'key') this.longestKey = Math.max(this.longestKey, length)
    else if (is === 'metadata') this.metadataBytes = length - FURTHER_ENTRY_BYTES
    else if (is === 'entry') {
      this.metadataBytes += FURTHER_ENTRY_BYTES
      this.largestMetadata = Math.max(this.largestMetadata, this.metadataBytes)
    } else if (is === 'rwset') this.rangeEnd = 0
    else if (is === 'range') {
      this.ranges++
      if (this.rangeEnd === 0) this.rangedChaincodes++
      this.rangeStart = this.pos
      this.rangeEnd = this.pos + length
    } else if (is === 'summary' && this.summarized?.has(this.rangeStart) !== true) {
      this.summarized ??= new Map()
      if (this.summarized.size <= MAX_SUMMARIES)
        this.summarized.set(this.rangeStart, this.bytes.subarray(this.rangeStart, this.rangeEnd))
    }
  }

  private countDefinition(is: Shape['is'], length: number): void {
    if (is === 'namespace') this.large = length > FREE_METADATA_BYTES ? { isDefining: false, largestWrite: 0 } : undefined
    const { large, pos } = this
    if (large === undefined) return
    if (is === 'write') large.largestWrite = Math.max(large.largestWrite, length)
    else if (is === 'chaincode')
      large.isDefining ||= DEFINING_NAMESPACES.some(
        (name) => name.length === length && name.every((byte, i) => byte === this.bytes[pos + i]),
      )
    if (large.isDefining) this.largestMetadata = Math.max(this.largestMetadata, Math.ceil(large.largestWrite * DEFINITION_BYTE))
  }

  /** Notes the endorser only if a signature follows it and nothing else does. In any other form, a decoder might see another endorser. */
  private noteEndorser(end: number): void {
    const start = this.pos
    if (this.varint(end) === ENDORSER_TAG) {
      const length = this.varint(end)
      const endorser = this.bytes.subarray(this.pos, this.pos + length)
      this.pos += length
      const isLast = this.varint(end) === SIGNATURE_TAG && this.varint(end) + this.pos === end
      if (isLast && length <= MAX_REMEMBERED_ENDORSER_BYTES) this.endorsers.push(endorser)
    }
    this.pos = start
  }

  /** Decoders reject a varint of more than ten bytes, so nothing depends on how the rest of such a message is counted. */
  private varint(end: number): number {
    let value = 0
    for (let scale = 1; this.pos < end && scale < 2 ** 70; scale *= 0x80) {
      const byte = this.bytes[this.pos++]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) break
    }
    return value
  }
}

/**
 * Computes the cost of an endorser transaction from the serialized common.Payload that its creator signs. It never throws.
 *
 * @param signatureBytes the most that the creator's signature will have
 */
export function payloadCost(payload: Uint8Array, signatureBytes?: number): Cost {
  return new Tally(payload).cost(TRANSACTION_PAYLOAD, signatureBytes)
}

/** Computes the cost of an envelope in one pass over its bytes. It never throws. `EnvelopeView.cost` caches the result. */
export function envelopeCost(envelope: {
  readonly bytes: Uint8Array
  readonly payload: Uint8Array
  readonly signature: Uint8Array
  readonly type: number
}): Cost {
  const isUpdate = decoded(() => envelope.type) === HeaderType.CONFIG_UPDATE
  return new Tally(decoded(() => envelope.payload) ?? envelope.bytes).cost(
    isUpdate ? CONFIG_UPDATE_PAYLOAD : TRANSACTION_PAYLOAD,
    decoded(() => envelope.signature.length),
  )
}

/**
 * Adds up the cost of the transactions in a block. It differs from the sum of their totals only in `certificates`:
 * - An endorser's certificate counts once, because a peer remembers its verdict.
 * - A creator's certificate does not count. The orderer has checked it too, within its owner's share, and the batch size bounds their number.
 */
export class BlockCost {
  total = 0
  private readonly endorsers = new BytesCache<true>(2 * MAX_ENDORSERS_IN_BLOCK)

  /** Adds a transaction, and returns the new total. */
  add({ total, endorsers }: Cost): number {
    this.total += total - CERTIFICATE
    for (const endorser of endorsers) {
      if (this.endorsers.get(endorser)) this.total -= CERTIFICATE
      else this.endorsers.set(endorser, true)
    }
    return this.total
  }
}

/** The most that a transaction may cost on a channel with the default batch size and up to 80 organizations. */
export const MAX_TRANSACTION_COST = 1_000_000
/** No smaller result of a simulation comes near the maximum without range queries, so endorsers and gateways need not measure ordinary transactions. */
export const MIN_COSTLY_BYTES = 16 * 1024
/** A larger channel has this maximum for each organization, so that all of them can sign one transaction, also with the longest signatures. */
const MAX_COST_PER_ORGANIZATION = 12_500
/** Fabric's default AbsoluteMaxBytes. A channel that allows larger transactions may spend proportionally more, but only on `bytes`. */
const DEFAULT_ABSOLUTE_MAX_BYTES = 10 * 1024 * 1024

/** The parts of a channel's configuration on which the maximum cost depends. */
export interface CostContext {
  readonly membership: { readonly mspIds: readonly string[] }
  readonly maxSignatureBytes?: number
  readonly ordering?: { readonly batchSize: { readonly absoluteMaxBytes: number } }
}

/** The reason why a transaction is refused for its cost, as the message and the data of an error. */
export interface CostExcess {
  readonly message: string
  readonly data: { readonly cost: number; readonly maximum: number; readonly largestPart: Part }
}

type Part = Exclude<keyof Cost, 'total' | 'endorsers'>

const REMEDIES: Record<Part, string> = {
  bytes: 'send less data, or collect fewer endorsements',
  elements: 'use fewer arguments and fields',
  keys: 'split it into transactions that read and write fewer or shorter keys',
  signatures: 'collect fewer signatures',
  certificates: 'collect fewer signatures',
  ranges: 'query fewer or shorter ranges, which do not overlap, and use few keys above 8,000 bytes and none above 64 KiB',
  metadata:
    'give each key a smaller endorsement policy and fewer metadata entries, define fewer collections, or let a called contract emit less',
}

/** Returns why orderers refuse a transaction of this cost, or undefined if they accept it. */
export function costExcess(cost: Cost, { membership, ordering }: CostContext): CostExcess | undefined {
  if (cost.total <= MAX_TRANSACTION_COST) return undefined
  const extraSize = Math.max(0, (ordering?.batchSize.absoluteMaxBytes ?? 0) / DEFAULT_ABSOLUTE_MAX_BYTES - 1)
  const base = Math.max(MAX_TRANSACTION_COST, membership.mspIds.length * MAX_COST_PER_ORGANIZATION)
  // The price of metadata stands for later work. It has room of its own, so that all who must sign can also replace a large policy.
  const maximum =
    base + Math.min(cost.bytes, Math.floor(extraSize * MAX_TRANSACTION_COST)) + (cost.metadata <= base ? cost.metadata : 0)
  if (cost.total <= maximum) return undefined
  const largestPart = (Object.keys(REMEDIES) as Part[]).reduce((a, b) => (cost[b] > cost[a] ? b : a))
  return {
    message: `the transaction costs ${cost.total}, of which ${cost[largestPart]} is for its ${largestPart}, and the maximum is ${maximum}; ${REMEDIES[largestPart]}`,
    data: { cost: cost.total, maximum, largestPart },
  }
}
