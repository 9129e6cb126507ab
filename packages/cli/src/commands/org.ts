import type { Command } from 'commander'
import type { ExportOptions, OrgInitOptions } from '../actions/org.ts'
import type { Output } from '../output.ts'
import { CONFIG, collect, example } from './options.ts'

/** `heddle org init` and `export`. */
export function orgCommand(program: Command, output: Output): void {
  const org = program.command('org').description('set up one organization of a consortium, and export its public bundle')
  org
    .command('init')
    .description('write a network.yaml for one organization, and create its keys or adopt its existing MSP folders')
    .argument('<name>', 'name of the organization, such as Buyer')
    .option(...CONFIG)
    .option(
      '--host <host>',
      'name or IP address at which other organizations reach the nodes, or NODE=HOST for one node; *.DOMAIN gives each node its own name and all one port; repeatable (default: 127.0.0.1)',
      collect,
    )
    .option('--listen <host>', 'local address to listen on (default: 0.0.0.0, or the host if that is a loopback address)')
    .option('--port <number>', 'first of consecutive ports: three for each orderer, then two for each peer (default: 7050)')
    .option('--peers <count>', 'number of peers; 0 with --orderers makes an orderer-only organization (default: 1)')
    .option('--orderers <count>', 'number of orderers (default: 0)')
    .option('--ordering <plugin>', "the orderers' plugin, such as raft, bft, kafka or solo (default: raft)")
    .option('--brokers <addresses>', 'with --ordering kafka, the brokers, such as kafka1:9092,kafka2:9092')
    .option('--ca', 'add a CA service, at which the nodes renew their certificates')
    .option('--msp-id <id>', 'MSP ID (default: the name followed by MSP)')
    .option('--key-type <type>', "the members' keys: p256, or ed25519 for channels with the capability V3_0 (default: p256)")
    .option('--msp <folder>', 'adopt the folder of an organization from cryptogen or Fabric CA, with the nodes in it')
    .option('--identity <file>', "YAML or JSON file with the 'identity' section, such as the PKCS#11 plugin and its options")
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      example(
        'heddle org init Buyer --host buyer.example.com --peers 2 --orderers 1',
        "heddle org init Buyer --host '*.buyer.example.com' --port 443 --peers 2 --orderers 3 --ca",
        'heddle org init Notary --host notary.example.com --peers 0 --orderers 1',
        'heddle org init Org1 --host peer0=peer0.org1.example.com --msp organizations/peerOrganizations/org1.example.com',
      ),
    )
    .action(async (name: string, options: OrgInitOptions) => (await import('../actions/org.ts')).init(name, options, output))
  org
    .command('export')
    .description("write an organization's public bundle: its MSP, TLS roots and nodes, without any private key")
    .option(...CONFIG)
    .option('--organization <name>', 'organization to export, if the file lists several')
    .option('-o, --output <file>', 'file to write (default: standard output)')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle org export -o buyer.json'))
    .action(async (options: ExportOptions) => (await import('../actions/org.ts')).exportOrganization(options, output))
}
