import { existsSync } from 'node:fs'
import process from 'node:process'
import type { Command } from 'commander'
import { findDevConfig, isDevConfig } from '../dev/client-config.ts'
import type { Output } from '../output.ts'
import { CONFIG } from './options.ts'

const OWN_FILE = 'write a network.yaml with `heddle init`'
const RUNS_NODES = `it runs all of its nodes itself. For another network, ${OWN_FILE}`
const IS_LOCAL = `its keys and addresses are for this machine only. For a network that others can join, ${OWN_FILE}`
const IS_DISPOSABLE =
  'its ledgers are disposable. Start it again, with --keep to continue them or --fork to start from a snapshot'

/** The commands that write their network file, and so never look for one. */
const CREATING = ['org init', 'follow', 'import']

/** The commands that do not apply to the network of `heddle dev`, with the reasons. */
const NOT_FOR_DEV: Readonly<Record<string, string>> = {
  up: RUNS_NODES,
  'node start': RUNS_NODES,
  'node prepare': RUNS_NODES,
  'node rebuild': IS_DISPOSABLE,
  'node retry': IS_DISPOSABLE,
  backup: IS_DISPOSABLE,
  restore: IS_DISPOSABLE,
  'channel recover': IS_DISPOSABLE,
  'deploy compose': IS_LOCAL,
  'deploy kubernetes': IS_LOCAL,
  'org export': IS_LOCAL,
  'channel join': IS_LOCAL,
  'channel migrate': `it always orders with solo. To try another consensus, ${OWN_FILE}`,
  'channel update --addresses': 'it publishes its addresses when it starts; choose their host with --advertise',
  'chaincode deploy': 'it deploys the folders that it was started with whenever they change',
  'ca renew-authority': 'it creates new CAs whenever it starts without --keep',
}

/** Returns the network file to use if none is named: network.yaml, or else the file of a running `heddle dev`. */
export function defaultNetworkFile(output: Output): string {
  const dev = findDevConfig(process.cwd())
  if (dev === undefined || !existsSync(CONFIG[2])) return dev ?? CONFIG[2]
  output.log(`using ${CONFIG[2]}; the file of the running \`heddle dev\` is ${dev}`)
  return CONFIG[2]
}

/**
 * Sets the option `--config` of a command that is about to run, unless it was given.
 *
 * @throws CommandError COMMAND_NOT_FOR_DEV
 */
export async function findNetwork(command: Command, output: Output): Promise<void> {
  const path = command.parent?.parent ? `${command.parent.name()} ${command.name()}` : command.name()
  if (command.getOptionValueSource('config') === 'default' && !CREATING.includes(path))
    command.setOptionValue('config', defaultNetworkFile(output))
  const { config, addresses } = command.opts<{ config?: string; addresses?: readonly string[] }>()
  const name = addresses === undefined ? path : `${path} --addresses`
  if (config === undefined || !Object.hasOwn(NOT_FOR_DEV, name) || !isDevConfig(config)) return
  const { CommandError } = await import('../errors.ts')
  const message = `\`heddle ${name}\` does not apply to \`heddle dev\`, because ${NOT_FOR_DEV[name]}`
  throw new CommandError('COMMAND_NOT_FOR_DEV', message, { command: name, config })
}
