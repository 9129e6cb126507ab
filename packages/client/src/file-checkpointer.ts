import { open, readFile, rename } from 'node:fs/promises'
import { messageOf } from '@heddle/api/internal/model/errors'
import { type Checkpoint, type Checkpointer, PersistentCheckpointer } from './gateway/checkpointer.ts'
import { EventsError } from './gateway/errors.ts'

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
