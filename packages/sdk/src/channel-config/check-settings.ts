import { ChannelError } from '@heddle/api/internal/channel/errors'
import { ACLs } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { aclResourceProblem, policyNameProblem } from './setting-problems.ts'

/**
 * Rejects an update that introduces a setting which network.yaml would refuse. What the update does not change is not checked, because a
 * channel of Fabric may have had it from the start.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION
 */
export function checkNewSettings(current: ChannelConfig, next: ChannelConfig): void {
  const refuse = (name: string, problem: string | undefined): void => {
    if (problem !== undefined) throw new ChannelError('CHANNEL_BAD_DEFINITION', `${name} ${problem}`, { name })
  }
  const [before, after] = [namesIn(current), namesIn(next)]
  for (const resource of after.resources) if (!before.resources.has(resource)) refuse(resource, aclResourceProblem(resource))
  for (const name of after.policies)
    if (!before.policies.has(name)) refuse(`/Channel/Application/${name}`, policyNameProblem(name, [...next.acls.values()]))
}

function namesIn({ config }: ChannelConfig): { readonly resources: Set<string>; readonly policies: Set<string> } {
  const application = config.channelGroup?.groups.get('Application')
  const { acls } = ACLs.decode(application?.values.get('ACLs')?.value ?? new Uint8Array(0))
  return { resources: new Set(acls.keys()), policies: new Set(application?.policies.keys()) }
}
