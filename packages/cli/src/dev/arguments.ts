import { isIP } from 'node:net'
import { resolve } from 'node:path'
import type { ChaincodeDefinition } from '@heddle/sdk'
import { isWildcardAddress } from '@heddle/sdk/host'
import { plainTextServer } from '../chaincode/server-address.ts'
import { CommandError } from '../errors.ts'
import { HOST } from './test-network.ts'

/**
 * Validates the chaincode names and servers given to `heddle dev`, and returns the definitions of the servers.
 *
 * @param names the chaincodes that the command runs itself
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function serverChaincodes(
  options: {
    readonly endorsement?: string
    readonly collectionsConfig?: string
    readonly tls?: boolean
  },
  servers: readonly string[],
  names: readonly string[],
): Record<string, ChaincodeDefinition> {
  const chaincodes: Record<string, ChaincodeDefinition> = {}
  for (const each of servers) {
    const [, name, address] = /^([\w-]+)=(\S+:\d{1,5})$/.exec(each) ?? []
    if (name === undefined || address === undefined)
      throw new CommandError('COMMAND_BAD_ARGUMENT', `--chaincode-server ${each}: expected name=host:port`)
    chaincodes[name] = {
      server: plainTextServer('--chaincode-server', address, options.tls),
      ...(options.endorsement === undefined ? {} : { endorsement: options.endorsement }),
      ...(options.collectionsConfig === undefined ? {} : { collections: resolve(options.collectionsConfig) }),
    }
  }
  const duplicate = [...names, ...Object.keys(chaincodes)].find((name, i, all) => all.indexOf(name) < i)
  if (duplicate !== undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `two chaincodes are named ${duplicate}; pass --name once for each folder`)
  return chaincodes
}

/** The hosts of the peers and the orderer. */
export interface DevHosts {
  readonly listen: string
  /** For clients on this machine. */
  readonly local: string
  /** For clients in containers or on other machines, if there are any. */
  readonly remote: string | undefined
}

/** @throws CommandError COMMAND_BAD_ARGUMENT */
export function devHosts({ listen, advertise }: { readonly listen?: string; readonly advertise?: string }): DevHosts {
  if (advertise !== undefined && (isWildcardAddress(advertise) || !(isIP(advertise) || /^[\w.-]{1,253}$/.test(advertise))))
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `--advertise ${advertise}: expected a host that clients can reach, without a port`,
    )
  if (listen === undefined) return { listen: HOST, local: HOST, remote: advertise }
  if (!isIP(listen)) throw new CommandError('COMMAND_BAD_ARGUMENT', `--listen ${listen}: expected an IP address without a port`)
  return isWildcardAddress(listen)
    ? { listen, local: HOST, remote: advertise ?? 'host.docker.internal' }
    : { listen, local: listen, remote: advertise ?? listen }
}
