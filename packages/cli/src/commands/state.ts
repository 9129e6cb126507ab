import type { Command } from 'commander'
import type { StateOptions } from '../actions/state.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

const KEY = 'key, or the object type of a composite key'

/** `heddle state get|list|query|history` */
export function stateCommand(program: Command, output: Output): void {
  const state = program.command('state').description('read the world state of a running peer as its administrator')
  const actions = () => import('../actions/state.ts')
  const subcommand = (name: string, description: string): Command =>
    withClient(state.command(name), 'admin').description(description).argument('<chaincode>')
  const withCollection = (command: Command): Command =>
    command.option('--collection <name>', "read the peer's private values of a collection")
  const withPages = (command: Command): Command =>
    command
      .option('--limit <count>', 'number of results, or "all"', '100')
      .option('--bookmark <bookmark>', 'continue after an earlier call')
      .option('--json', 'print one JSON object per line')

  withCollection(subcommand('get', 'print the value of a key, byte for byte'))
    .argument('<key>', KEY)
    .argument('[attributes...]', 'attributes of a composite key')
    .option('--json', 'print the key, value and version as one JSON object')
    .addHelpText('after', example('heddle state get assets asset7', 'heddle state get assets color~id blue asset7 --json'))
    .action(async (chaincode: string, key: string, attributes: string[], options: StateOptions) =>
      (await actions()).get(chaincode, [key, ...attributes], options, output),
    )
  withPages(withCollection(subcommand('list', 'list keys and values in key order')))
    .argument('[prefix]', 'start of the keys, or with --composite an object type', '')
    .argument('[attributes...]', 'leading attributes of composite keys')
    .option('--composite', 'list composite keys; implied by attributes')
    .addHelpText('after', example('heddle state list assets --limit all --json', 'heddle state list assets color~id blue'))
    .action(async (chaincode: string, prefix: string, attributes: string[], options: StateOptions) =>
      (await actions()).list(chaincode, [prefix, ...attributes], options, output),
    )
  withPages(withCollection(subcommand('query', 'run a rich query')))
    .argument('<query>', "query in CouchDB's syntax, with a selector")
    .option('--explain', 'report the index that was used and the number of values that were examined')
    .addHelpText('after', example(`heddle state query assets '{"selector": {"owner": "Tom"}}' --explain`))
    .action(async (chaincode: string, query: string, options: StateOptions) =>
      (await actions()).query(chaincode, query, options, output),
    )
  withPages(subcommand('history', 'list the changes of a key, newest first'))
    .argument('<key>', KEY)
    .argument('[attributes...]', 'attributes of a composite key')
    .option('--oldest-first', 'start with the first change')
    .addHelpText('after', example('heddle state history assets asset7'))
    .action(async (chaincode: string, key: string, attributes: string[], options: StateOptions) =>
      (await actions()).history(chaincode, [key, ...attributes], options, output),
    )
}
