import type { IdentityProvider } from '@heddle/api'
import type * as Explorer from '@heddle/explorer'
import { type OfflineLedger, openOfflineLedger } from '@heddle/sdk/inspect'
import { CommandError } from '../errors.ts'
import { identityOption, openIdentityOf } from '../network/identity.ts'
import { exitOnSignal, type Output, printable, signaled } from '../output.ts'
import { loadPackage } from '../packages/load.ts'
import { progressLine } from '../progress.ts'

export interface ExploreOptions {
  readonly port?: string
  readonly identity?: string
  readonly json?: true
}

/** Serves the explorer for a ledger folder until interrupted. */
export async function explore(folder: string, { port, json, identity: plugin }: ExploreOptions, output: Output): Promise<void> {
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) <= 65535))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--port ${port}: expected a number up to 65535`)
  const { serveExplorer } = await loadPackage<typeof Explorer>('@heddle/explorer')
  using identity = await openIdentityOf(await identityOption(plugin))
  await using ledger = await readLedger(folder, identity.provider, output)
  await using server = await serveExplorer({ ledger }, port === undefined ? {} : { port: Number(port) })
  const stopped = signaled()
  const { channel } = ledger.config
  if (json === true) output.json({ event: 'ready', url: server.url, channel, blocks: ledger.height })
  else output.print(`channel ${channel}, ${ledger.height} blocks\n\nexplorer  ${server.url}\nstop      Ctrl-C\n`)
  await stopped
}

/** Reads a ledger folder with a progress line, and reports if it is damaged or needs another identity plugin. */
export async function readLedger(
  folder: string,
  provider: IdentityProvider,
  output: Output,
  replayed?: string,
): Promise<OfflineLedger> {
  using _ = exitOnSignal()
  const progress = progressLine()
  const ledger = await openOfflineLedger(
    folder,
    (blocks, share) => progress.show(`reading: ${blocks} blocks`, share),
    replayed,
    provider,
  ).finally(() => progress.clear())
  if (ledger.damage !== undefined) output.log(`${printable(ledger.damage)}; only the blocks before it are used`)
  if (ledger.needsIdentityPlugin)
    output.log(
      'the ledger seems to need another identity plugin, without which good signatures look invalid; name it with --identity',
    )
  return ledger
}
