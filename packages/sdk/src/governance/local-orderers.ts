import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { type ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { type NetworkConfig } from '@heddle/core/internal/config/definition'
import { certificateIn, mspFolderOf } from '../clients/peers-and-users.ts'

/**
 * Reads an orderer's certificate (PEM) from the data folder.
 *
 * @throws ConnectError CONNECT_NO_IDENTITY
 */
export async function ordererCertificate({ folder = '' }: NetworkConfig, organization: string, node: string): Promise<string> {
  return (await certificateIn(mspFolderOf(folder, 'orderer', organization, 'orderer', node), node)).certificate
}

/** Returns the identities of the orderers whose certificates are in the data folder, and of those that other organizations list. */
export async function ordererIdentities(
  network: NetworkConfig,
  { organizations }: ChannelConfig,
): Promise<readonly Uint8Array[]> {
  const others = organizations.orderer.filter(({ mspId }) => !network.orderers.some((each) => each.mspId === mspId))
  const listed = others.flatMap(({ mspId, nodes }) => nodes.map(({ certificate }) => serializeIdentity(mspId, certificate)))
  const own = (network.folder === undefined ? [] : network.orderers).flatMap(({ name, mspId, nodes }) =>
    nodes.map((node) =>
      ordererCertificate(network, name, node).then(
        (certificate) => [serializeIdentity(mspId, certificate)],
        () => [],
      ),
    ),
  )
  return [...(await Promise.all(own)).flat(), ...listed]
}
