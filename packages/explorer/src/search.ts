import { listState } from '@heddle/core/plugin/service'
import type { Caller } from '@heddle/rest'

/** Something on the ledger that a search found. */
export type Match =
  | { readonly kind: 'block'; readonly number: number }
  | { readonly kind: 'transaction'; readonly transactionId: string }
  | { readonly kind: 'key'; readonly chaincode: string; readonly key: string }

const MAX_KEYS_PER_CHAINCODE = 10
const MAX_CHAINCODES = 50

/**
 * Looks a text up as a block number, a block hash, a transaction ID, the start of a key, and the leading parts of a composite key, separated
 * by spaces. Keys are searched only for a caller that may read the state.
 */
export async function search(caller: Caller, channel: string, text: string): Promise<readonly Match[]> {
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
  if (!caller.mayReadState()) return matches
  for (const { name: chaincode } of (await inspector.chaincodes()).slice(0, MAX_CHAINCODES))
    for (const prefix of [text, `\0${text.split(/\s+/).join('\0')}`]) {
      const { entries } = await listState(ledger.state, chaincode, { prefix, limit: MAX_KEYS_PER_CHAINCODE })
      matches.push(...entries.map(({ key }) => ({ kind: 'key', chaincode, key }) as const))
    }
  return matches
}
