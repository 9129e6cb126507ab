import { type Command, Option } from 'commander'
import type { InitOptions } from '../actions/init.ts'
import type { Output } from '../output.ts'
import { example } from './options.ts'

const NETWORK_OPTIONS = [
  'name',
  'orgs',
  'orderers',
  'ordering',
  'dissemination',
  'channel',
  'chaincode',
  'port',
  'processes',
  'force',
]

/** `heddle init [FOLDER]` */
export function initCommand(program: Command, output: Output): void {
  program
    .command('init')
    .description('write a commented network.yaml, prompting on a terminal for anything not given as an option')
    .argument('[folder]', 'target folder, created if necessary', '.')
    .addOption(
      new Option('--starter', 'write a project with a typed contract, a test and a client instead').conflicts(NETWORK_OPTIONS),
    )
    .option('--name <name>', 'network name (default: the folder name)')
    .option('--orgs <names>', 'organizations, such as Buyer,Seller:2 (Seller has two peers)')
    .option('--orderers <count>', 'number of orderers')
    .option('--ordering <plugin>', 'solo, raft or kafka')
    .option('--dissemination <plugin>', 'deliver (peers pull from the orderers) or gossip')
    .option('--channel <name>', 'name of the first channel')
    .option('--chaincode <name=path>', 'a chaincode, such as orders=./orders/index.js')
    .option('--port <number>', 'first port for client services')
    .option('--processes', 'give every node an address, so that each can run in a separate process')
    .option('-y, --yes', 'do not prompt; use defaults')
    .option('--force', 'overwrite an existing network.yaml')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle init',
        'heddle init assets --starter',
        'heddle init trade --orgs Buyer,Seller --orderers 3 --ordering raft --yes',
      ),
    )
    .action(async (folder: string, options: InitOptions) => (await import('../actions/init.ts')).init(folder, options, output))
}
