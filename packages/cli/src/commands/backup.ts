import type { Command } from 'commander'
import type { BackupOptions, RestoreOptions } from '../actions/backup.ts'
import type { Output } from '../output.ts'
import { CONFIG, example } from './options.ts'

/** `heddle backup` and `heddle restore`. */
export function backupCommands(program: Command, output: Output): void {
  const actions = () => import('../actions/backup.ts')
  program
    .command('backup')
    .description('write a consistent backup of a running or stopped peer or orderer; run it on the machine of that node')
    .option(...CONFIG)
    .requiredOption('--node <name>', 'node name, such as peer0.org1')
    .requiredOption('-o, --output <file>', 'archive to create, or - for standard output')
    .option('--with-keys', "include the node's private keys")
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example('heddle backup --node peer0.org1 -o peer0.tar', 'heddle backup --node peer0.org1 -o - | gzip > peer0.tar.gz'),
    )
    .action(async (options: BackupOptions) => (await actions()).backup(options, output))
  program
    .command('restore')
    .description('restore a stopped node from a backup, into a folder without data; nothing is overwritten')
    .argument('<file>', 'archive of `heddle backup`, or - for standard input')
    .option(...CONFIG)
    .option('--node <name>', 'refuse the backup of any other node')
    .option('--check', 'only verify the backup, and show what it contains')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle restore peer0.tar --node peer0.org1', 'heddle restore peer0.tar --check'))
    .action(async (file: string, options: RestoreOptions) => (await actions()).restore(file, options, output))
}
