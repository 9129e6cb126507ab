import type { ChaincodeResponse, Invocation, QueryPage } from '@heddle/api/chaincode-runtime'
import { type LedgerCall, show, writtenKey } from './ledger-call.ts'

/** A private value, or one field of it. */
interface Secret {
  readonly text: string
  /** Where it comes from, for the warning. */
  readonly source: string
  readonly isTransient: boolean
}

/** What the invocations of one transaction have seen. Any of them may pass it on to another. */
interface Seen {
  readonly secrets: Secret[]
  /** The public values that were read. */
  harmless: string
  /** The keys of private data, which anyone can guess from their hashes. */
  privateKeys: string
}

/** The invocations of a transaction get the same object as their proposal. */
const seenByProposal = new WeakMap<Uint8Array, Seen>()

/** The search takes the product of these two, for each place. What is beyond them is not examined. */
const MAX_SECRETS = 256
const MAX_PLACE_BYTES = 256 * 1024
/** A longer secret is recognized by its start. */
const MAX_SECRET_BYTES = 256
const MIN_TEXT_CHARS = 6
const MIN_DISTINCT_CHARS = 4
const MIN_DIGITS = 4

const NUMBER = /^-?\d+(\.\d+)?$/
/** One digit that is repeated or followed by zeros, as in 9999 and 5000. */
const ROUND = /^(\d)(\1*|0*)$/
/** A state or a type, such as `accepted`, which public and private records share without one revealing the other. */
const WORD = /^[a-z_ -]{1,16}$/i
/** An MSP ID, or the ID of a client as Fabric's libraries give it, in plain text or in base64. */
const IDENTITY = /^[\w.-]+MSP$|^x509::|^eDUwOTo6/
/** A UUID, or a run of letters and digits that is long enough to be a random ID. */
const RANDOM = /(?=[\w+/-]*\d)[\w+/-]{21}/
/** Dates and UUIDs, whose groups of digits are not numbers. */
const DIGIT_GROUPS = /\d{4}-\d\d-\d\d|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/gi

/**
 * Finds the transient and private values of a transaction in what one invocation adds to its block. It compares bytes, and so misses a value
 * that the chaincode transforms. All texts here have one character for each byte.
 */
export class LeakCheck {
  private readonly invocation: Invocation
  private readonly seen: Seen
  private readonly places = new Map<string, string>()

  constructor(invocation: Invocation) {
    this.invocation = invocation
    const earlier = invocation.isCalled === true ? seenByProposal.get(invocation.signedProposal) : undefined
    this.seen = earlier ?? { secrets: [], harmless: '', privateKeys: '' }
    if (earlier !== undefined) return
    seenByProposal.set(invocation.signedProposal, this.seen)
    for (const [name, value] of invocation.transient) this.addSecret(value, `the transient value ${show(name)}`, false)
  }

  /** Takes note of a call of the ledger that has succeeded. */
  observe(call: LedgerCall, result: unknown): void {
    const { method, args, collection } = call
    const rows = (result as Partial<QueryPage> | undefined)?.results ?? []
    const isRead = method === 'getState' || method === 'getStates'
    const keys = [isRead || method === 'putStateMetadata' ? (args[0] as string | string[]) : (writtenKey(call) ?? [])].flat()
    const read = isRead ? [result as Uint8Array | undefined].flat() : rows.map(({ value }) => value)
    if (collection !== undefined) {
      for (const key of [...keys, ...rows.map(({ key }) => key)]) this.seen.privateKeys = appended(this.seen.privateKeys, key)
      for (const value of method === 'putState' ? [args[1] as Uint8Array] : read)
        if (value !== undefined) this.addSecret(value, `a value of collection ${collection}`, true)
      return
    }
    for (const value of read) this.seen.harmless = appended(this.seen.harmless, value)
    this.publish('a public key', method === 'getStateByRange' ? (args.slice(0, 2) as string[]) : keys)
    if (method === 'putState') this.publish('a public value', [args[1] as Uint8Array])
    // Only the last event counts.
    if (method === 'setEvent') {
      this.places.delete('its event')
      this.publish('its event', args as (string | Uint8Array)[])
    }
  }

