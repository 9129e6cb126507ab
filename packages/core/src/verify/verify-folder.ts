import { openLedgerFolder, stateFolderIn } from '../adapters/block-store/offline/ledger-folder.ts'
import { X509IdentityProvider } from '../adapters/identity/x509-identity-provider.ts'
import { ThreadedSignaturePool } from '../adapters/signature-pool/threaded-signature-pool.ts'
import type { VerifyReport } from './report.ts'
import { openStateCopy } from './stored-state.ts'
import { type VerifyOptions, verifyLedger } from './verify-ledger.ts'

/**
 * Verifies the ledger in a folder of serialized blocks (`0000.block`, ...) or in a peer's data folder. It reads the
 * files and verifies all certificates and signatures itself, without using a running node's caches. If the folder contains
 * the peer's LevelDB state, a temporary copy of it is compared with the replayed state.
 *
 * @throws VerifyError if there is no ledger or more than one
 * @throws ValidationHalted if a block cannot be validated
 */
export async function verifyFolder(folder: string, options: Pick<VerifyOptions, 'progress'> = {}): Promise<VerifyReport> {
  const signatures = new ThreadedSignaturePool()
  try {
    // The state is copied before the blocks are read, so that it is not ahead of them on a running peer.
    const stateFolder = await stateFolderIn(folder)
    await using state = stateFolder === undefined ? undefined : await openStateCopy(stateFolder)
    const blocks = await openLedgerFolder(folder)
    return await verifyLedger(blocks, { ...options, state, provider: new X509IdentityProvider(signatures) })
  } finally {
    await signatures.close()
  }
}
