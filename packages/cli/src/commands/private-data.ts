import type { Command } from 'commander'
import type { MissingOptions } from '../actions/private-data.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle private-data ...` */
export function privateDataCommand(program: Command, output: Output): void {
  const privateData = program.command('private-data').description('inspect the private data of a running peer')
  withClient(privateData.command('missing'))
    .description("list the private data that a peer lacks in its organization's collections; the peer keeps asking other members")
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle private-data missing --peer peer1.org2 --channel main'))
    .action(async (options: MissingOptions) => (await import('../actions/private-data.ts')).missing(options, output))
}
