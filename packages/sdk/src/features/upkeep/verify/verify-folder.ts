import { dirname, join } from 'node:path'
import { ThreadedSignaturePool } from '@heddle/identity-x509/internal/signature-pool/threaded-signature-pool'
import { type IdentitySource, openIdentity } from '../../../compose/plugins/open-identity.ts'
import { openLedgerWithBase, stateFolderIn } from '../../../ledger-tools/offline/ledger-folder.ts'
import { ScratchFolder } from '../../../ledger-tools/offline/scratch-folder.ts'
import type { VerifyProgress, VerifyReport } from './report.ts'
import { openStateCopy, versionOf } from './stored-state.ts'
import type { LedgerVerifier, VerifyOptions } from './verify-ledger.ts'

/** Options for `verifyFolder`. */
export interface VerifyFolderOptions extends IdentitySource {
  /** Reports how far the verification is. */
  readonly progress?: VerifyProgress
  /**
   * The folder of a snapshot to start from. The snapshot is trusted, and only the later blocks are needed and verified. Default: the
   * snapshot that the peer's chain starts after, if any.
   */
  readonly snapshot?: string | undefined
}

/**
 * Verifies the ledger in a folder of serialized blocks (`0000.block`, ...) or in a peer's data folder. It reads the
 * files and verifies all certificates and signatures itself, without using a running node's caches. If the folder contains
 * the peer's LevelDB state, a copy of it is compared with the replayed state, and its block index, history and private data are checked. The copies are in the system's temporary folder.
 *
 * @throws VerifyError if there is no ledger or more than one, or if it needs another identity plugin; SnapshotError; PluginError
 * @throws ValidationHalted if a block cannot be validated
 */
export async function verifyFolder(folder: string, options: VerifyFolderOptions = {}): Promise<VerifyReport> {
  // The state is copied before the blocks are read, so that it is not ahead of them on a running peer.
  const stateFolder = await stateFolderIn(folder)
  await using scratch = await ScratchFolder.create()
  const stateVersion = stateFolder === undefined ? '' : await versionOf(stateFolder)
  const state = stateFolder === undefined ? undefined : await openStateCopy(stateFolder, scratch)
  return await (await replayFolder(folder, scratch, { ...options, state, stateVersion })).report()
}

/**
 * Verifies the ledger in a folder, and returns the verifier with the ledger that it has recomputed in `scratch`.
 *
 * @param options with `stateVersion`, a peer's other stores are verified too; see `openPeerStores`
 */
export async function replayFolder(
  folder: string,
  scratch: ScratchFolder,
  options: VerifyFolderOptions & Pick<VerifyOptions, 'state' | 'until'> & { readonly stateVersion?: string },
): Promise<LedgerVerifier> {
  // These load the default stores, which the SDK's main entry must not.
  const { verifyLedger } = await import('./verify-ledger.ts')
  const { LevelBlockIndex } = await import('@heddle/storage/internal/block-store/level-index')
  const { base, blocks } = await openLedgerWithBase(folder, options.snapshot)
  const index = scratch.own((await LevelBlockIndex.open(join(scratch.path, 'index')))!)
  const stores = { state: await scratch.openState(), index }
  const { state, stateVersion } = options
  const stateFolder = await stateFolderIn(folder)
  const { openPeerStores } = await import('./peer-stores.ts')
  const peerStores =
    stateFolder === undefined || stateVersion === undefined
      ? undefined
      : await openPeerStores(dirname(stateFolder), scratch, stores, { state, stateVersion, base })
  const signatures = new ThreadedSignaturePool()
  try {
    using identity = await openIdentity(options, signatures)
    return await verifyLedger(blocks, { ...options, base, stores, peerStores, provider: identity.provider })
  } finally {
    await signatures.close()
  }
}