  /** Returns a message for each source and place with a match. No message contains a value or a key. */
  findings({ payload, message }: ChaincodeResponse): readonly string[] {
    const { chaincode, args, isCalled } = this.invocation
    if (this.seen.secrets.length === 0) return []
    if (isCalled !== true) {
      this.publish('its arguments', args.slice(1))
      this.publish('its result', [payload, message])
    }
    const isKnown = searchIn(`${this.seen.harmless}\n${publicFacts(this.invocation)}`)
    const isKey = searchIn(this.seen.privateKeys)
    const secrets = this.seen.secrets.filter(({ text }) => !isKnown(text))
    const call = `${show(Buffer.from(args[0] ?? []).toString())} of chaincode ${chaincode}`
    const report = (found: readonly Secret[], where: string) =>
      [...new Set(found.map(({ source }) => source))].map((source) => `${call} has ${source} in ${where}`)
    const isPublished = searchIn([...this.places.values()].join('\n'))
    const guessable = secrets.filter(
      ({ text, isTransient }) => isTransient && isKey(text) && !isPublished(text) && !RANDOM.test(text),
    )
    return [
      ...[...this.places].flatMap(([place, text]) => {
        const has = searchIn(text)
        const found = secrets.filter((secret) => !isKey(secret.text) && has(secret.text))
        return report(found, `${place}, which every member of the channel can read in the block`)
      }),
      ...report(
        isCalled === true ? [] : guessable,
        'a private key, which every member of the channel can guess from its hash; use a random ID, or pass a public one as an argument',
      ),
    ]
  }

  private publish(place: string, values: readonly (string | Uint8Array)[]): void {
    for (const value of values) this.places.set(place, appended(this.places.get(place) ?? '', value))
  }

  /** A JSON value counts field by field, because a chaincode usually passes on only a part of it. */
  private addSecret(bytes: Uint8Array, source: string, isStored: boolean): void {
    if (this.seen.secrets.length >= MAX_SECRETS) return
    const add = (text: string, from: string): void => {
      if (this.seen.secrets.length < MAX_SECRETS && isTelling(text))
        this.seen.secrets.push({ text, source: from, isTransient: !isStored })
    }
    const start = Buffer.from(bytes.subarray(0, MAX_PLACE_BYTES))
    const before = this.seen.secrets.length
    try {
      JSON.parse(start.toString(), (field, value: unknown) => {
        const isField = field !== ''
        const isText = typeof value === 'string' && !(isStored && isField && WORD.test(value))
        if (isText || typeof value === 'number')
          add(
            latin1(String(value), MAX_SECRET_BYTES),
            /^[a-z_]{1,30}$/i.test(field) ? `the field '${field}' of ${source}` : source,
          )
        return value
      })
    } catch {
      add(latin1(start, MAX_SECRET_BYTES), source)
      return
    }
    // Fields that say little on their own may still be copied together.
    if (this.seen.secrets.length === before && /^[[{].{15}/s.test(start.toString())) add(latin1(start, MAX_SECRET_BYTES), source)
  }
}

/** Whether a match would be more than a coincidence. */
function isTelling(text: string): boolean {
  if (!NUMBER.test(text)) return text.length >= MIN_TEXT_CHARS && new Set(text).size >= MIN_DISTINCT_CHARS && !IDENTITY.test(text)
  const digits = text.replace(/\D/g, '').replace(/^0+/, '')
  return digits.length >= MIN_DIGITS && !ROUND.test(digits)
}

/** Returns a test for whether a text contains a secret. A number must be there as a whole, and other secrets may be encoded. */
function searchIn(text: string): (secret: string) => boolean {
  const unpadded = (number: string) => number.replace(/^-?0*/, '')
  const numbers = new Set(
    text
      .replace(DIGIT_GROUPS, ' ')
      .match(/(?<![a-z\d.])\d+(\.\d+)?(?![a-z\d])/gi)
      ?.map(unpadded),
  )
  return (secret) => {
    if (NUMBER.test(secret)) return numbers.has(unpadded(secret))
    const bytes = Buffer.from(secret, 'latin1')
    // The last group of base64 depends on the bytes that follow.
    const base64 = bytes.subarray(0, bytes.length - (bytes.length % 3)).toString('base64')
    return [secret, JSON.stringify(secret).slice(1, -1), bytes.toString('hex'), base64].some((form) => text.includes(form))
  }
}

/** Returns what the block says about any transaction. Private records often repeat its ID, time or creator. */
function publicFacts({ channelId, chaincode, txId, creator, timestamp: { seconds, nanos } }: Invocation): string {
  const identity = latin1(creator, MAX_PLACE_BYTES)
  const certificate = Buffer.from(identity.split('-----')[2] ?? '', 'base64').toString('latin1')
  const milliseconds = seconds * 1000 + Math.floor(nanos / 1e6)
  const time = new Date(milliseconds).toJSON() ?? ''
  return [channelId, chaincode, txId, identity, certificate, seconds, milliseconds, time, time.replace(/\.\d+/, '')].join('\n')
}

function appended(text: string, value: string | Uint8Array | undefined): string {
  return value === undefined || text.length >= MAX_PLACE_BYTES ? text : `${text}\n${latin1(value, MAX_PLACE_BYTES - text.length)}`
}

function latin1(value: string | Uint8Array, maxBytes: number): string {
  return Buffer.from(typeof value === 'string' ? value : value.subarray(0, maxBytes)).toString('latin1', 0, maxBytes)
}
