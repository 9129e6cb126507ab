import type { Config } from '@heddle/api/model'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'

/** Returns the MSP ids of a channel's organizations, omitting MSPs in an identity plugin's own format. */
export function mspIdsIn({ channelGroup }: Config): ReadonlySet<string> {
  const organizations = [...(channelGroup?.groups.values() ?? [])].flatMap(({ groups }) => [...groups.values()])
  return new Set(organizations.flatMap(({ values }) => mspIdOf(values.get('MSP')?.value) ?? []))
}

function mspIdOf(msp: Uint8Array | undefined): string | undefined {
  try {
    return msp && FabricMSPConfig.decode(MSPConfig.decode(msp).config).name
  } catch {
    return undefined
  }
}

/** Returns the name of an organization's group in one section of a config: the group with its MSP, whatever that is called. */
export function groupNameOf(
  { channelGroup }: Config,
  section: 'Application' | 'Orderer',
  { mspId, group }: { readonly mspId: string; readonly group: string },
): string | undefined {
  const groups = [...(channelGroup?.groups.get(section)?.groups ?? [])]
  // An MSP in an identity plugin's own format does not show its ID.
  return groups.find(([name, { values }]) => (mspIdOf(values.get('MSP')?.value) || (name === group && mspId)) === mspId)?.[0]
}
