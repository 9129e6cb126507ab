import type { Command } from 'commander'
import type { ComposeOptions } from '../actions/compose.ts'
import type { Output } from '../output.ts'
import { CONFIG, example } from './options.ts'

/**
 * `heddle deploy compose`.
 *
 * @param image the name that `npm run image` gives to this version's image
 */
export function deployCommand(program: Command, output: Output, image: string): void {
  program
    .command('deploy')
    .description('write files that run the network in containers')
    .command('compose')
    .description('write compose.yaml beside the network file, with one container per node, and create the keys that it mounts')
    .option(...CONFIG)
    .option('--image <name>', 'image of the nodes', image)
    .option('--user <uid:gid>', 'user of the containers (default: you, or 1000:1000 for root, which then hands over the data)')
    .option('--force', 'overwrite a compose.yaml that this command did not write')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle deploy compose && docker compose up -d'))
    .action(async (options: ComposeOptions) => (await import('../actions/compose.ts')).compose(options, output))
}
