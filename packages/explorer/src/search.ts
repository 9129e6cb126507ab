import { setImmediate } from 'node:timers/promises'
import { keyPart } from '@heddle/contract'
import type { Caller } from '@heddle/rest'
import { HeddleError } from '@heddle/sdk'
import {
  type ChaincodeView,
  type InspectedLedger,
  type KeyView,
  type LedgerInspector,
  listState,
  privateNamespace,
  type StatePage,
} from '@heddle/sdk/inspect'
import { bigintIn } from './tables.ts'

/** Something on the ledger that a search found. */
export type Match =
  | { readonly kind: 'block'; readonly number: number }
  | { readonly kind: 'transaction'; readonly transactionId: string }
  | ({ readonly kind: 'key'; readonly isDeleted?: true } & KeyView)

/** The public state of a chaincode, or one of its collections. */
type KeySpace = Pick<KeyView, 'chaincode' | 'collection'>

/** Where more keys may match, with the parameters with which the state's route continues. */
type Unfinished = KeySpace & { readonly parts?: string; readonly prefix?: string; readonly bookmark: string | undefined }

export interface SearchResult {
  readonly matches: Match[]
  readonly unfinished: Unfinished[]
  /** The blocks below this number have not been searched for deleted keys and for the start of an ID. */
  readonly before?: number | undefined
  /** Sentences about what was left out, and cannot be continued. */
  readonly gaps: string[]
}

const MAX_KEYS_PER_LOOKUP = 10
const MAX_KEY_SPACES = 100
/** No further scan starts once this many keys have been examined. */
const MAX_EXAMINED_KEYS = 10_000
/** A whole ID, or its start as a list shows it. */
const ID = /^(?:0x)?([0-9a-f]{6,64})…?$/i

/**
 * Looks a text up as a block number, a block hash or a transaction ID or the start of one, the start of a key, and parts of a composite key,
 * separated by spaces. An integer is also looked up as the part that it has in the key of a table. Keys are searched only where the caller
 * may read them.
 *
 * @param before continues an earlier search in the blocks below this number
 */
export async function search(caller: Caller, channel: string, text: string, before?: number): Promise<SearchResult> {
  const inspector = caller.inspect(channel, 'qscc/GetBlockByNumber')
  const { ledger } = inspector
  const id = ID.exec(text)?.[1]?.toLowerCase()
  const result: SearchResult = { matches: before === undefined ? await lookUp(ledger, text, id) : [], unfinished: [], gaps: [] }
  if (id?.length === 64 && before === undefined && result.matches.length === 0) {
    // A refused or waiting transaction is in no block.
    const timeline = await caller.peer?.timeline(channel, id, { mspId: caller.identity?.mspId ?? '' })
    if (timeline?.steps.length) result.matches.push({ kind: 'transaction', transactionId: id })
  }
  const spellings = [...new Set([text, text.replace(/\S+/g, (word) => keyPart(bigintIn(word)) ?? word)])]
  const keys = caller.mayReadState() ? { prefix: text, parts: spellings } : undefined
  const isWholeId = id?.length === 64 && result.matches.length > 0
  if (keys === undefined)
    result.gaps.push(`Keys were not searched, because only administrators of ${caller.peer?.mspId} may see them.`)
  else if (before === undefined) await searchState(caller, inspector, text, spellings, result)
  if (/^(?:0x)?[0-9a-f]{1,5}$/i.test(text) && result.matches.length === 0)
    result.gaps.push('The start of a hash or an ID is found only from six digits on.')
  if (isWholeId || (id ?? keys) === undefined) return result

  const found = await inspector.search({ before, idPrefix: id, deleted: keys })
  const isNew = ({ chaincode, key }: KeyView): boolean =>
    !result.matches.some((each) => each.kind === 'key' && each.isDeleted && each.chaincode === chaincode && each.key === key)
  result.matches.push(
    ...found.blocks.map((number) => ({ kind: 'block', number }) as const),
    ...found.transactionIds.map((transactionId) => ({ kind: 'transaction', transactionId }) as const),
    ...found.deleted.filter(isNew).map((key) => ({ kind: 'key', ...key, isDeleted: true }) as const),
  )
  if (found.isCut) result.gaps.push('More deleted keys match than can be listed. Enter more of the key.')
  if (found.next === undefined && ledger.first) result.gaps.push(`This peer lacks the blocks before ${ledger.first}.`)
  return { ...result, before: found.next }
}

