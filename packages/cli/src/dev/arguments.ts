import { resolve } from 'node:path'
import type { ChaincodeDefinition } from '@heddle/core'
import { CommandError } from '../errors.ts'

/**
 * Validates the number of organizations and the chaincode servers given to `heddle dev`.
 *
 * @param names the chaincodes that the command runs itself
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function devArguments(
  options: {
    readonly organizations: string
    readonly endorsement?: string
    readonly collectionsConfig?: string
    readonly name?: readonly string[]
  },
  servers: readonly string[],
  names: readonly string[],
): { organizations: number; chaincodes: Record<string, ChaincodeDefinition> } {
  const organizations = Number(options.organizations)
  if (!Number.isInteger(organizations) || organizations < 1 || organizations > 16)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--organizations ${options.organizations}: expected a number from 1 to 16`)
  const chaincodes: Record<string, ChaincodeDefinition> = {}
  for (const each of servers) {
    const [, name, address] = /^([\w-]+)=(\S+:\d{1,5})$/.exec(each) ?? []
    if (name === undefined || address === undefined)
      throw new CommandError('COMMAND_BAD_ARGUMENT', `--chaincode-server ${each}: expected name=host:port`)
    chaincodes[name] = {
      server: { address },
      ...(options.endorsement === undefined ? {} : { endorsement: options.endorsement }),
      ...(options.collectionsConfig === undefined ? {} : { collections: resolve(options.collectionsConfig) }),
    }
  }
  const extraName = names.length === 0 ? undefined : options.name?.[names.length]
  if (extraName !== undefined) throw new CommandError('COMMAND_BAD_ARGUMENT', `--name ${extraName}: more names than folders`)
  const duplicate = [...names, ...Object.keys(chaincodes)].find((name, i, all) => all.indexOf(name) < i)
  if (duplicate !== undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `two chaincodes are named ${duplicate}; pass --name once for each folder`)
  return { organizations, chaincodes }
}
