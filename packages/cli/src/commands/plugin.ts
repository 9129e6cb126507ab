import { type Command, Option } from 'commander'
import type { CompareCommandOptions } from '../actions/plugin-compare.ts'
import type { CreateOptions } from '../actions/plugin-create.ts'
import type { FuzzOptions } from '../actions/plugin-fuzz.ts'
import type { SimulateOptions } from '../actions/plugin-simulate.ts'
import type { Output } from '../output.ts'
import { TEMPLATES } from '../plugin/templates.ts'
import { example } from './options.ts'

/** `heddle plugin ...` */
export function pluginCommand(program: Command, output: Output): void {
  const plugin = program.command('plugin').description('create a plugin package, and fuzz, simulate or compare ordering plugins')
  plugin
    .command('create')
    .description('write a package with a working plugin and its conformance tests')
    .argument('<name>', 'package name, such as heddle-consensus-redis or @acme/audit')
    .addOption(new Option('--kind <kind>', 'what the plugin provides').choices(Object.keys(TEMPLATES)).makeOptionMandatory())
    .option('--byzantine', 'with --kind ordering: start from a protocol that tolerates orderers that lie')
    .option('--folder <path>', 'a new or empty folder (default: the name without its scope)')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle plugin create heddle-consensus-redis --kind ordering',
        'heddle plugin create my-bft --kind ordering --byzantine',
      ),
    )
    .action(async (name: string, options: CreateOptions) =>
      (await import('../actions/plugin-create.ts')).createPlugin(name, options, output),
    )
  compareCommand(plugin, output)
  fuzzCommand(plugin)
  plugin
    .command('simulate')
    .description(
      'run an ordering plugin under simulated network, disk and process faults, and Byzantine ones if it tolerates them',
    )
    .argument('[module]', 'package folder, file or package name; its default export is the plugin or a subject', '.')
    .addOption(new Option('--seeds <from..to>', 'seeds to run; the upper bound is excluded').default('0..100'))
    .addOption(new Option('--seed <number>', 'replay one seed and print its events').conflicts('seeds'))
    .addOption(new Option('--plan <file>', 'replay an edited or shrunk plan').conflicts(['seeds', 'seed']))
    .option('--bail', 'stop at the first seed that fails')
    .option('--html <file>', 'where to write the diagram of the first failure (default: PLUGIN-seed-N.html)')
    .option('--options <json>', "the plugin's options")
    .option('--jobs <count>', 'number of processes (default: one per core)')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `\nThe plugin's project needs @heddle/testkit. The exit status is 1 if a rule was violated or coverage is too low.\nThe first failure is shrunk, and saved as a plan and as a page with a message diagram.\nA protocol on orderingFromQuorum is fuzzed first, as by heddle plugin fuzz.\n${example(
        'heddle plugin simulate',
        `heddle plugin simulate ./src/index.ts --seeds 0..1000 --options '{"timeout":500}'`,
        'heddle plugin simulate --bail --html failure.html',
      )}`,
    )
    .action(async (module: string, options: SimulateOptions) =>
      (await import('../actions/plugin-simulate.ts')).simulatePlugin(module, options),
    )
}

function fuzzCommand(plugin: Command): void {
  plugin
    .command('fuzz')
    .description('search a Byzantine protocol on orderingFromQuorum for forks, stalls and broken rules')
    .argument('[module]', 'package folder, file or package name; its default export is the plugin', '.')
    .option('--seconds <number>', 'how long to search, unless a violation is found first', '60')
    .option('--consenters <count>', 'number of consenters (default: mostly 4, and sometimes 5, 6 or 7)')
    .option('--seed <number>', 'another seed gives other schedules', '0')
    .addOption(new Option('--replay <file>', 'run one saved schedule instead').conflicts(['seconds', 'consenters', 'seed']))
    .option('--html <file>', 'where to write the diagram of a violation (default: PLUGIN-violation.html)')
    .option('--options <json>', "the plugin's options")
    .option('--jobs <count>', 'number of processes (default: one per core)')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `\nThe plugin's project needs @heddle/testkit. The exit status is 1 if a rule was violated.\nA violation is shrunk, printed as numbered steps, and saved as a schedule and as a page with a message diagram.\n${example(
        'heddle plugin fuzz',
        'heddle plugin fuzz ./src/index.ts --seconds 600 --consenters 7',
        'heddle plugin fuzz --replay my-bft-violation.json',
      )}`,
    )
    .action(async (module: string, options: FuzzOptions) =>
      (await import('../actions/plugin-fuzz.ts')).fuzzPlugin(module, options),
    )
}

function compareCommand(plugin: Command, output: Output): void {
  plugin
    .command('compare')
    .description('run ordering plugins through the same scenarios in virtual time, and report their latency, work and faults')
    .argument(
      '[plugins...]',
      'short names, packages or files, each optionally followed by =JSON with its options (default: solo raft kafka bft)',
    )
    .option(
      '--scenario <names>',
      'some of data-center, three-continents, crashed-leader, partition, slow-node, malicious-leader (default: all)',
    )
    .option(
      '--nodes <counts>',
      'number of orderers; further numbers show the growth (default: the nearest to 4,7,10 that a plugin supports)',
    )
    .option('--load <rate>', 'transactions per second (default: 100)')
    .option('--size <bytes>', 'size of a transaction (default: 3000)')
    .option('--duration <ms>', 'how long the clients send (default: 4000)')
    .option(
      '--latency <ms|matrix>',
      'one-way latency between nodes, or regions with their latencies as JSON or a JSON file (default: 0.25)',
    )
    .option('--bandwidth <mbit>', 'what each node can send, in Mbit/s (default: 1000)')
    .option('--sync-time <ms>', 'duration of a disk sync (default: 1)')
    .option('--cpu <factor>', 'factor on the CPU time that the model charges; 0 for none (default: 1)')
    .option(
      '--fault <names>',
      'some of crashed-leader, crashed-follower, partition, slow-leader, slow-follower, message-loss, malicious-leader',
    )
    .option('--seed <number>', 'the same seed gives the same figures (default: 1)')
    .option('--seeds <count>', 'number of seeds for each scenario, which give the spread of its figures (default: 3)')
    .option('--jobs <count>', 'number of plugins that run at a time (default: one per core)')
    .option('--html <file>', 'also write a page with plots')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `\nLists are separated by commas. With --latency or --fault and without --scenario, it runs one scenario with those conditions.\nYour project needs @heddle/compare. A plugin that fails is a result, so the exit status is still 0.\n${example(
        'heddle plugin compare raft bft kafka ./mine.ts --html comparison.html',
        `heddle plugin compare bft 'bft={"roundTimeout":500}' --scenario crashed-leader`,
        `heddle plugin compare raft bft --nodes 7 --latency '{"eu":[1,40],"us":[40,1]}'`,
      )}`,
    )
    .action(async (plugins: string[], options: CompareCommandOptions) =>
      (await import('../actions/plugin-compare.ts')).comparePlugins(plugins, options, output),
    )
}
