import type { Command } from 'commander'
import type { BlocksOptions } from '../actions/blocks.ts'
import type { Output } from '../output.ts'
import { example, withChain } from './options.ts'

/** `heddle blocks list|show|follow`. */
export function blocksCommand(program: Command, output: Output): void {
  const blocks = program.command('blocks').description('read the blocks of a channel from a running peer or orderer')
  withChain(blocks.command('list'))
    .description('list blocks with their number, hash, and total and valid transaction counts')
    .option('--from <number>', 'first block (default: show the latest blocks)')
    .option('--limit <count>', 'number of blocks', '20')
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', example('heddle blocks list --from 100 --limit 10'))
    .action(async (options: BlocksOptions) => (await import('../actions/blocks.ts')).list(options, output))
  withChain(blocks.command('show'))
    .description('show one decoded block')
    .argument('<number>')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle blocks show 7'))
    .action(async (number: string, options: BlocksOptions) =>
      (await import('../actions/blocks.ts')).show(number, options, output),
    )
  withChain(blocks.command('follow'))
    .description('print blocks as they are committed, until Ctrl-C')
    .option('--from <number>', 'first block (default: the next one)')
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', example('heddle blocks follow --json | jq .transactions'))
    .action(async (options: BlocksOptions) => (await import('../actions/blocks.ts')).follow(options, output))
}
