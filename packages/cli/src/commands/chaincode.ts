import { type Command, Option } from 'commander'
import type { DefinitionOptions, PackageOptions } from '../actions/chaincode.ts'
import type { DeployOptions } from '../actions/deploy.ts'
import type { ClientOptions } from '../network/client.ts'
import type { Output } from '../output.ts'
import { ACCEPT_DATA_LOSS, CONFIG, example, NO_TLS, withClient } from './options.ts'

type Json = { readonly json?: true }

/** `heddle chaincode ...` */
export function chaincodeCommand(program: Command, output: Output): void {
  const chaincode = program
    .command('chaincode')
    .description('manage the Fabric chaincode lifecycle as an administrator: package, install, approve, commit, query')
  chaincode
    .command('package')
    .description('create a reproducible Fabric chaincode package from a folder or a chaincode server address')
    .argument('[folder]', 'Node.js, Go or Java chaincode folder (omit with --server)')
    .option('--label <label>', 'package label (default: name_version from package.json, or FOLDER_1.0)')
    .option('--vendor', 'include the installed production dependencies, for peers that cannot reach a registry')
    .option(
      '--contract <name-or-module>',
      "the typed contract that the package runs; adds its schemas, so that an approval on Fabric's peers can check an upgrade",
    )
    .option('--server <host:port>', 'package a chaincode server address (type ccaas) instead of a folder')
    .option('--tls-root <file>', 'TLS root certificate of the chaincode server (PEM)')
    .addOption(new Option(...NO_TLS).conflicts('tlsRoot'))
    .option('-o, --output <file>', 'file to write (default: LABEL.tar.gz)')
    .option('--force', 'overwrite an existing file')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle chaincode package ./orders --label orders_1',
        'heddle chaincode package ./settlement --contract cash',
        'heddle chaincode package --server orders.example.com:9999 --tls-root ca.pem --label orders_1',
      ),
    )
    .action(async (folder: string | undefined, options: PackageOptions) =>
      (await import('../actions/chaincode.ts')).packageChaincode(folder, options, output),
    )
  chaincode
    .command('deploy')
    .description('deploy the chaincodes in network.yaml to nodes that run in separate processes')
    .option(...CONFIG)
    .option(...ACCEPT_DATA_LOSS)
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle chaincode deploy'))
    .action(async (options: DeployOptions) => (await import('../actions/deploy.ts')).deploy(options, output))
  withClient(chaincode.command('install'))
    .description('install a package on a peer, which builds and starts it once, and print its package ID')
    .argument('<package>', 'tar.gz from `heddle chaincode package` or `peer lifecycle chaincode package`')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle chaincode install orders_1.tar.gz --organization Org2'))
    .action(async (file: string, options: ClientOptions & Json) =>
      (await import('../actions/chaincode.ts')).install(file, options, output),
    )
  withDefinition(withClient(chaincode.command('approve')))
    .description('approve a definition for an organization: the committed one if it is not yet approved, otherwise the next')
    .option('--package-id <id>', 'installed package for the organization to run (default: the current one, or none)')
    .option(...ACCEPT_DATA_LOSS)
    .addHelpText('after', example('heddle chaincode approve orders --package-id orders_1:9f... --organization Org2'))
    .action(async (name: string, options: DefinitionOptions) =>
      (await import('../actions/chaincode.ts')).approve(name, options, output),
    )
  withDefinition(withClient(chaincode.command('readiness')))
    .description('show which organizations have approved a definition and how the others differ')
    .addHelpText('after', example('heddle chaincode readiness orders --sequence 2'))
    .action(async (name: string, options: DefinitionOptions) =>
      (await import('../actions/chaincode.ts')).readiness(name, options, output),
    )
  withDefinition(withClient(chaincode.command('commit')))
    .description('commit a sufficiently approved definition to the channel')
    .addHelpText('after', example('heddle chaincode commit orders --sequence 2 --chaincode-version 2.0'))
    .action(async (name: string, options: DefinitionOptions) =>
      (await import('../actions/chaincode.ts')).commit(name, options, output),
    )
  withClient(chaincode.command('query'))
    .description('list the chaincodes installed on a peer, approved by its organization, or committed to the channel')
    .argument('<what>', 'installed, approved, committed or collections')
    .argument('[name]', 'chaincode name (default: all)')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle chaincode query installed', 'heddle chaincode query committed orders --json'))
    .action(async (what: string, name: string | undefined, options: ClientOptions & Json) =>
      (await import('../actions/chaincode.ts')).query(what, name, options, output),
    )
}

/** Adds the arguments that describe a chaincode definition. */
function withDefinition(command: Command): Command {
  return command
    .argument('<name>', 'chaincode name')
    .option('--sequence <number>', 'definition sequence (default: the next one)')
    .option('--chaincode-version <version>', 'chaincode version (default: the current one, or 1.0)')
    .option(
      '--endorsement <policy>',
      "endorsement policy, such as AND('Org1MSP.peer','Org2MSP.peer'), or the path of a channel policy (default: the current one)",
    )
    .option(
      '--collections-config <file>',
      "private data collections, in the format of Fabric's collections_config.json (default: the current ones)",
    )
    .option('--init-required', 'require a call to Init before any other invocation (default: as currently)')
    .option('--no-init-required', 'no longer require a call to Init')
    .option('--json', 'print one JSON object')
}
