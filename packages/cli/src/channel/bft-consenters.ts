import type { Config } from '@heddle/api/model'
import { presentedCertificate } from '@heddle/identity-x509'
import { configEdits, type NetworkConfig, serializeIdentity } from '@heddle/sdk'
import { CommandError } from '../errors.ts'
import { certificateOf } from '../network/client.ts'

/**
 * Adds an orderer from network.yaml to the consenters of a BFT channel, or gives its entry the certificate
 * that is now in the data folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT; ChannelError CHANNEL_BAD_DEFINITION
 */
export async function withBftConsenter(
  config: Config,
  step: 'add' | 'recertify',
  name: string,
  network: NetworkConfig,
): Promise<Config> {
  const bad = (why: string) => new CommandError('COMMAND_BAD_ARGUMENT', `--${step} ${name}: ${why}`, { name })
  const mapping = configEdits.readConsenterMapping(config)
  if (mapping.length === 0) throw bad('the channel is not a BFT channel')
  const owner = network.orderers.find(({ nodes }) => nodes.includes(name))
  if (owner === undefined) throw bad(`expected one of ${network.orderers.flatMap(({ nodes }) => nodes).join(', ')}`)
  const { mspId } = owner
  const identity = async () =>
    serializeIdentity(mspId, (await certificateOf(network.folder ?? '', 'orderer', owner.name, name)).toString())
  if (step === 'add') {
    const address = network.nodes.find((each) => each.name === name)?.address
    return configEdits.addConsenter(config, { name, mspId, identity: await identity(), ...(address && { address }) })
  }

  // The entry may have an earlier key or address of the node, but every certificate of a node carries its name.
  const found = mapping.find(
    (each) => each.mspId === mspId && presentedCertificate(Buffer.from(each.identity).toString()).commonName === name,
  )
  if (found === undefined) throw bad('it is not a consenter of the channel')
  return configEdits.setConsenterIdentity(config, found.id, await identity())
}
