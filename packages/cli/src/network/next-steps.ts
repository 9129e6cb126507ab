import type { ChannelConfig } from '@heddle/sdk'
import { outdatedOrdererAddresses } from '@heddle/sdk/cli'
import type { LifecycleClient } from '@heddle/sdk/host'
import { blockSignerProblems, channelMembers } from '@heddle/sdk/host'
import type { Chain } from './chain.ts'
import { lifecycleOf } from './grpc-connection.ts'
import { membersIn, newMembers } from './new-members.ts'

/** Returns instructions for what remains to be done after a config update. */
export async function nextSteps(
  { network, channel, peer }: Chain,
  {
    config: file,
    add = [],
    remove = [],
  }: { readonly config: string; readonly add?: readonly string[]; readonly remove?: readonly string[] },
  before: ChannelConfig,
  after: ChannelConfig,
): Promise<readonly string[]> {
  const steps = admissionSteps(before, after, new Set([...network.organizations, ...network.orderers].map(({ mspId }) => mspId)))
  const known = blockSignerProblems(before)
  for (const problem of blockSignerProblems(after).filter((each) => !known.includes(each)))
    steps.push(`${problem}; run \`heddle channel update --channel ${channel} --block-signers\``)
  const members = membersIn(after.config, network)
  const written = network.channels.find(({ name }) => name === channel)?.organizations ?? []
  if (!network.consortium && (members.length !== written.length || !members.every((name) => written.includes(name))))
    steps.push(
      `update ${file}: set \`organizations: [${members.join(', ')}]\` under channels.${channel}, and distribute the file to the nodes`,
    )
  const isOfOrderers = [...add, ...remove].some((name) => network.orderers.some(({ nodes }) => nodes.includes(name)))
  for (const name of isOfOrderers ? outdatedOrdererAddresses(after, network) : [])
    steps.push(
      `the addresses of ${name} that clients read from the channel differ from those in ${file}; run \`heddle channel update --channel ${channel} --addresses ${name}\``,
    )
  if (peer === undefined) return steps
  const added = newMembers(network, before.config, after.config)
  // The update has succeeded, so an unreachable peer must not make the command fail.
  for (const { name, mspId } of network.organizations.filter((each) => added.includes(each.name)))
    for (const chaincode of await notApprovedBy(lifecycleOf(peer), mspId).catch(() => []))
      steps.push(
        `the peers of ${name} cannot endorse ${chaincode} until it is approved: \`heddle chaincode approve ${chaincode} --channel ${channel} --organization ${name}\``,
      )
  return steps
}

/** Returns the committed chaincodes that an organization has not approved, which its peers do not run. */
async function notApprovedBy(lifecycle: LifecycleClient, mspId: string): Promise<readonly string[]> {
  const missing: string[] = []
  for (const { name } of await lifecycle.definitions())
    if ((await lifecycle.definition(name))?.approvals.get(mspId) !== true) missing.push(name)
  return missing
}

/** Returns what organizations that were admitted from their bundles must do. */
function admissionSteps(before: ChannelConfig, after: ChannelConfig, local: ReadonlySet<string>): string[] {
  const { channel } = after
  const admitted = channelMembers(after).filter(({ mspId }) => !before.membership.mspIds.includes(mspId) && !local.has(mspId))
  const fetch = (block: string, file: string) => `\`heddle channel fetch ${block} --channel ${channel} -o ${file}\``
  const joins = [...new Set(admitted.map(({ name }) => name))].map(
    (name) =>
      `run ${fetch('genesis', `${channel}.block`)} and ${fetch('config', 'admitted.block')}, and send both files to ${name}, which runs \`heddle channel join ${channel}.block admitted.block --hash HASH --config-hash HASH\` with the two hashes that you confirm to it separately`,
  )
  const consenters = admitted
    .filter(({ section }) => section === 'orderer')
    .flatMap(({ name, nodes }) =>
      nodes.map(
        (node) =>
          `${node.name} only follows the chain; once it has caught up, ${name} proposes \`heddle channel update --channel ${channel} --add ${node.name}\``,
      ),
    )
  return [...joins, ...consenters]
}
