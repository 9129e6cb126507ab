import type { Command } from 'commander'
import type { StatusOptions } from '../actions/status.ts'
import type { Output } from '../output.ts'
import { example, withClient } from './options.ts'

/** `heddle status` */
export function statusCommand(program: Command, output: Output): void {
  withClient(program.command('status'))
    .summary('show whether a running channel can commit, and whether its nodes agree')
    .description(
      'show whether transactions through one peer would commit and the nodes of its channel agree, with the remedy for each problem; exits with 1 if it finds one',
    )
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle status', 'heddle status --peer peer0.org2 --channel trade --json'))
    .action(async (options: StatusOptions) => (await import('../actions/status.ts')).status(options, output))
}
