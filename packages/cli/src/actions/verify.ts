import process from 'node:process'
import { HeddleError } from '@heddle/sdk'
import { verifyFolder, verifyPeer } from '@heddle/sdk/admin'
import type { VerifyFolderOptions } from '@heddle/sdk/types'
import { VerificationFailed } from '../errors.ts'
import { Exit } from '../exit.ts'
import { identityOption } from '../network/identity.ts'
import { loadNetwork } from '../network/load-network.ts'
import { exitOnSignal, type Output } from '../output.ts'
import { progressLine } from '../progress.ts'

/**
 * Verifies a ledger offline. With `--json`, the output always has a `verified` field.
 *
 * @throws VerificationFailed LEDGER_DIFFERS
 */
export async function verify(
  folder: string,
  {
    json,
    fromSnapshot,
    config,
    identity,
  }: { readonly json?: true; readonly fromSnapshot?: string; readonly config?: string; readonly identity?: string },
  output: Output,
): Promise<void> {
  using _ = exitOnSignal()
  const progress = progressLine()
  const options: VerifyFolderOptions = {
    snapshot: fromSnapshot,
    progress: ({ blocks, transactions, share }) =>
      progress.show(`verifying: ${blocks} blocks, ${transactions} transactions`, share),
  }
  const read = async () => {
    const all = { ...options, ...(await identityOption(identity)) }
    return config === undefined ? verifyFolder(folder, all) : verifyPeer(await loadNetwork(config), folder, all)
  }
  const reading = read().finally(() => progress.clear())
  if (json === true) {
    const result = await reading.catch((error: unknown) =>
      error instanceof HeddleError ? { verified: false, error: error.toJSON() } : Promise.reject(error),
    )
    output.json(result)
    if (!result.verified) process.exitCode = Exit.FAILED
    return
  }
  const report = await reading
  const { commitHashEqual, commitHashes, stateEqual } = report
  output.print(
    [
      `channel        ${report.channel || '(unknown)'}`,
      `blocks         ${report.blocks}${report.firstBlock === 0 ? '' : `, after the snapshot of block ${report.firstBlock - 1}`}`,
      `transactions   ${report.transactions}, ${report.valid} of them valid`,
      `flags          ${report.flagsEqual ? 'equal' : 'DIFFERENT'}`,
      `commit hashes  ${commitHashEqual === null ? 'none stored' : commitHashEqual ? `equal (${commitHashes})` : 'DIFFERENT'}`,
      `stored state   ${stateEqual === null ? 'not compared' : stateEqual ? 'equal' : 'DIFFERENT'}`,
      `block hash     ${report.blockHash}`,
      `commit hash    ${report.commitHash || '(none)'}`,
      `content hash   ${report.contentHash}`,
      report.verified ? 'The ledger is verified.\n' : '',
    ].join('\n'),
  )
  if (report.verified) return
  const at = report.firstDifference
  throw new VerificationFailed(
    'LEDGER_DIFFERS',
    at === null
      ? 'the ledger failed verification'
      : `${at.what} in block ${at.block}${at.transaction === null ? '' : `, transaction ${at.transaction}`}: expected ${at.expected}, got ${at.got}`,
    { firstDifference: at, differences: report.differences },
  )
}
