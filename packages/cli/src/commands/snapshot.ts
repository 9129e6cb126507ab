import type { Command } from 'commander'
import type { SnapshotExportOptions, SnapshotOptions } from '../actions/snapshot.ts'
import type { Output } from '../output.ts'
import { example, IDENTITY, withClient } from './options.ts'

const JSON_OPTION = ['--json', 'print one JSON object'] as const

/** `heddle snapshot create|list|cancel|prune|join|export`. */
export function snapshotCommand(program: Command, output: Output): void {
  const snapshot = program
    .command('snapshot')
    .description("take ledger snapshots in Fabric's format, join by one, and prune blocks")
  const actions = () => import('../actions/snapshot.ts')
  const atPeer = (name: string, description: string) =>
    withClient(snapshot.command(name), 'admin')
      .description(description)
      .option(...JSON_OPTION)
  atPeer('create', 'take a snapshot at a running peer')
    .option('--block <number>', 'request a snapshot of this future block instead, and do not wait for it')
    .addHelpText('after', example('heddle snapshot create --peer peer0.org1', 'heddle snapshot create --block 100000'))
    .action(async (options: SnapshotOptions) => (await actions()).create(options, output))
  atPeer('list', "list a peer's snapshots and pending requests, and show where its chain starts")
    .addHelpText('after', example('heddle snapshot list --peer peer0.org1'))
    .action(async (options: SnapshotOptions) => (await actions()).list(options, output))
  atPeer('cancel', 'cancel the request for a snapshot of a future block')
    .requiredOption('--block <number>', 'block of the request')
    .addHelpText('after', example('heddle snapshot cancel --block 100000'))
    .action(async (options: SnapshotOptions) => (await actions()).cancel(options, output))
  atPeer('prune', "delete a peer's blocks below one of its snapshots, and with them the history of keys; this cannot be undone")
    .requiredOption('--block <number>', 'block of the snapshot, as `heddle snapshot list` shows it')
    .addHelpText('after', example('heddle snapshot prune --peer peer0.org1 --block 100000'))
    .action(async (options: SnapshotOptions) => (await actions()).prune(options, output))
  atPeer('join', 'join a running peer to the channel of a snapshot')
    .argument('<folder>', "folder of the snapshot on the peer's machine")
    .option('--hash <hex>', 'hash that the snapshot must have')
    .addHelpText(
      'after',
      '\nA peer joins the channels of the configuration when it starts: use `heddle node start --snapshot` for those.',
    )
    .addHelpText('after', example('heddle snapshot join /backup/trade/100000 --peer peer1.org1'))
    .action(async (folder: string, options: SnapshotOptions) => (await actions()).join(folder, options, output))
  snapshot
    .command('export')
    .description('verify a Heddle or Fabric ledger offline up to a block, and write its snapshot')
    .argument('<ledger>', 'data folder of a peer, its block files, or a folder of serialized blocks')
    .requiredOption('--output <folder>', 'folder to create')
    .option('--block <number>', 'last block that the snapshot includes (default: the last one)')
    .option('--from-snapshot <folder>', 'snapshot that the blocks follow, if they do not start at 0')
    .option(...IDENTITY)
    .option(...JSON_OPTION)
    .addHelpText('after', example('heddle snapshot export data/nodes/peer0.org1 --block 1000 --output snapshot-1000'))
    .action(async (ledger: string, options: SnapshotExportOptions) => (await actions()).exportLedger(ledger, options, output))
}
