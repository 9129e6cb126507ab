import type { Command } from 'commander'
import type { TrustOptions, VerifyOptions } from '../actions/receipt.ts'
import type { Output } from '../output.ts'
import { collect, example, IDENTITY } from './options.ts'

/** `heddle receipt verify` and `heddle receipt trust`. */
export function receiptCommands(program: Command, output: Output): void {
  const actions = () => import('../actions/receipt.ts')
  const receipt = program.command('receipt').description('verify the receipt of a transaction or a read, without a network')
  receipt
    .command('verify')
    .description('check the signatures of a receipt, and print who called what, with which result, and who vouches for it')
    .argument('<file>', 'the receipt')
    .requiredOption('--trust <file>', 'trust file of `heddle receipt trust`; do not take it from whoever gave you the receipt')
    .option(
      '--at <date>',
      'accept certificates that have expired since this date, by which you already had the receipt (default: now)',
    )
    .option(
      '--committed-by <date>',
      'accept certificates of the executing peers that have expired since this date, by which the transaction was committed (default: --at)',
    )
    .option(...IDENTITY)
    .option('--json', 'print one JSON object, with the arguments and the result in base64')
    .addHelpText(
      'after',
      '\nThe exit status is 0 for a valid transaction or a read, 1 if the receipt is refused or its transaction is invalid, and 2 for invalid arguments.',
    )
    .addHelpText('after', example('heddle receipt verify payment.receipt --trust trust.json'))
    .action(async (file: string, options: VerifyOptions) => (await actions()).verify(file, options, output))
  receipt
    .command('trust')
    .description("write a trust file with the roots and revocations of a channel's organizations")
    .argument(
      '<block>',
      "the channel's latest config block, from `heddle channel fetch config` or Fabric's `peer channel fetch config`",
    )
    .requiredOption('--chaincode <name>', 'chaincode whose receipts are accepted; repeatable', collect)
    .option('--policy <policy>', 'whose peers must sign a receipt (default: those of more than half of the organizations)')
    .option(
      '--execution-policy <policy>',
      'whose peers must have endorsed the transaction itself (default: --policy, or more than half)',
    )
    .requiredOption('-o, --output <file>', 'file to write')
    .option('--force', 'overwrite an existing file')
    .option(...IDENTITY)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        `heddle receipt trust config.block --chaincode letters --policy "AND('Org1MSP.peer', 'Org2MSP.peer')" -o trust.json`,
      ),
    )
    .action(async (block: string, options: TrustOptions) => (await actions()).trust(block, options, output))
}
