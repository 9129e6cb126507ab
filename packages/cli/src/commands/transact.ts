import type { Command } from 'commander'
import type { TransactOptions } from '../actions/transact.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle submit` and `heddle query`. */
export function transactCommands(program: Command, output: Output): void {
  withClient(program.command('submit'))
    .description('submit a transaction and wait until it is committed')
    .argument('<chaincode>', 'chaincode name')
    .argument('<function>', 'chaincode function')
    .argument('[arguments...]', 'string arguments; put those that start with a dash after --')
    .option('--endorser <msp...>', 'organizations whose peers must endorse (default: enough for the policy)')
    .option('--transient <key=value...>', 'transient data, which is not written to the ledger')
    .option('--init', "call the chaincode's Init, which a definition with init required needs once for each version")
    .option('--timeout <seconds>', 'how long to wait for the block (default: 60)')
    .option('--yes', 'do not ask before publishing the result of a function that writes nothing and may have read private data')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle submit basic CreateAsset a1 blue', 'heddle submit basic Transfer --as bob -- a1 -5'))
    .action(async (chaincode: string, name: string, args: string[], options: TransactOptions) => {
      const { submit } = await import('../actions/transact.ts')
      await submit(chaincode, name, args, options, output)
    })
  withClient(program.command('query'))
    .description('evaluate a chaincode function on one peer without writing to the ledger')
    .argument('<chaincode>', 'chaincode name')
    .argument('<function>', 'chaincode function')
    .argument('[arguments...]', 'string arguments; put those that start with a dash after --')
    .option('--transient <key=value...>', 'transient data, which is not written to the ledger')
    .option('--as-of-block <number>', 'read the public state as it was after this block')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle query basic ReadAsset a1 --organization Org2 --json'))
    .action(async (chaincode: string, name: string, args: string[], options: TransactOptions) => {
      const { query } = await import('../actions/transact.ts')
      await query(chaincode, name, args, options, output)
    })
}
