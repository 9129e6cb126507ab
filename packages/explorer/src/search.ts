import { setImmediate } from 'node:timers/promises'
import type { Caller } from '@heddle/rest'
import { type ChaincodeView, type KeyView, listState, privateNamespace } from '@heddle/sdk/inspect'

/** Something on the ledger that a search found. */
export type Match =
  | { readonly kind: 'block'; readonly number: number }
  | { readonly kind: 'transaction'; readonly transactionId: string }
  | ({ readonly kind: 'key' } & KeyView)

/** The public state of a chaincode, or one of its collections. */
type KeySpace = Pick<KeyView, 'chaincode' | 'collection'>

export interface SearchResult {
  readonly matches: readonly Match[]
  /** Where more composite keys may match, with the bookmark from which the state's route continues. */
  readonly unfinished: readonly (KeySpace & { readonly bookmark: string | undefined })[]
}

const MAX_KEYS_PER_LOOKUP = 10
const MAX_KEY_SPACES = 100
/** No further scan starts once this many keys have been examined. */
const MAX_EXAMINED_KEYS = 10_000

/**
 * Looks a text up as a block number, a block hash, a transaction ID, the start of a key, and parts of a composite key, separated by spaces.
 * Keys are searched only where the caller may read them.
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
  let examined = 0
  for (const space of caller.mayReadState() ? keySpaces(await inspector.chaincodes(), caller) : []) {
    const { chaincode, collection } = space
    if (collection !== undefined && !(await caller.mayReadCollection(channel, chaincode, collection))) continue
    const namespace = collection === undefined ? chaincode : privateNamespace(chaincode, collection)
    const list = (by: { prefix?: string; parts?: string }) =>
      listState(ledger.state, namespace, { ...by, limit: MAX_KEYS_PER_LOOKUP })
    const scan = examined < MAX_EXAMINED_KEYS ? await list({ parts: text }) : undefined
    examined += scan?.statistics?.examined ?? 0
    if (scan === undefined || scan.bookmark !== undefined) unfinished.push({ ...space, bookmark: scan?.bookmark })
    // Leading parts need no scan, so they are found in a state of any size.
    const pages = [await list({ prefix: text }), await list({ prefix: `\0${text.split(/\s+/).join('\0')}` }), scan]
    for (const key of new Set(pages.flatMap((page) => page?.entries ?? []).map(({ key }) => key)))
      matches.push({ kind: 'key', ...space, key })
    await setImmediate()
  }
  return { matches, unfinished }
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
