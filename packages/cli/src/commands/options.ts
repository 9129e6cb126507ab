import { existsSync } from 'node:fs'
import process from 'node:process'
import type { Command } from 'commander'
import { findDevConfig } from '../dev/client-config.ts'

/** The option that names the configuration file. */
export const CONFIG = ['-c, --config <file>', 'network.yaml or network.json', 'network.yaml'] as const

/** Formats example command lines for the end of a help text. */
export function example(...lines: readonly string[]): string {
  return `\n${lines.length > 1 ? 'Examples' : 'Example'}:\n${lines.map((line) => `  $ ${line}\n`).join('')}`.trimEnd()
}

/** Adds the option that names a network's file. Without a network.yaml, the default is the file of `heddle dev`. */
export function withNetwork(command: Command): Command {
  return command.option(...CONFIG).hook('preAction', () => {
    if (command.getOptionValueSource('config') !== 'default' || existsSync(CONFIG[2])) return
    command.setOptionValue('config', findDevConfig(process.cwd()) ?? CONFIG[2])
  })
}

/** Adds the options of a command that connects to a running network. */
export function withClient(command: Command, defaultUser = "the organization's first client"): Command {
  return withNetwork(command)
    .option(
      '--organization <name>',
      'organization to act as, by name or MSP ID (default: the first whose keys are here; the owner of --peer, except in submit, query and bench)',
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
