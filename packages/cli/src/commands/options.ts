import type { Command } from 'commander'

/** The option that names the configuration file. */
export const CONFIG = ['-c, --config <file>', 'network.yaml or network.json', 'network.yaml'] as const

/** Formats example command lines for the end of a help text. */
export function example(...lines: readonly string[]): string {
  return `\n${lines.length > 1 ? 'Examples' : 'Example'}:\n${lines.map((line) => `  $ ${line}\n`).join('')}`.trimEnd()
}

/** Adds the options of a command that connects to a running network. */
export function withClient(command: Command, defaultUser = "the organization's first client"): Command {
  return command
    .option(...CONFIG)
    .option('--organization <name>', 'organization to act as (default: the first)')
    .option('--as <user>', `user to act as (default: ${defaultUser})`)
    .option('--peer <name>', "peer to connect to (default: the organization's first peer that serves clients)")
    .option('--channel <name>', 'channel (default: the first)')
}

/** Collects the values of a repeatable option. */
export function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value]
}
