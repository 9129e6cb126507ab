import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, Metadata } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import { type Peer, seededRandom } from '@heddle/sdk'
import { BlockFileStore, fileDisk } from '@heddle/sdk/testing'
import { CHANNEL, nodeFolder, ORDERERS } from './network.ts'

const VALID = 0
const MAX_COMPLAINTS = 5

/** What is wrong with the orderers' chains. Each list must be empty. */
export interface OrdererViolations {
  /** Acknowledged transactions that an orderer lacks. */
  readonly missing: readonly string[]
  /** Blocks whose header, data or OrdererBlockMetadata differ between orderers. */
  readonly different: readonly string[]
}

/** What is wrong with the peers' chains. Each list must be empty. */
export interface PeerViolations {
  /** Acknowledged transactions that are not VALID on a peer. */
  readonly notValid: readonly string[]
  readonly validTwice: readonly string[]
  /** Blocks that a peer lacks, or that differ from the orderers' blocks. */
  readonly forked: readonly string[]
  /** The commit hashes, unless all peers have the same one. */
  readonly unequalHashes: readonly string[]
}

/** Reads the chain of a stopped orderer from its disk. */
export async function chainOnDisk(folder: string, name: string): Promise<Block[]> {
  const blocks = `ledgers/${CHANNEL}/blocks`
  const node = nodeFolder(folder, name)
  // Remove the index, so that the result comes from the block files alone.
  await rm(join(node, `${blocks}-index`), { recursive: true, force: true })
  const random = seededRandom('judge')
  const store = await BlockFileStore.open({ disk: fileDisk(node), folder: blocks, random, logger: silentLogger })
  const chain: Block[] = []
  for await (const block of store.read(0)) chain.push(block)
  await store.close()
  return chain
}

export async function chainsOnDisk(folder: string): Promise<Map<string, Block[]>> {
  return new Map(await Promise.all(ORDERERS.map(async (name) => [name, await chainOnDisk(folder, name)] as const)))
}

const idsOf = (chain: readonly Block[]): string[] => chain.flatMap((block) => block.data.map((_, i) => block.envelope(i).txId))

/** Returns the acknowledged transactions that are missing from a chain. */
export function lost(chain: readonly Block[], acknowledged: ReadonlySet<string>): string[] {
  const there = new Set(idsOf(chain))
  return [...acknowledged].filter((txId) => !there.has(txId))
}

/** @param height The number of blocks that every orderer must have. Some may have more, which were in flight at the end. */
export function checkOrderers(
  chains: ReadonlyMap<string, readonly Block[]>,
  height: number,
  acknowledged: ReadonlySet<string>,
): OrdererViolations {
  const missing: string[] = []
  const different: string[] = []
  const [first, reference] = [...chains][0]!
  for (const [name, chain] of chains) {
    const gone = lost(chain.slice(0, height), acknowledged)
    if (gone.length > 0) missing.push(`${name} lacks ${gone.length} of ${acknowledged.size}, including ${gone[0]}`)
    if (chain.length < height) different.push(`${name} has ${chain.length} blocks of ${height}`)
    for (const [i, block] of chain.entries()) {
      const other = reference[i]
      if (other === undefined || different.length >= MAX_COMPLAINTS) break
      const what = difference(block, other)
      if (what !== undefined) different.push(`block ${i}: ${name} and ${first} differ in ${what}`)
    }
  }
  return { missing, different }
}

function difference(a: Block, b: Block): string | undefined {
  if (Buffer.compare(a.headerBytes(), b.headerBytes()) !== 0) return 'header'
  if (a.data.length !== b.data.length || a.data.some((each, i) => Buffer.compare(each, b.data[i]!) !== 0)) return 'data'
  // Compare only the value, because each orderer has its own signatures.
  const metadata = (block: Block): Uint8Array => Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES)).value
  return Buffer.compare(metadata(a), metadata(b)) === 0 ? undefined : 'OrdererBlockMetadata'
}

export async function checkPeers(
  peers: readonly Peer[],
  orderer: readonly Block[],
  height: number,
  acknowledged: ReadonlySet<string>,
): Promise<PeerViolations> {
  const absent: string[] = []
  const twice: string[] = []
  const hashes: string[] = []
  const forked: string[] = []
  for (const peer of peers) {
    const chain: Block[] = []
    for await (const block of peer.blocks(CHANNEL)) if (block.number < height) chain.push(block)
    const valid = new Map<string, number>()
    for (const block of chain) {
      const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
      for (let i = 0; i < block.data.length; i++) {
        const { txId } = block.envelope(i)
        valid.set(txId, (valid.get(txId) ?? 0) + (flags[i] === VALID ? 1 : 0))
      }
      const same = orderer[block.number]
      if (same === undefined || Buffer.compare(same.hash(), block.hash()) !== 0)
        forked.push(`block ${block.number} of ${peer.name} differs from the orderers' block`)
    }
    const none = [...acknowledged].filter((txId) => valid.get(txId) !== 1)
    if (none.length > 0) absent.push(`${peer.name}: ${none.length} are not VALID, including ${none[0]}`)
    for (const [txId, count] of valid) if (count > 1) twice.push(`${peer.name}: ${txId} is VALID ${count} times`)
    if (chain.length < height) forked.push(`${peer.name} has ${chain.length} blocks of ${height}`)
    hashes.push(Buffer.from(chain.at(-1)?.metadataAt(BlockMetadataIndex.COMMIT_HASH) ?? []).toString('hex'))
  }
  return {
    notValid: absent.slice(0, MAX_COMPLAINTS),
    validTwice: twice.slice(0, MAX_COMPLAINTS),
    forked: forked.slice(0, MAX_COMPLAINTS),
    unequalHashes: new Set(hashes).size === 1 && hashes[0] !== '' ? [] : hashes,
  }
}
