import { type Command, Option } from 'commander'
import type { ExplainOptions } from '../actions/explain.ts'
import type { ExploreOptions } from '../actions/explore.ts'
import type { ReplayCommandOptions } from '../actions/replay.ts'
import type { TraceOptions } from '../actions/trace.ts'
import type { Output } from '../output.ts'
import { CONFIG, collect, example, IDENTITY, NO_TLS, withClient } from './options.ts'

/** `heddle explore FOLDER` and `heddle tx` */
export function exploreCommands(program: Command, output: Output): void {
  program
    .command('explore')
    .description("browse a peer's ledger folder offline, from Heddle or Fabric")
    .argument('<folder>', 'data folder of a peer, its block files, or a folder of serialized blocks')
    .option('--port <number>', 'port on 127.0.0.1 (default: the first free one from 7100 on)')
    .option(...IDENTITY)
    .option('--json', 'print the URL as one JSON object')
    .addHelpText(
      'after',
      '\nThe ledger is copied to the temporary folder (TMPDIR). It is neither changed nor verified; see `heddle verify`.',
    )
    .addHelpText('after', example('heddle explore data/nodes/peer0.org1', 'heddle explore ledgersData/chains/chains/mychannel'))
    .action(async (folder: string, options: ExploreOptions) =>
      (await import('../actions/explore.ts')).explore(folder, options, output),
    )

  const tx = program.command('tx').description('explain, trace or replay a transaction')
  withClient(tx.command('explain'))
    .description('show a transaction and, if it is invalid, why it failed')
    .argument('<id>', 'transaction ID')
    .option('--ledger <folder>', 'read this ledger folder instead of asking a running peer')
    .option(...IDENTITY)
    .option('--json', 'print the decoded transaction as one JSON object')
    .addHelpText('after', example('heddle tx explain 5f3c...e1', 'heddle tx explain 5f3c...e1 --ledger data/nodes/peer0.org1'))
    .action(async (id: string, options: ExplainOptions) => (await import('../actions/explain.ts')).explain(id, options, output))

  withClient(tx.command('trace'))
    .description('show where a recent transaction spent its time, on each node')
    .argument('<id>', 'transaction ID')
    .option('--json', 'print the steps as one JSON object')
    .addHelpText('after', example('heddle tx trace 5f3c...e1'))
    .action(async (id: string, options: TraceOptions) => (await import('../actions/trace.ts')).trace(id, options, output))

  tx.command('replay')
    .option(...CONFIG)
    .description('run a committed transaction again on the state that it read, and show how the result differs')
    .argument('<id>', 'transaction ID')
    .option(
      '--chaincode <[name=]code>',
      'code to run: FILE[#EXPORT], a project, or host:port (default: the configured code); may be repeated',
      collect,
    )
    .option(...NO_TLS)
    .option('--transient <key=value>', 'transient data, which the ledger does not have; may be repeated', collect)
    .option('--ledger <folder>', "a Heddle or Fabric peer's ledger (default: that of --peer and --channel in the data folder)")
    .option('--peer <name>', 'peer whose ledger and private data are read (default: the first on this machine)')
    .option('--channel <name>', 'channel (default: the first)')
    .option('--inspect [port]', 'wait for a debugger on this port (9229) before the code of --chaincode runs')
    .addOption(
      new Option('--runtime <name>', 'run the code of --chaincode in the sandbox').choices(['sandbox']).conflicts('inspect'),
    )
    .option(...IDENTITY)
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nIt writes nothing, and exits with 1 if the result differs.')
    .addHelpText(
      'after',
      example(
        'heddle tx replay 5f3c...e1 --chaincode .',
        'heddle tx replay 5f3c...e1 --ledger chains/mychannel --chaincode fixed/ --inspect',
      ),
    )
    .action(async (id: string, options: ReplayCommandOptions) =>
      (await import('../actions/replay.ts')).replay(id, options, output),
    )
}
