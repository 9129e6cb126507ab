// Reads the ledgers of stopped nodes from their disks, and says what is wrong with them.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType, Metadata } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import { seededRandom } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { BlockFileStore, fileDisk } from '@heddle/sdk/testing'

/** What a client was told about a transaction. */
export interface Receipt {
  readonly txId: string
  readonly blockNumber?: number
}

export interface Expectation {
  readonly channel: string
  /** The data folders by node. */
  readonly orderers: ReadonlyMap<string, string>
  readonly peers: ReadonlyMap<string, string>
  /** The number of blocks that every node must have. Some may have more, with copies that were in flight at the end. */
  readonly height: number
  readonly receipts: readonly Receipt[]
  /** From this block on, each transaction was resent until it was acknowledged, so there must be no others. */
  readonly onlyReceiptsFrom?: number | undefined
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

const transactionsOf = (chain: readonly Block[]) =>
  chain.flatMap((block) =>
    block.data.map((_, i) => {
      const { txId, type } = block.envelope(i)
      const isValid = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[i] === TxValidationCode.VALID
      return { txId, isConfig: type === HeaderType.CONFIG, blockNumber: block.number, isValid }
    }),
  )

/** Describes the first of some offenders, if there are any. */
const some = (offenders: readonly (string | number)[], what: string): string[] =>
  offenders.length === 0 ? [] : [`${what}: ${offenders.length}, including ${offenders[0]}`]

export async function chainOnDisk(folder: string, channel: string): Promise<Block[]> {
  const blocks = `ledgers/${channel}/blocks`
  // Remove the index, so that the result comes from the block files alone.
  await rm(join(folder, `${blocks}-index`), { recursive: true, force: true })
  const random = seededRandom('judge')
  const store = await BlockFileStore.open({ disk: fileDisk(folder), folder: blocks, random, logger: silentLogger })
  const chain: Block[] = []
  for await (const block of store.read(0)) chain.push(block)
  await store.close()
  return chain
}

/** Returns the acknowledged transactions that a chain lacks, or does not have in the block that their receipt names. */
export function lost(chain: readonly Block[], receipts: readonly Receipt[]): string[] {
  const copies = Map.groupBy(transactionsOf(chain), ({ txId }) => txId)
  return receipts.flatMap(({ txId, blockNumber }) =>
    copies.get(txId)?.some((copy) => blockNumber === undefined || copy.blockNumber === blockNumber) ? [] : txId,
  )
}

/** Returns the violations of "nothing acknowledged is lost, and all ledgers agree". */
export async function checkLedgers(expected: Expectation): Promise<string[]> {
  const { channel, orderers, peers, height, receipts } = expected
  const violations: string[] = []
  const states = new Set<string>()
  let reference: Block[] | undefined
  for (const [name, folder] of [...orderers, ...peers]) {
    const report = peers.has(name) ? await verifyFolder(join(folder, 'ledgers', channel)) : undefined
    const chain = await chainOnDisk(folder, channel)
    reference ??= chain
    const found = [...checkChain(chain, reference, expected)]
    if (report !== undefined) {
      const { verified, stateEqual, blocks, contentHash } = report
      if (!verified || !stateEqual || blocks !== chain.length) found.push(`does not verify: ${JSON.stringify(report)}`)
      const commitHash = hex(chain[height - 1]?.metadataAt(BlockMetadataIndex.COMMIT_HASH) ?? new Uint8Array())
      if (commitHash === '') found.push('has no commit hash')
      states.add(`commit hash ${commitHash} and content hash ${contentHash}`)
      found.push(...checkValidation(chain.slice(0, height), receipts))
    }
    violations.push(...found.map((violation) => `${name} ${violation}`))
  }
  return states.size === 1 ? violations : [...violations, `the peers differ: ${[...states].join('; ')}`]
}

/** The parts of a block on which nodes must agree. Each orderer has its own signatures, so only what they sign is compared. */
const AGREED: Record<string, (block: Block) => unknown> = {
  header: (block) => block.headerBytes(),
  data: (block) => block.data,
  OrdererBlockMetadata: (block) => Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES)).value,
}

function* checkChain(chain: readonly Block[], reference: readonly Block[], expected: Expectation): Iterable<string> {
  const { height, receipts, onlyReceiptsFrom = Infinity } = expected
  const numbers = (isWrong: (block: Block, i: number) => boolean) => chain.filter(isWrong).map(({ number }) => number)
  if (chain.length < height) yield `has ${chain.length} blocks of ${height}`
  yield* some(lost(chain.slice(0, height), receipts), 'lacks acknowledged transactions')
  const unlinked = numbers(({ header }, i) => i > 0 && hex(header.previousHash) !== hex(chain[i - 1]!.hash()))
  yield* some(unlinked, 'has blocks that do not link to the previous one')
  for (const [part, read] of Object.entries(AGREED)) {
    const different = numbers((block, i) => i < reference.length && !isDeepStrictEqual(read(block), read(reference[i]!)))
    yield* some(different, `has blocks that differ from the first orderer's in their ${part}`)
  }
  const known = new Set(receipts.map(({ txId }) => txId))
  const unknown = transactionsOf(chain.slice(onlyReceiptsFrom)).flatMap(({ txId, isConfig }) =>
    isConfig || known.has(txId) ? [] : txId,
  )
  yield* some(unknown, 'has transactions that were never acknowledged')
}

function* checkValidation(chain: readonly Block[], receipts: readonly Receipt[]): Iterable<string> {
  const valid = Map.groupBy(
    transactionsOf(chain).filter(({ isValid }) => isValid),
    ({ txId }) => txId,
  )
  const invalid = receipts.flatMap(({ txId }) => (valid.has(txId) ? [] : txId))
  yield* some(invalid, 'has acknowledged transactions that are not VALID')
  const twice = [...valid].flatMap(([txId, copies]) => (copies.length > 1 ? txId : []))
  yield* some(twice, 'has transactions that are VALID twice')
}
