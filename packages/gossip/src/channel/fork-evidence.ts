import { Block } from '@heddle/api/ledger'
import { type Disk, readFile } from '@heddle/api/utilities'
import { GOSSIP_FOLDER } from '../folder.ts'

/** Two conflicting blocks, both signed by the orderers. */
export interface Fork {
  readonly held: Block
  readonly other: Block
}

/** Returns the folder that holds a channel's fork evidence. */
const folderOf = (channel: string): string => `${GOSSIP_FOLDER}/forks/${encodeURIComponent(channel)}`

/** Stores both blocks durably, so that the channel halts again for the same reason after a restart. */
export async function storeFork(disk: Disk, channel: string, { held, other }: Fork): Promise<void> {
  const folder = folderOf(channel)
  await disk.makeFolder(folder)
  for (const [name, block] of [
    ['held', held],
    ['other', other],
  ] as const) {
    const path = `${folder}/${String(block.number).padStart(12, '0')}-${name}.block`
    if (await disk.exists(path)) continue
    const file = await disk.open(path, { create: true })
    await file.append([block.encode()])
    await file.datasync()
    await file.close()
  }
  await disk.syncFolder(folder)
}

/** Returns the evidence that an earlier run stored, if any. */
export async function loadFork(disk: Disk, channel: string): Promise<Fork | undefined> {
  const folder = folderOf(channel)
  const names = await disk.list(folder)
  const read = async (suffix: string): Promise<Block | undefined> => {
    const name = names.find((each) => each.endsWith(suffix))
    return name === undefined ? undefined : Block.decode(await readFile(disk, `${folder}/${name}`))
  }
  const [held, other] = [await read('-held.block'), await read('-other.block')]
  return held === undefined || other === undefined ? undefined : { held, other }
}
