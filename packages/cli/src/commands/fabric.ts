import type { Command } from 'commander'
import type { FollowCommandOptions, ImportCommandOptions } from '../actions/fabric.ts'
import { type Output } from '../output.ts'
import { CONFIG, collect, example } from './options.ts'

/** `heddle follow` and `heddle import`. */
export function fabricCommands(program: Command, output: Output): void {
  program
    .command('follow')
    .description("run a read-only peer on a live channel of Fabric, and compare its commit hashes with those of Fabric's peers")
    .argument('<address>', 'host:port of an orderer or peer')
    .requiredOption('--channel <name>', 'channel to follow')
    .requiredOption('--msp <folder>', 'MSP folder of a user or peer that may read the channel')
    .option('--msp-id <id>', "its MSP ID (default: CORE_PEER_LOCALMSPID, or guessed from its CA's name)")
    .option('--tls-root <file>', "the node's TLS root certificate (default: those in the MSP folder)")
    .option('--hash <hex>', 'expected hash of the genesis block')
    .option('--override <known=actual>', 'dial another host:port than the channel names; repeatable', collect)
    .option('--port <number>', 'loopback port on which the follower serves clients', '7951')
    .option('--no-explorer', 'do not add the explorer to a new network file')
    .option('--no-start', 'only write the network file and its data folder, for example to choose a state database first')
    .option(...CONFIG)
    .option('--json', 'print one JSON object for each event')
    .addHelpText('after', '\nThe first run writes the network file, which governs from then on.')
    .addHelpText('after', example('heddle follow localhost:7051 --channel mychannel --msp users/User1@org1.example.com/msp'))
    .action(async (address: string, options: FollowCommandOptions) =>
      (await import('../actions/fabric.ts')).follow(address, options, output),
    )
  program
    .command('import')
    .description("turn a stopped peer or orderer of Fabric into a Heddle node, without changing Fabric's files")
    .argument('<file>', "the node's core.yaml or orderer.yaml; CORE_* and ORDERER_* variables apply as in Fabric")
    .option('--variables <file>', "the node's variables, one NAME=value on each line, instead of those of this shell")
    .option('--mount <inside=outside>', "where a folder of the node's container is on this machine; repeatable", collect)
    .option('--admin <folder>', 'MSP folder of an administrator, to copy for commands such as `heddle status`')
    .option('--name <name>', 'name of the node (default: the first label of its common name)')
    .option('--address <host:port>', 'where it serves clients (default: from its settings and channels)')
    .option('--backup', 'the data folder is a copy, and the node may be running; complete the import later without this option')
    .option('--dry-run', 'import into a temporary folder, and remove that')
    .option(...CONFIG)
    .option('--json', 'print the report as one JSON object')
    .addHelpText(
      'after',
      '\nRun it again to continue after an interruption, or to add the blocks that the source has made since.',
    )
    .addHelpText('after', example('heddle import /etc/hyperledger/fabric/core.yaml --variables peer0.env --dry-run'))
    .action(async (file: string, options: ImportCommandOptions) =>
      (await import('../actions/fabric.ts')).importFabricNode(file, options, output),
    )
}
