import type { Command } from 'commander'
import type { Output } from '../output.ts'
import { example, IDENTITY } from './options.ts'

/** `heddle verify FOLDER` */
export function verifyCommand(program: Command, output: Output): void {
  program
    .command('verify')
    .description('verify a ledger offline from its genesis block: hash chain, signatures, policies, flags and state')
    .argument('<folder>', 'data folder of a peer, its block files, or a folder of serialized blocks')
    .option(
      '--from-snapshot <folder>',
      "start from this snapshot and verify the later blocks (default: the peer's own, if it has one)",
    )
    .option(
      '-c, --config <file>',
      'network.yaml, to use its identity plugin, and to compare the state of a stopped peer that keeps it in a database server',
    )
    .option(...IDENTITY)
    .option('--json', 'print the report as one JSON object')
    .addHelpText(
      'after',
      "\nA peer's LevelDB state in the folder is compared with the replayed one. The temporary folder (TMPDIR) needs room for both.\n" +
        'Blocks missing from the end cannot be detected: compare the block count with that of another peer.\n' +
        'The exit status is 0 if everything matches, 1 if something differs or the ledger cannot be verified, and 2 for invalid arguments.',
    )
    .addHelpText(
      'after',
      example('heddle verify data/nodes/peer0.org1', 'heddle verify later-blocks --from-snapshot snapshot-1000'),
    )
    .action(async (folder: string, options: { json?: true; fromSnapshot?: string; config?: string; identity?: string }) =>
      (await import('../actions/verify.ts')).verify(folder, options, output),
    )
}
