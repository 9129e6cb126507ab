import { type Command, Option } from 'commander'
import type { RebuildCommandOptions } from '../actions/rebuild.ts'
import type { RetryCommandOptions } from '../actions/retry.ts'
import type { UpOptions } from '../actions/up.ts'
import type { Output } from '../output.ts'
import { CONFIG, collect, example } from './options.ts'

/** `heddle up`, and `heddle node start`, `rebuild`, `retry` and `prepare`. */
export function upCommands(program: Command, output: Output): void {
  program
    .command('up')
    .description('run all nodes and their services in this process, until Ctrl-C')
    .option(...CONFIG)
    .option('--migrate', 'once running, migrate all channels to the configured ordering, as `channel migrate --yes` does')
    .option('--allow-weaker', 'with --migrate, confirm a move to a plugin that tolerates fewer faults')
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', example('heddle up -c network.yaml'))
    .action(async (options: UpOptions) => (await import('../actions/up.ts')).up(options, undefined, output))
  const node = program.command('node').description('run nodes in separate processes')
  node
    .command('start')
    .description('run the nodes whose keys are in the data folder, or the named ones, until Ctrl-C')
    .option(...CONFIG)
    .option('--node <names...>', 'nodes to run, such as peer0.org1; may be repeated (default: all whose keys are here)')
    .option(
      '--snapshot <folder>',
      'snapshot that a peer starts a channel from if it has no ledger of it yet (repeatable)',
      collect,
    )
    .addOption(
      new Option(
        '--shutdown-delay <seconds>',
        'after SIGTERM, be unready but keep serving for this long, until load balancers have noticed',
      )
        .env('HEDDLE_SHUTDOWN_DELAY')
        .argParser(Number),
    )
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', example('heddle node start', 'heddle node start -c network.yaml --node peer0.org1'))
    .action(async (options: UpOptions & { node?: string[] }) =>
      (await import('../actions/up.ts')).up(options, options.node ?? 'local', output),
    )
  node
    .command('rebuild')
    .description("rebuild a stopped peer's state in its configured state database, to repair it or to change the database")
    .option(...CONFIG)
    .requiredOption('--node <name>', 'peer name, such as peer0.org1')
    .option('--channel <name>', 'rebuild only this channel')
    .option('--private-data <folder>', "take missing values from the 'private' folder of an earlier ledger of the peer")
    .option('--allow-missing-private-data', 'go on without lost private data; the peer then fetches what other peers have')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle node rebuild -c network.yaml --node peer0.org1'))
    .action(async (options: RebuildCommandOptions) => (await import('../actions/rebuild.ts')).rebuild(options, output))
  node
    .command('retry')
    .description('let a peer try again, from its next start, a block at which its process died three times')
    .option(...CONFIG)
    .requiredOption('--node <name>', 'peer name, such as peer0.org1')
    .requiredOption('--channel <name>', 'channel that the peer has halted')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle node retry --node peer0.org1 --channel main'))
    .action(async (options: RetryCommandOptions) => (await import('../actions/retry.ts')).retry(options, output))
  node
    .command('correct')
    .description('make a stopped peer adopt the right results, after it has found that damage changed a verdict')
    .option(...CONFIG)
    .requiredOption('--node <name>', 'peer name, such as peer0.org1')
    .requiredOption('--channel <name>', 'channel that the peer has halted')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle node correct --node peer0.org1 --channel main'))
    .action(async (options: RetryCommandOptions) => (await import('../actions/retry.ts')).correct(options, output))
  node
    .command('prepare')
    .description('create identities, genesis blocks and node folders; run this before starting nodes separately')
    .option(...CONFIG)
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle node prepare -c network.yaml'))
    .action(async (options: UpOptions) => (await import('../actions/up.ts')).prepare(options, output))
}
