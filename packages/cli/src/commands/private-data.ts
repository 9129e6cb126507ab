import type { Command } from 'commander'
import type { PrivateDataOptions } from '../actions/private-data.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle private-data ...` */
export function privateDataCommand(program: Command, output: Output): void {
  const privateData = program
    .command('private-data')
    .description('inspect the private data of a running peer, and decide whom it trusts with it')
  withClient(privateData.command('missing'))
    .description("list the private data that a peer lacks in its organization's collections; the peer keeps asking other members")
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle private-data missing --peer peer1.org2 --channel main'))
    .action(async (options: PrivateDataOptions) => (await import('../actions/private-data.ts')).missing(options, output))
  withClient(privateData.command('accept'), 'admin')
    .summary("accept a change of a member's MSP that its administrators did not sign")
    .description(
      "make one peer trust a change of a member's MSP that its administrators did not sign; whoever controls the new definition can then read that member's private data, so confirm the change with the member first",
    )
    .argument('<fingerprint>', 'fingerprint of the new definition, as `heddle status` prints it')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle private-data accept FINGERPRINT --peer peer0.org1 --channel main'))
    .action(async (fingerprint: string, options: PrivateDataOptions) =>
      (await import('../actions/private-data.ts')).accept(fingerprint, options, output),
    )
}
