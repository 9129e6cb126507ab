import { messageOf } from '@heddle/api/internal/model/errors'
import { type Checkpointer, PersistentCheckpointer } from './gateway/checkpointer.ts'
import { EventsError } from './gateway/errors.ts'
import { formatPosition, parsePosition } from './gateway/position.ts'

/** A bundler for browsers would fail on an import, even if the page does not use this file. */
const files = () => process.getBuiltinModule('node:fs/promises')

/**
 * Returns a checkpointer backed by a file. The file is replaced atomically, so a power loss leaves the latest
 * checkpoint or an earlier one. Checkpoints that arrive during a write are coalesced into the next write.
 *
 * @throws EventsError CHECKPOINT_CORRUPT, CHECKPOINT_FAILED; the checkpointer's methods can also throw the latter
 */
export async function fileCheckpointer(path: string): Promise<Checkpointer> {
  const failed = (error: unknown) =>
    new EventsError('CHECKPOINT_FAILED', `checkpoint ${path}: ${messageOf(error)}`, { path }, { cause: error })
  const save = (position: string) =>
    write(path, position).catch((error: unknown) => {
      throw failed(error)
    })
  let text: string
  try {
    text = await files().readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new PersistentCheckpointer(undefined, save)
    throw failed(error)
  }
  return new PersistentCheckpointer(parse(path, text), save)
}

async function write(path: string, position: string): Promise<void> {
  const temporary = await files().open(`${path}.new`, 'w')
  try {
    await temporary.writeFile(JSON.stringify({ version: 2, position }))
    // Without the sync, the rename could reach the disk before the data.
    await temporary.datasync()
  } finally {
    await temporary.close()
  }
  await files().rename(`${path}.new`, path)
}

function parse(path: string, text: string): string {
  try {
    const { version, position, blockNumber: startBlock, transactionId: afterTransactionId, ledger } = JSON.parse(text)
    if (version !== 1 && version !== 2) throw new Error('its format is unknown')
    // Release 0.4 wrote version 1.
    return formatPosition(parsePosition(version === 2 ? position : formatPosition({ startBlock, afterTransactionId, ledger })))
  } catch (cause) {
    throw new EventsError('CHECKPOINT_CORRUPT', `checkpoint ${path}: ${messageOf(cause)}`, { path }, { cause })
  }
}
