import { join } from 'node:path'
import { DataFolder, LEDGERS_FOLDER } from '@heddle/api/internal/files/data-folder'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { Block } from '@heddle/api/ledger'
import { ConfigEnvelope } from '@heddle/api/model'
import { createFileAtomic, writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { mspIdsIn } from '../channel-config/msp-ids.ts'
import { openLedgerFolder } from '../ledger-tools/offline/ledger-folder.ts'
import { readBytes } from './optional-file.ts'

/**
 * Returns a channel's stored genesis block, or creates and stores one. A missing file is recovered from a node's ledger
 * or from `public/` if possible, because a new block would start a different chain that the existing nodes could not
 * continue.
 */
export async function loadGenesis(folder: string, channel: string, create: () => Promise<Block>): Promise<Block> {
  const path = new DataFolder(folder).genesis(channel)
  const known = await readGenesis(path)
  if (known !== undefined) return known
  const block = (await recoverGenesis(folder, channel)) ?? (await create())
  await writeFileAtomic(path, block.encode())
  return block
}

/** Returns the genesis block that a data folder has of a channel, in a file or in a node's ledger. */
export async function findGenesis(folder: string, channel: string): Promise<Block | undefined> {
  return (await readGenesis(new DataFolder(folder).genesis(channel))) ?? recoverGenesis(folder, channel)
}

/**
 * Records that the organization of a data folder has joined a channel. A stored genesis block is never replaced.
 *
 * @param joinBlock the config block that admitted the organization, if it is not a founder
 * @returns the stored genesis block, which is another one if a concurrent call came first
 */
export async function storeJoined(folder: string, channel: string, genesis: Block, joinBlock: Block | undefined): Promise<Block> {
  const path = new DataFolder(folder).publicGenesis(channel)
  // Written first, because the genesis block marks the channel as joined.
  if (joinBlock !== undefined) await writeFileAtomic(new DataFolder(folder).joinBlock(channel), joinBlock.encode())
  return (await createFileAtomic(path, genesis.encode())) ? genesis : (await readGenesis(path))!
}

/** Returns the config block with which the organization of a data folder joined a channel after its founding, if it did. */
export function readJoinBlock(folder: string, channel: string): Promise<Block | undefined> {
  return readBlock(new DataFolder(folder).joinBlock(channel))
}

/**
 * Returns undefined if the file does not exist.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT, DiskError
 */
export async function readGenesis(path: string): Promise<Block | undefined> {
  const block = await readBlock(path)
  if (block === undefined || block.number === 0) return block
  throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is not a genesis block`, { path })
}

async function readBlock(path: string): Promise<Block | undefined> {
  const bytes = await readBytes(path)
  if (bytes === undefined) return undefined
  try {
    const block = Block.decode(new Uint8Array(bytes))
    if (block.hasDataHash()) return block
  } catch (cause) {
    throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is not a block`, { path }, { cause })
  }
  throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is a damaged block`, { path })
}

/** Returns the MSP IDs in the genesis blocks of all channels in a data folder. */
export async function foundingMspIds(folder: string): Promise<ReadonlySet<string>> {
  const channels = new Set<string>()
  const data = new DataFolder(folder)
  for (const subfolder of [data.channels, data.publicChannels])
    for (const name of await namesIn(subfolder)) if (name.endsWith('.block')) channels.add(name.slice(0, -6))
  for (const node of await namesIn(data.nodes))
    for (const name of await namesIn(join(data.node(node), LEDGERS_FOLDER))) channels.add(name)
  const founders = new Set<string>()
  for (const channel of channels) {
    const genesis = await findGenesis(folder, channel)
    const config = genesis && ConfigEnvelope.decode(genesis.envelope(0).data).config
    for (const mspId of config === undefined ? [] : mspIdsIn(config)) founders.add(mspId)
  }
  return founders
}

async function recoverGenesis(folder: string, channel: string): Promise<Block | undefined> {
  const data = new DataFolder(folder)
  for (const node of await namesIn(data.nodes)) {
    try {
      for await (const { number, bytes } of await openLedgerFolder(join(data.ledger(node, channel), 'blocks'))) {
        if (number === 0 && bytes !== undefined) return Block.decode(bytes)
        break
      }
    } catch {
      // The node's ledger is missing or damaged. The node reports damage when it starts.
    }
  }
  return readGenesis(data.publicGenesis(channel))
}

async function namesIn(folder: string): Promise<readonly string[]> {
  return listFolder(folder).catch(() => [])
}
