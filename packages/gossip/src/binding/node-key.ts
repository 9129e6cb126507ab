import type { Environment } from '@heddle/api/utilities'
import { GossipError } from '../errors.ts'
import { GOSSIP_FOLDER } from '../folder.ts'

const PATH = `${GOSSIP_FOLDER}/node-key`
const FORMAT = Buffer.from('heddle-gossip-key 1\n')
const SEED_BYTES = 32

/**
 * Returns the seed of the node's libp2p key. It is generated once and stored with the node's data, so that the peer ID
 * is stable.
 *
 * The seed is as sensitive as the MSP key: an attacker who has it can replay a binding from the last hour and
 * impersonate the node.
 */
export async function nodeKeySeed({ disk, random }: Pick<Environment, 'disk' | 'random'>): Promise<Uint8Array> {
  if (await disk.exists(PATH)) {
    const file = await disk.open(PATH, { secret: true })
    const content = await file.read(0, file.size).finally(() => file.close())
    const seed = parseSeed(Buffer.from(content), disk.realPath(PATH) ?? PATH)
    if (seed !== undefined) return seed
    // The initial write was torn, so the key was never used.
    await disk.remove(PATH)
  }
  const seed = random.fork('gossip node key').bytes(SEED_BYTES)
  const file = await disk.open(PATH, { create: true, secret: true })
  await file.append([FORMAT, seed])
  await file.datasync()
  await file.close()
  return seed
}

/** Returns undefined if the file is torn. */
function parseSeed(content: Buffer, path: string): Uint8Array | undefined {
  // Some file systems leave zeros in place of an interrupted write.
  if (content.subarray(-SEED_BYTES).every((byte) => byte === 0)) return undefined
  // The legacy format is the bare seed.
  if (content.length === SEED_BYTES && !content.subarray(0, FORMAT.length).equals(FORMAT)) return content
  if (content.length < FORMAT.length + SEED_BYTES) return undefined
  if (content.length === FORMAT.length + SEED_BYTES && content.subarray(0, FORMAT.length).equals(FORMAT))
    return content.subarray(FORMAT.length)
  const message = `${path} has an unknown key format: use the release that wrote it, or remove the file to generate a new key`
  throw new GossipError('GOSSIP_KEY_FORMAT_UNKNOWN', message, { path })
}
