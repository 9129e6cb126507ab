import type { Command } from 'commander'

/** The option that names the configuration file. `findNetwork` may replace its default. */
export const CONFIG = ['-c, --config <file>', 'network.yaml or network.json', 'network.yaml'] as const

/** The option of a command that reads blocks without a network file. */
export const IDENTITY = [
  '--identity <plugin>',
  "the network's identity plugin: its name, its path, or a network.yaml that configures it (default: x509)",
] as const

/** Formats example command lines for the end of a help text. */
export function example(...lines: readonly string[]): string {
  return `\n${lines.length > 1 ? 'Examples' : 'Example'}:\n${lines.map((line) => `  $ ${line}\n`).join('')}`.trimEnd()
}

/** Adds the options of a command that connects to a running network. */
export function withClient(command: Command, defaultUser = "the organization's first client"): Command {
  return command
    .option(...CONFIG)
    .option(
      '--organization <name>',
      'organization to act as, by name or MSP ID (default: the first that has the user here; the owner of --peer, except in submit, query and bench)',
    )
    .option('--as <user>', `user to act as (default: ${defaultUser})`)
    .option('--peer <name>', "peer to connect to (default: the organization's first peer that serves clients)")
    .option('--channel <name>', 'channel (default: the first)')
}

/** Adds the options of a command that only reads a node's blocks, so that the node may also be an orderer. */
export function withChain(command: Command, defaultUser?: string): Command {
  return withClient(command, defaultUser).option(
    '--orderer <name>',
    'orderer to connect to instead of a peer (default for an organization without peers: its first)',
  )
}

/** Collects the values of a repeatable option. */
export function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value]
}

export const ACCEPT_DATA_LOSS = [
  '--accept-data-loss',
  'go on even if a typed contract no longer fits the data of its deployed version',
] as const

/** The option of a command that takes the address of a chaincode server. */
export const NO_TLS = ['--no-tls', 'allow plain text to a chaincode server beyond loopback'] as const
