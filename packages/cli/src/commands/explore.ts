import type { Command } from 'commander'
import type { ExplainOptions } from '../actions/explain.ts'
import type { ExploreOptions } from '../actions/explore.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle explore FOLDER` and `heddle tx explain ID` */
export function exploreCommands(program: Command, output: Output): void {
  program
    .command('explore')
    .description("browse a peer's ledger folder offline, from Heddle or Fabric")
    .argument('<folder>', 'data folder of a peer, its block files, or a folder of serialized blocks')
    .option('--port <number>', 'port on 127.0.0.1 (default: the first free one from 7100 on)')
    .option('--json', 'print the URL as one JSON object')
    .addHelpText('after', '\nThe ledger is read into memory. It is neither changed nor verified; see `heddle verify`.')
    .addHelpText('after', example('heddle explore data/nodes/peer0.org1', 'heddle explore ledgersData/chains/chains/mychannel'))
    .action(async (folder: string, options: ExploreOptions) =>
      (await import('../actions/explore.ts')).explore(folder, options, output),
    )

  withClient(program.command('tx').description('inspect a transaction').command('explain'))
    .description('show a transaction and, if it is invalid, why it failed')
    .argument('<id>', 'transaction ID')
    .option('--ledger <folder>', 'read this ledger folder instead of asking a running peer')
    .option('--json', 'print the decoded transaction as one JSON object')
    .addHelpText('after', example('heddle tx explain 5f3c...e1', 'heddle tx explain 5f3c...e1 --ledger data/nodes/peer0.org1'))
    .action(async (id: string, options: ExplainOptions) => (await import('../actions/explain.ts')).explain(id, options, output))
}
