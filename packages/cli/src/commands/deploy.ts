import type { Command } from 'commander'
import type { ComposeOptions } from '../actions/compose.ts'
import type { KubernetesOptions } from '../actions/kubernetes.ts'
import type { Output } from '../output.ts'
import { CONFIG, example } from './options.ts'

/**
 * `heddle deploy compose` and `kubernetes`.
 *
 * @param image the name that `npm run image` gives to this version's image
 */
export function deployCommand(program: Command, output: Output, image: string): void {
  const deploy = program.command('deploy').description('write files that run the network in containers')
  deploy
    .command('compose')
    .description('write compose.yaml beside the network file, with one container per node, and create the keys that it mounts')
    .option(...CONFIG)
    .option('--image <name>', 'image of the nodes', image)
    .option('--user <uid:gid>', 'user of the containers (default: you, or 1000:1000 for root, which then hands over the data)')
    .option('--force', 'overwrite a compose.yaml that this command did not write')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle deploy compose && docker compose up -d'))
    .action(async (options: ComposeOptions) => (await import('../actions/compose.ts')).compose(options, output))
  deploy
    .command('kubernetes')
    .description("write the values of the Helm chart and the Secrets for one organization's nodes, in the folder kubernetes")
    .option(...CONFIG)
    .option('--organization <name>', 'organization to deploy, if the file lists several')
    .option('--namespace <name>', "namespace (default: the one in the nodes' hosts, or the organization's name)")
    .option('--image <name>', 'image of the nodes', image)
    .option('--force', 'overwrite files that this command did not write')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle deploy kubernetes --image registry.example.com/heddle:0.5.0'))
    .action(async (options: KubernetesOptions) => (await import('../actions/kubernetes.ts')).kubernetes(options, output))
}