/** Finds the block or the transaction that a text names exactly. */
async function lookUp(ledger: InspectedLedger, text: string, id: string | undefined): Promise<Match[]> {
  const hash = id?.length === 64 ? id : undefined
  const block =
    hash !== undefined
      ? await ledger.blockByHash(Buffer.from(hash, 'hex'))
      : /^\d{1,15}$/.test(text)
        ? await ledger.block(Number(text))
        : undefined
  const transactionId = hash ?? text
  return [
    ...(block === undefined ? [] : [{ kind: 'block', number: block.number } as const]),
    ...((await ledger.transaction(transactionId)) === undefined ? [] : [{ kind: 'transaction', transactionId } as const]),
  ]
}

async function searchState(
  caller: Caller,
  inspector: LedgerInspector,
  text: string,
  spellings: readonly string[],
  { matches, unfinished, gaps }: SearchResult,
): Promise<void> {
  const { ledger } = inspector
  const spaces = keySpaces(await inspector.chaincodes(), caller)
  const startOf = (parts: string): string => `\0${parts.split(/\s+/).join('\0')}`
  let [examined, isAnyClosed] = [0, false]
  for (const space of spaces.slice(0, MAX_KEY_SPACES)) {
    const { chaincode, collection } = space
    if (collection !== undefined && !(await caller.mayReadCollection(ledger.config.channel, chaincode, collection))) {
      isAnyClosed = true
      continue
    }
    const namespace = collection === undefined ? chaincode : privateNamespace(chaincode, collection)
    const list = (by: { prefix?: string; parts?: string }) =>
      listState(ledger.state, namespace, { ...by, limit: MAX_KEYS_PER_LOOKUP }).catch(unlessIncomplete)
    const pages: (StatePage | undefined)[] = [await list({ prefix: text })]
    if (pages[0]?.bookmark !== undefined) unfinished.push({ ...space, prefix: text, bookmark: pages[0].bookmark })
    for (const parts of spellings) {
      const scan = examined < MAX_EXAMINED_KEYS ? await list({ parts }) : undefined
      examined += scan?.statistics?.examined ?? 0
      if (scan === undefined || scan.bookmark !== undefined) unfinished.push({ ...space, parts, bookmark: scan?.bookmark })
      // Leading parts need no scan, so they are found in a state of any size.
      pages.push(await list({ prefix: startOf(parts) }), scan)
    }
    for (const key of new Set(pages.flatMap((page) => page?.entries ?? []).map(({ key }) => key)))
      matches.push({ kind: 'key', ...space, key })
    // The history finds a whole key, however long ago it was deleted.
    for (const key of collection === undefined ? [text, ...spellings.map((parts) => `${startOf(parts)}\0`)] : [])
      if (await wasDeleted(ledger, chaincode, key)) matches.push({ kind: 'key', chaincode, key, isDeleted: true })
    await setImmediate()
  }
  if (isAnyClosed) gaps.push('Private collections that you may not read were not searched.')
  if (spaces.length > MAX_KEY_SPACES)
    gaps.push(
      `Only the first ${MAX_KEY_SPACES} chaincodes and collections were searched. World state can search each of the others.`,
    )
}

async function wasDeleted(ledger: InspectedLedger, chaincode: string, key: string): Promise<boolean> {
  for await (const { isDelete } of ledger.history(chaincode, key)) return isDelete
  return false
}

/** A collection of which the peer lacks values is reported as unfinished. It must not keep the search from the rest of the ledger. */
function unlessIncomplete(error: unknown): undefined {
  if (error instanceof HeddleError && error.code === 'PRIVATE_DATA_UNAVAILABLE') return undefined
  throw error
}

function keySpaces(chaincodes: readonly ChaincodeView[], { identity }: Caller): readonly KeySpace[] {
  const implicit = identity === undefined ? [] : [`_implicit_org_${identity.mspId}`]
  return [
    ...chaincodes.map(({ name }) => ({ chaincode: name })),
    ...chaincodes.flatMap(({ name, collections }) =>
      [...implicit, ...collections].map((collection) => ({ chaincode: name, collection })),
    ),
  ]
}
