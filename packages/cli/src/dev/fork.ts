import { existsSync } from 'node:fs'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import { exportSnapshot } from '@heddle/sdk/admin'
import { isForkedNamespace, openSnapshotFolder } from '@heddle/sdk/host'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'

/** The snapshot that `heddle dev --fork` starts from. Dispose of it once the peers have started. */
export interface Fork extends AsyncDisposable {
  readonly snapshot: string
}

/**
 * Reads a snapshot, or exports one from a ledger, and reports the state that it brings. This happens before the previous development
 * network is removed, which may be the source.
 *
 * @param names the chaincodes that will be deployed
 * @throws SnapshotError, VerifyError
 */
export async function prepareFork(source: string, dataFolder: string, names: readonly string[], output: Output): Promise<Fork> {
  const temporary = await mkdtemp(join(tmpdir(), 'heddle-fork-'))
  const dispose = () => rm(temporary, { recursive: true, force: true })
  const progress = progressLine()
  try {
    let snapshot = join(temporary, 'snapshot')
    if (!['_snapshot_signable_metadata.json', 'public_state.data'].some((name) => existsSync(join(source, name))))
      await exportSnapshot(source, {
        output: snapshot,
        progress: ({ blocks, share }) => progress.show(`replaying: ${blocks} blocks`, share),
      })
    else if (resolve(source).startsWith(dataFolder + sep)) await cp(source, snapshot, { recursive: true })
    else snapshot = resolve(source)
    const reader = await openSnapshotFolder(snapshot)
    const keys = new Map<string, number>()
    for await (const batch of reader.publicState()) {
      const { namespace } = batch[0]!
      if (!isForkedNamespace(namespace)) continue
      keys.set(namespace, (keys.get(namespace) ?? 0) + batch.length)
      progress.show(`reading ${namespace}: ${keys.get(namespace)} keys`)
    }
    progress.clear()
    const found = [...keys].map(([name, count]) => `${name} (${count} ${count === 1 ? 'key' : 'keys'})`).join(', ')
    output.log(`forking ${reader.info.channel} at block ${reader.info.block}: ${found || 'no chaincode state'}`)
    for (const name of names.filter((each) => keys.size > 0 && !keys.has(each)))
      output.log(`chaincode ${name} has no state in the fork; to give it that of another chaincode, pass that name with --name`)
    return { snapshot, [Symbol.asyncDispose]: dispose }
  } catch (error) {
    progress.clear()
    await dispose()
    throw error
  }
}
