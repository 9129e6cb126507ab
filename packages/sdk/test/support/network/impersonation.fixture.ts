import { type Config, type ConfigGroup, FabricMSPConfig, MSPConfig, SerializedIdentity } from '@heddle/api/model'
import { type ClientIdentity } from '@heddle/client'
import { configEdits } from '@heddle/sdk/admin'

export type Edit = (config: Config) => Config
type MspEdit = (msp: FabricMSPConfig, config: Config) => FabricMSPConfig

const mspIn = (group: ConfigGroup): FabricMSPConfig =>
  FabricMSPConfig.decode(MSPConfig.decode(group.values.get('MSP')!.value).config)
const groupsOf = (config: Config) => config.channelGroup!.groups.get('Application')!.groups

/** Returns the name and the group of an organization, whose group may have been renamed. */
export function groupOf(config: Config, organization: string): [string, ConfigGroup] {
  return [...groupsOf(config)].find(([, group]) => mspIn(group).name === `${organization}MSP`)!
}

export const mspOf = (config: Config, organization: string): FabricMSPConfig => mspIn(groupOf(config, organization)[1])

export const definitionOf = (msp: FabricMSPConfig): Uint8Array => MSPConfig.encode({ config: FabricMSPConfig.encode(msp) })

/** Edits an MSP in place, which by default needs the signature of its own administrator. */
export function editMsp(organization: string, edit: MspEdit): Edit {
  return (config) => {
    groupOf(config, organization)[1].values.get('MSP')!.value = definitionOf(edit(mspOf(config, organization), config))
    return config
  }
}

/** Replaces an organization's group by one with another name, which needs only a majority of the members. A second call restores the name. */
export function replaceGroup(organization: string, edit: MspEdit = (msp) => msp): Edit {
  return (config) => {
    const [name, group] = groupOf(editMsp(organization, edit)(config), organization)
    groupsOf(config).delete(name)
    groupsOf(config).set(name === organization ? `${name}x` : organization, group)
    return config
  }
}

export function remove(organization: string): Edit {
  return (config) => configEdits.removeOrganization(config, 'application', groupOf(config, organization)[0])
}

/** Adds the CA of another organization to an MSP. */
export function withRootOf(organization: string): MspEdit {
  return (msp, config) => ({ ...msp, rootCerts: [...msp.rootCerts, ...mspOf(config, organization).rootCerts] })
}

/** Presents a certificate under the MSP ID of another organization. */
export function posingAs(organization: string, { identity, signer }: ClientIdentity): ClientIdentity {
  const mspId = `${organization}MSP`
  return { mspId, identity: SerializedIdentity.encode({ ...SerializedIdentity.decode(identity), mspid: mspId }), signer: signer! }
}
