import type { Command } from 'commander'
import type { StatusOptions } from '../actions/status.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle status` */
export function statusCommand(program: Command, output: Output): void {
  withClient(program.command('status'))
    .summary('show the nodes of a running channel, with their heights and problems')
    .description(
      'show the nodes of a channel as one peer sees them: heights, leader, replication lag and certificate expiry; exits with 1 if it finds a problem',
    )
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle status', 'heddle status --peer peer0.org2 --channel trade --json'))
    .action(async (options: StatusOptions) => (await import('../actions/status.ts')).status(options, output))
}
