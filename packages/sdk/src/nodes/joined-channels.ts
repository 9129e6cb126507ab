import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { Block } from '@heddle/api/ledger'
import type { Disk } from '@heddle/api/utilities'

const FOLDER = 'joined'
const GENESIS_SUFFIX = '.block'
// The suffix is short enough for the longest channel name to fit in a file name.
const ONBOARDING_SUFFIX = '.join'
const SNAPSHOT_SUFFIX = '.snap'
const LEFT_SUFFIX = '.left'

/**
 * Persists the channels that a node joined or left at run time, so that they survive a restart. It stores the genesis
 * block of each joined channel and, during onboarding, the later config block that the node joined with.
 */
export class JoinedChannels {
  private readonly disk: Disk

  constructor(disk: Disk) {
    this.disk = disk
  }

  /** @throws NetworkError NETWORK_DATA_CORRUPT */
  async list(): Promise<readonly Block[]> {
    return (await this.blocks(GENESIS_SUFFIX)).map(({ path, block }) => {
      if (block.number === 0) return block
      throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is not a genesis block`, { path })
    })
  }

  /**
   * Resolves when the block is durable.
   *
   * @param channel a validated channel name
   */
  add(channel: string, genesis: Block): Promise<void> {
    return writeAtomic(this.disk, `${FOLDER}/${channel}${GENESIS_SUFFIX}`, genesis.encode())
  }

  /**
   * Returns the join blocks of the channels that are still onboarding.
   *
   * @throws NetworkError NETWORK_DATA_CORRUPT
   */
  async onboarding(): Promise<readonly Block[]> {
    return (await this.blocks(ONBOARDING_SUFFIX)).map(({ block }) => block)
  }

  /** Returns whether the channel is onboarding, in which case its stored blocks are not yet verified against the join block. */
  isOnboarding(channel: string): Promise<boolean> {
    return this.disk.exists(`${FOLDER}/${channel}${ONBOARDING_SUFFIX}`)
  }

  /**
   * Resolves when the block is durable.
   *
   * @param channel a validated channel name
   */
  startOnboarding(channel: string, joinBlock: Block): Promise<void> {
    return writeAtomic(this.disk, `${FOLDER}/${channel}${ONBOARDING_SUFFIX}`, joinBlock.encode())
  }

  endOnboarding(channel: string): Promise<void> {
    return this.remove(`${FOLDER}/${channel}${ONBOARDING_SUFFIX}`)
  }

  /** Removes a channel from the list. Resolves when the removal is durable. */
  delete(channel: string): Promise<void> {
    return this.remove(`${FOLDER}/${channel}${GENESIS_SUFFIX}`)
  }

  /** Returns the channels that the node has left, or was leaving when it stopped. */
  left(): Promise<readonly string[]> {
    return this.marked(LEFT_SUFFIX)
  }

  /** Durably records that the node leaves a channel, whether it was joined at run time or configured. */
  markLeft(channel: string): Promise<void> {
    return this.mark(channel + LEFT_SUFFIX)
  }

  unmarkLeft(channel: string): Promise<void> {
    return this.remove(`${FOLDER}/${channel}${LEFT_SUFFIX}`)
  }

  /** Returns the channels that a peer joined, or began to join, by a snapshot. */
  bySnapshot(): Promise<readonly string[]> {
    return this.marked(SNAPSHOT_SUFFIX)
  }

  markBySnapshot(channel: string): Promise<void> {
    return this.mark(channel + SNAPSHOT_SUFFIX)
  }

  unmarkBySnapshot(channel: string): Promise<void> {
    return this.remove(`${FOLDER}/${channel}${SNAPSHOT_SUFFIX}`)
  }

  private async marked(suffix: string): Promise<readonly string[]> {
    const names = await this.disk.list(FOLDER)
    return names.filter((name) => name.endsWith(suffix)).map((name) => name.slice(0, -suffix.length))
  }

  /** Creates an empty file durably. */
  private async mark(name: string): Promise<void> {
    const file = await this.disk.open(`${FOLDER}/${name}`, { create: true })
    await file.close()
    await this.disk.syncFolder(FOLDER)
    await this.disk.syncFolder('')
  }

  /** Removes a file durably. */
  private async remove(path: string): Promise<void> {
    await this.disk.remove(path)
    // Sync even if the file was already gone: a killed process may have removed it without syncing.
    if (await this.disk.exists(FOLDER)) await this.disk.syncFolder(FOLDER)
  }

  private async blocks(suffix: string): Promise<readonly { readonly path: string; readonly block: Block }[]> {
    const names = (await this.disk.list(FOLDER)).filter((name) => name.endsWith(suffix))
    return Promise.all(names.map(async (name) => ({ path: `${FOLDER}/${name}`, block: await this.read(`${FOLDER}/${name}`) })))
  }

  private async read(path: string): Promise<Block> {
    const file = await this.disk.open(path)
    try {
      const block = Block.decode(await file.read(0, file.size))
      if (block.hasDataHash()) return block
    } catch (cause) {
      throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is not a block`, { path }, { cause })
    } finally {
      await file.close()
    }
    throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is a damaged block`, { path })
  }
}
