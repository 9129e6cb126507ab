import type { Command } from 'commander'
import type { CreateChannelOptions, FetchOptions, JsonChainOptions } from '../actions/channel.ts'
import type { UpdateOptions } from '../actions/channel-update.ts'
import type { FoundOptions, JoinOptions } from '../actions/founding.ts'
import type { MigrateCommandOptions } from '../actions/migrate.ts'
import type { RecoverCommandOptions } from '../actions/recover.ts'
import type { Output } from '../output.ts'
import { CONFIG, collect, example, IDENTITY, withChain } from './options.ts'

/** `heddle channel ...` */
export function channelCommand(program: Command, output: Output): void {
  const channel = program
    .command('channel')
    .description('found, join, create, list, inspect, update, migrate and recover channels')
  withChain(channel.command('list'))
    .description('list the channels of a running node with their heights and last block hashes')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle channel list --peer peer0.org2 --organization Org2'))
    .action(async (options: JsonChainOptions) => (await import('../actions/channel.ts')).list(options, output))
  withChain(channel.command('inspect'))
    .description('print the current configuration as YAML that `channel update` accepts, or describe a block file')
    .option(
      '--block <file>',
      'show the members, root fingerprints, orderers and policies in a genesis or config block; needs no network',
    )
    .option(...IDENTITY)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example('heddle channel inspect --channel main > main.yaml', 'heddle channel inspect --block main.block'),
    )
    .action(async (options: JsonChainOptions & { block?: string; identity?: string }) =>
      options.block === undefined
        ? (await import('../actions/channel.ts')).inspect(options, output)
        : (await import('../actions/founding.ts')).inspectBlock(options.block, options, output),
    )
  withChain(channel.command('fetch'))
    .description('write one block to a file, such as the two that a new member needs for `channel join`')
    .argument('<block>', 'genesis, config for the latest config block, or a block number')
    .requiredOption('-o, --output <file>', 'file to write')
    .option('--force', 'overwrite an existing file')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle channel fetch genesis -o main.block', 'heddle channel fetch config -o admitted.block'))
    .action(async (block: string, options: FetchOptions) => (await import('../actions/channel.ts')).fetch(block, options, output))
  withChain(channel.command('update'), 'admin')
    .description('update the configuration: show the changes, confirm, sign, submit and wait for the block')
    .option('--file <file>', 'edited output of `channel inspect`, YAML or JSON; - for standard input')
    .option('--set <path=value>', 'set one field, such as Orderer/BatchTimeout=timeout:500ms; may be repeated', collect)
    .option(
      '--crl <organization>',
      'add the CRL of an organization, as written by `ca revoke`, or use organization=file',
      collect,
    )
    .option('--authority <organization>', 'apply the CA certificates written by `ca renew-authority`', collect)
    .option(
      '--addresses <organization>',
      'publish the peers and orderers of an organization, by name or MSP ID, as network.yaml has them',
      collect,
    )
    .option(
      '--add <name>',
      'add an organization from its bundle file or from network.yaml, or an orderer as a Raft or BFT consenter',
      collect,
    )
    .option('--remove <name>', 'remove an organization with its consenters, or one consenter', collect)
    .option('--recertify <orderer>', 'apply the current certificate of a BFT consenter from the data folder', collect)
    .option('--capability <name>', "add a channel capability, such as V3_0 or that of a plugin's signature format", collect)
    .option('--block-signers', "set the BlockValidation policy so that exactly the channel's orderers can sign blocks")
    .option(
      '--force',
      "apply the update even if too few of the consenters that it leaves respond now, or a node may lack a capability's plugin",
    )
    .option('--allow-conflicts', 'with --add, admit a bundle although a member lists its CA, node name or address')
    .option(
      '--signed-by <organizations>',
      'organizations whose administrators sign, such as Org1,Org2 (default: all with local keys)',
    )
    .option(
      '-o, --output <file>',
      'write the signed update instead of sending it; others sign it with --file, and the last one sends it',
    )
    .option('--dry-run', 'show the changes without sending them')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle channel inspect > main.yaml; $EDITOR main.yaml; heddle channel update --file main.yaml',
        'heddle channel update --set Orderer/BatchTimeout=timeout:500ms --dry-run',
        'heddle channel update --add Org3',
        'heddle channel update --add carrier.json --output update.yaml',
        'heddle channel update --file update.yaml --output update.yaml',
        "heddle channel update --set 'Application/Endorsement=ANY Endorsement' --signed-by Org1,Org2 --yes",
      ),
    )
    .action(async (options: UpdateOptions) => (await import('../actions/channel-update.ts')).update(options, output))
  channel
    .command('migrate')
    .description('move channels to the `ordering` and `orderers` of network.yaml, keeping their ledgers; run it again to resume')
    .option(...CONFIG)
    .option('--channel <name>', 'channel (default: all, one at a time)')
    .option('--to <plugin>', 'in a consortium, the plugin to move to, such as bft; the channel keeps its consenters')
    .option('--dry-run', 'show the plan without changing any channel')
    .option('--abort', 'leave maintenance mode under the current plugin; possible until the handover')
    .option('--allow-weaker', 'confirm a move to a plugin that tolerates fewer faults')
    .option('--signed-by <organizations>', 'organizations whose administrators sign (default: all with local keys)')
    .option(
      '-o, --output <file>',
      'write the signed updates instead of sending them; with --file, review them and add signatures',
    )
    .option('--file <file>', 'use the signatures in a file that --output wrote')
    .option('--timeout <seconds>', 'how long a step may make no progress (default: 30)')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      `
A running \`heddle up\` does the migration while it serves clients. Nodes in separate processes must be running with the edited
file. If a network without node addresses is stopped, this command starts it, migrates and stops it again.
In a consortium, an organization with an orderer starts the file, others sign it, and one with an orderer runs it.
${example(
  'heddle channel migrate --dry-run',
  'heddle channel migrate --yes',
  'heddle channel migrate --to bft --output migration.yaml',
  'heddle channel migrate --file migration.yaml --output migration.yaml',
  'heddle channel migrate --file migration.yaml',
)}`,
    )
    .action(async (options: MigrateCommandOptions) => (await import('../actions/migrate.ts')).migrate(options, output))
  channel
    .command('found')
    .description("create a channel's genesis block from the public bundles of its members; needs no key and no network.yaml")
    .argument('<name>', 'lowercase letters, digits, dots and dashes, starting with a letter')
    .argument('<bundles...>', 'files written by `heddle org export`')
    .option('--ordering <plugin>', 'raft, bft, kafka, solo or another ordering plugin (default: raft)')
    .option(
      '--settings <file>',
      "YAML or JSON with the channel's batch, capabilities, policies, acls and ordering, as in network.yaml",
    )
    .option('-o, --output <file>', 'file to create (default: NAME.block)')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle channel found main buyer.json seller.json notary.json -o main.block'))
    .action(async (name: string, bundles: string[], options: FoundOptions) =>
      (await import('../actions/founding.ts')).found(name, bundles, options, output),
    )
  channel
    .command('join')
    .description('check that a genesis block lists this organization unchanged, store it, and join the nodes that are running')
    .argument('<genesis>', 'file with the genesis block')
    .argument('[config-block]', 'for an organization or orderer that was admitted later: a config block that lists it')
    .option(...CONFIG)
    .option('--hash <hex>', 'refuse the genesis block unless it has this hash')
    .option(
      '--config-hash <hex>',
      'refuse the config block unless it has this hash; with two blocks, give both hashes or neither',
    )
    .option('--replace', 'replace a forged config block, even with one that is not newer; requires both hashes')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle channel join main.block --hash HASH',
        'heddle channel join main.block admitted.block --hash HASH --config-hash HASH',
      ),
    )
    .action(async (genesis: string, later: string | undefined, options: JoinOptions) =>
      (await import('../actions/founding.ts')).join(genesis, later, options, output),
    )
  channel
    .command('create')
    .description('add a channel to network.yaml, create its genesis block, and join nodes that run in separate processes')
    .argument('<name>', 'lowercase letters, digits, dots and dashes, starting with a letter')
    .option(...CONFIG)
    .option('--organizations <names>', 'member organizations, such as Org1,Org2 (default: all)')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle channel create audit --organizations Org1'))
    .action(async (name: string, options: CreateChannelOptions) =>
      (await import('../actions/channel.ts')).create(name, options, output),
    )
  channel
    .command('recover')
    .description('make stopped orderers continue from the longest remaining chain, after a majority was lost or restored')
    .option(...CONFIG)
    .option('--channel <name>', 'channel (default: the only one)')
    .option(
      '--lost <nodes>',
      'nodes that are permanently lost, separated by commas; @MSPID names all nodes of an organization',
      collect,
    )
    .option('--node <name>', 'orderer that recovers (repeatable; default: the remaining ones on this machine)', collect)
    .option(
      '--set-aside <block>',
      "give up the orderer's blocks from this number on, because the other nodes have another chain",
      Number,
    )
    .option(
      '--peer-height <blocks>',
      'the greatest height of any peer; it answers for peers that are silent or claim more, and 1 means a new channel',
      Number,
    )
    .option('--cancel', 'withdraw a recovery that has not completed')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle channel recover --channel main --lost orderer0.seller,orderer0.carrier'))
    .action(async (options: RecoverCommandOptions) => (await import('../actions/recover.ts')).recover(options, output))
}
