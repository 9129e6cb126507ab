import { setImmediate } from 'node:timers/promises'
import { keyPart } from '@heddle/contract'
import type { Caller } from '@heddle/rest'
import { HeddleError } from '@heddle/sdk'
import { type ChaincodeView, type KeyView, listState, privateNamespace, type StatePage } from '@heddle/sdk/inspect'
import { bigintIn } from './tables.ts'

/** Something on the ledger that a search found. */
export type Match =
  | { readonly kind: 'block'; readonly number: number }
  | { readonly kind: 'transaction'; readonly transactionId: string }
  | ({ readonly kind: 'key' } & KeyView)

/** The public state of a chaincode, or one of its collections. */
type KeySpace = Pick<KeyView, 'chaincode' | 'collection'>

export interface SearchResult {
  readonly matches: readonly Match[]
  /** Where more composite keys may match, with the parts and the bookmark with which the state's route continues. */
  readonly unfinished: readonly (KeySpace & { readonly parts: string; readonly bookmark: string | undefined })[]
}

const MAX_KEYS_PER_LOOKUP = 10
const MAX_KEY_SPACES = 100
/** No further scan starts once this many keys have been examined. */
const MAX_EXAMINED_KEYS = 10_000

/**
 * Looks a text up as a block number, a block hash, a transaction ID, the start of a key, and parts of a composite key, separated by spaces.
 * An integer is also looked up as the part that it has in the key of a table. Keys are searched only where the caller may read them.
 */
export async function search(caller: Caller, channel: string, text: string): Promise<SearchResult> {
  const inspector = caller.inspect(channel, 'qscc/GetBlockByNumber')
  const { ledger } = inspector
  const matches: Match[] = []
  const hash = /^(?:0x)?([0-9a-f]{64})$/i.exec(text)?.[1]?.toLowerCase()
  const block =
    hash !== undefined
      ? await ledger.blockByHash(Buffer.from(hash, 'hex'))
      : /^\d{1,15}$/.test(text)
        ? await ledger.block(Number(text))
        : undefined
  if (block !== undefined) matches.push({ kind: 'block', number: block.number })
  const transactionId = hash ?? text
  if ((await ledger.transaction(transactionId)) !== undefined) matches.push({ kind: 'transaction', transactionId })
  const unfinished: SearchResult['unfinished'][number][] = []
  const spellings = new Set([text, text.replace(/\S+/g, (word) => keyPart(bigintIn(word)) ?? word)])
  let examined = 0
  for (const space of caller.mayReadState() ? keySpaces(await inspector.chaincodes(), caller) : []) {
    const { chaincode, collection } = space
    if (collection !== undefined && !(await caller.mayReadCollection(channel, chaincode, collection))) continue
    const namespace = collection === undefined ? chaincode : privateNamespace(chaincode, collection)
    const list = (by: { prefix?: string; parts?: string }) =>
      listState(ledger.state, namespace, { ...by, limit: MAX_KEYS_PER_LOOKUP }).catch(unlessIncomplete)
    const pages: (StatePage | undefined)[] = [await list({ prefix: text })]
    for (const parts of spellings) {
      const scan = examined < MAX_EXAMINED_KEYS ? await list({ parts }) : undefined
      examined += scan?.statistics?.examined ?? 0
      if (scan === undefined || scan.bookmark !== undefined) unfinished.push({ ...space, parts, bookmark: scan?.bookmark })
      // Leading parts need no scan, so they are found in a state of any size.
      pages.push(await list({ prefix: `\0${parts.split(/\s+/).join('\0')}` }), scan)
    }
    for (const key of new Set(pages.flatMap((page) => page?.entries ?? []).map(({ key }) => key)))
      matches.push({ kind: 'key', ...space, key })
    await setImmediate()
  }
  return { matches, unfinished }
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
  ].slice(0, MAX_KEY_SPACES)
}
