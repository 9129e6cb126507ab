import { loadConfigFile } from '@heddle/sdk'
import { userTls } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { Chain } from './chain.ts'
import { type ClientOptions, connectTo, signerOf } from './client.ts'
import { openIdentityOf } from './identity.ts'
import { ordererChain } from './orderer-chain.ts'
import { localOrderer } from './orderer-services.ts'
import { peerChain } from './peer-chain.ts'
import { organizationOf, organizationsOf, unknownChoice } from './selection.ts'

/** Selects the user, the channel, and a peer or an orderer. */
export interface ChainOptions extends ClientOptions {
  readonly orderer?: string
}

/**
 * Connects to a peer of the organization, or to an orderer if the options name one or the organization has only orderers.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_NO_SERVICE, COMMAND_NO_IDENTITY
 */
export async function openChain(options: ChainOptions): Promise<Chain> {
  if (options.peer !== undefined && options.orderer !== undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'specify either --peer or --orderer')
  const network = await loadConfigFile(options.config)
  const organization = organizationOf(network, options.organization, '', options.as)
  const all = organizationsOf(network)
  const orderers = all.filter(({ kind }) => kind === 'orderer')
  const own = orderers.find(({ name }) => name === organization.name)
  const hasPeers = organization.kind === 'peer' && organization.nodes.length > 0
  if (options.orderer === undefined && (hasPeers || own === undefined || options.peer !== undefined))
    return peerChain(await connectTo(options))
  const node = options.orderer ?? own!.nodes.find((name) => network.services.some((each) => each.name === name)) ?? own!.nodes[0]!
  const owner = orderers.find(({ nodes }) => nodes.includes(node))
  if (owner === undefined)
    throw unknownChoice(
      'orderer',
      node,
      orderers.flatMap(({ nodes }) => nodes),
    )
  const user = options.as ?? 'admin'
  const identity = await openIdentityOf(network)
  const reader = await signerOf(identity.provider, network.folder ?? '', organization, user)
  const tls = await userTls(network.folder ?? '', organization.kind, organization.name, user)
  return ordererChain(network, identity, await localOrderer(network, owner.name, node, tls), reader, options.channel)
}
