import { open, readFile, rename } from 'node:fs/promises'
import { Mutex, messageOf } from '@heddle/api/utilities'
import type { ChaincodeEvent } from './connection.ts'
import { EventsError } from './errors.ts'

/** The position of an event consumer. */
export interface Checkpoint {
  /** The block of the last processed event or transaction. Without a transaction ID, it is the next block to read. */
  readonly blockNumber: number | undefined
  readonly transactionId: string | undefined
  /** The ledger to which the position belongs: the hash of the channel's first block, in hexadecimal. */
  readonly ledger?: string | undefined
}

/**
 * Records progress, so that a consumer can resume after the last event that it processed. Call `checkpointBlock` or
 * `checkpointChaincodeEvent` after processing to get at-least-once delivery.
 */
export interface Checkpointer {
  read(): Checkpoint
  /** Called by a listener before its first event. The ledger is stored with the next position. */
  setLedger(ledger: string): void
  checkpointBlock(blockNumber: number): Promise<void>
  checkpointTransaction(blockNumber: number, transactionId: string): Promise<void>
  /** If more events of the same transaction follow, as a typed contract says with `hasMore`, the position stays before it. */
  checkpointChaincodeEvent(
    event: Pick<ChaincodeEvent, 'blockNumber' | 'transactionId'> &
      Partial<Omit<ChaincodeEvent, 'payload'> & { readonly payload: unknown; readonly hasMore: boolean }>,
  ): Promise<void>
}

/** Returns a checkpointer whose position is lost when the process exits. */
export function inMemoryCheckpointer(): Checkpointer {
  return new PersistentCheckpointer({ blockNumber: undefined, transactionId: undefined }, async () => {})
}

/**
 * Returns a checkpointer backed by a file. The file is replaced atomically, so a power loss leaves the latest
 * checkpoint or an earlier one. Checkpoints that arrive during a write are coalesced into the next write.
 *
 * @throws EventsError CHECKPOINT_CORRUPT, CHECKPOINT_FAILED; the checkpointer's methods can also throw the latter
 */
export async function fileCheckpointer(path: string): Promise<Checkpointer> {
  const failed = (error: unknown) =>
    new EventsError('CHECKPOINT_FAILED', `checkpoint ${path}: ${messageOf(error)}`, { path }, { cause: error })
  const save = (checkpoint: Checkpoint) =>
    write(path, checkpoint).catch((error: unknown) => {
      throw failed(error)
    })
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT')
      return new PersistentCheckpointer({ blockNumber: undefined, transactionId: undefined }, save)
    throw failed(error)
  }
  return new PersistentCheckpointer(parse(path, text), save)
}

async function write(path: string, checkpoint: Checkpoint): Promise<void> {
  const temporary = await open(`${path}.new`, 'w')
  try {
    await temporary.writeFile(JSON.stringify({ version: 1, ...checkpoint }))
    // Without the sync, the rename could reach the disk before the data.
    await temporary.datasync()
  } finally {
    await temporary.close()
  }
  await rename(`${path}.new`, path)
}

function parse(path: string, text: string): Checkpoint {
  const corrupt = (why: string, cause?: unknown) =>
    new EventsError('CHECKPOINT_CORRUPT', `checkpoint ${path}: ${why}`, { path }, { cause })
  let value: { version?: unknown; blockNumber?: unknown; transactionId?: unknown; ledger?: unknown }
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw corrupt('is not JSON', error)
  }
  if (value === null || typeof value !== 'object' || value.version !== 1) throw corrupt('has an unknown format version')
  const { blockNumber, transactionId, ledger } = value
  if (blockNumber !== undefined && (!Number.isSafeInteger(blockNumber) || (blockNumber as number) < 0))
    throw corrupt('has no valid block number')
  if (transactionId !== undefined && typeof transactionId !== 'string') throw corrupt('has no valid transaction id')
  if (ledger !== undefined && typeof ledger !== 'string') throw corrupt('has no valid ledger')
  return { blockNumber: blockNumber as number | undefined, transactionId, ledger }
}

class PersistentCheckpointer implements Checkpointer {
  private state: Checkpoint
  private readonly save: (checkpoint: Checkpoint) => Promise<void>
  /** Serializes saves, so that an older checkpoint never overwrites a newer one. */
  private readonly saveMutex = new Mutex()
  /** The queued save, which writes whatever position is current when it starts. */
  private next: Promise<void> | undefined

  constructor(state: Checkpoint, save: (checkpoint: Checkpoint) => Promise<void>) {
    this.state = state
    this.save = save
  }

  read(): Checkpoint {
    return this.state
  }

  setLedger(ledger: string): void {
    this.state = { ...this.state, ledger }
  }

  checkpointBlock(blockNumber: number): Promise<void> {
    return this.advance({ blockNumber: blockNumber + 1, transactionId: undefined })
  }

  checkpointTransaction(blockNumber: number, transactionId: string): Promise<void> {
    return this.advance({ blockNumber, transactionId })
  }

  checkpointChaincodeEvent({
    blockNumber,
    transactionId,
    hasMore,
  }: Parameters<Checkpointer['checkpointChaincodeEvent']>[0]): Promise<void> {
    if (hasMore !== true) return this.checkpointTransaction(blockNumber, transactionId)
    return this.advance(this.state.blockNumber === blockNumber ? this.state : { blockNumber, transactionId: undefined })
  }

  private advance(next: Checkpoint): Promise<void> {
    this.state = { ...this.state, ...next }
    if (this.next !== undefined) return this.next
    const saved = this.saveMutex.run(() => {
      this.next = undefined
      return this.save(this.state)
    })
    this.next = saved
    return saved
  }
}
