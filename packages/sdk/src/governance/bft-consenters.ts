import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { Config } from '@heddle/api/model'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { presentedCertificate } from '@heddle/identity-x509'
import { addConsenter, readConsenterMapping, setConsenterIdentity } from '../channel-config/edit-config.ts'
import { badEdit } from './bad-edit.ts'
import { ordererCertificate } from './local-orderers.ts'

/**
 * Adds an orderer from network.yaml to the consenters of a BFT channel, or gives its entry the certificate
 * that is now in the data folder.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT; ChannelError CHANNEL_BAD_DEFINITION
 */
export async function withBftConsenter(
  config: Config,
  step: 'add' | 'recertify',
  name: string,
  network: NetworkConfig,
): Promise<Config> {
  const bad = (why: string) => badEdit(step, name, why)
  const mapping = readConsenterMapping(config)
  if (mapping.length === 0) throw bad('the channel is not a BFT channel')
  const owner = network.orderers.find(({ nodes }) => nodes.includes(name))
  if (owner === undefined) throw bad(`expected one of ${network.orderers.flatMap(({ nodes }) => nodes).join(', ')}`)
  const { mspId } = owner
  const identity = async () => serializeIdentity(mspId, await ordererCertificate(network, owner.name, name))
  if (step === 'add') {
    const address = network.nodes.find((each) => each.name === name)?.address
    return addConsenter(config, { name, mspId, identity: await identity(), ...(address && { address }) })
  }

  // The entry may have an earlier key or address of the node, but every certificate of a node carries its name.
  const found = mapping.find(
    (each) => each.mspId === mspId && presentedCertificate(Buffer.from(each.identity).toString()).commonName === name,
  )
  if (found === undefined) throw bad('it is not a consenter of the channel')
  return setConsenterIdentity(config, found.id, await identity())
}
