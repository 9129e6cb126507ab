import { PolicyError } from '@heddle/api/internal/channel/errors'
import type { Problem } from '@heddle/api/internal/config/check-shape'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { isElementName } from '@heddle/core/internal/channel/config/names'
import { APPLICATION_POLICIES, CHANNEL_POLICIES } from '@heddle/core/internal/channel/genesis/default-policies'
import { isImplicitMetaText, parseImplicitMetaPolicy } from '@heddle/core/internal/channel/policy/implicit-meta'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { unsatisfiableReasons } from '@heddle/core/internal/channel/policy/satisfiability'
import type { ChannelMembers, NetworkConfig } from '@heddle/core/internal/config/definition'
import { aclResourceProblem, policyNameProblem } from '../channel-config/setting-problems.ts'
import { nodesOnChannel } from './channel-nodes.ts'

/** The policies that each organization of a new channel has, to which implicit meta policies can refer. */
const MEMBER_POLICY_NAMES = ['Readers', 'Writers', 'Admins', 'Endorsement']
const ORDERER_POLICY_NAMES = ['Readers', 'Writers', 'Admins']

/** Returns the syntax problems in a channel's policies. */
export function channelPolicyProblems({ name: channel, policies }: ChannelMembers): Problem[] {
  return Object.entries(policies).flatMap(([name, policy]) => {
    const path = ['channels', channel, 'policies', name]
    if (!isElementName(name)) return [{ path, message: "is not a valid policy name: use letters, digits, '.' and '-'" }]
    try {
      if (isImplicitMetaText(policy)) parseImplicitMetaPolicy(policy)
      else parseSignaturePolicy(policy)
      return []
    } catch (error) {
      if (!(error instanceof PolicyError)) throw error
      return [{ path, message: `is not a valid policy: ${error.message}` }]
    }
  })
}

/**
 * Returns the unresolved names in a channel's policies and ACLs. Fabric silently accepts these, which leaves a policy
 * that can never be satisfied or an ACL without effect.
 */
export function channelRuleProblems(channel: ChannelMembers, config: RuleContext): Problem[] {
  const members = config.organizations.filter(({ name }) => channel.organizations.includes(name))
  const chosen = nodesOnChannel({ organizations: members, orderers: config.orderers, channels: [channel] }, channel.name)
  return [
    ...selectionProblems(
      channel,
      'peers',
      members.flatMap(({ name, peers }) => [name, ...peers]),
    ),
    ...selectionProblems(
      channel,
      'orderers',
      config.orderers.flatMap(({ name, nodes }) => [name, ...nodes]),
    ),
    ...policyRuleProblems(channel, members, { ...config, orderers: chosen.orderers }),
    ...aclProblems(channel, members, { ...config, orderers: chosen.orderers }),
    ...snapshotProblems(channel, chosen.organizations),
  ]
}

function selectionProblems(channel: ChannelMembers, key: 'peers' | 'orderers', known: readonly string[]): Problem[] {
  const what = key === 'peers' ? 'a member of the channel nor one of its peers' : 'an orderer nor an orderer organization'
  return (channel[key] ?? []).flatMap((name, index) =>
    known.includes(name)
      ? []
      : {
          path: ['channels', channel.name, key, index],
          message: `names '${name}', which is neither ${what}${suggestion(name, known)}`,
        },
  )
}

function snapshotProblems({ name, snapshots }: ChannelMembers, members: Members): Problem[] {
  const peers = members.flatMap((each) => each.peers)
  return Object.keys(snapshots)
    .filter((peer) => !peers.includes(peer))
    .map((peer) => ({
      path: ['channels', name, 'snapshots', peer],
      message: `is not a peer of the channel${suggestion(peer, peers)}`,
    }))
}

type Members = NetworkConfig['organizations']

function policyRuleProblems(channel: ChannelMembers, members: Members, config: RuleContext): Problem[] {
  const problems: Problem[] = []
  const standard = Object.keys(APPLICATION_POLICIES)
  const references = [...Object.values(channel.acls), ...config.chaincodes.map(({ endorsement }) => endorsement)]
  for (const [name, policy] of Object.entries(channel.policies)) {
    const report = (message: string) => problems.push({ path: ['channels', channel.name, 'policies', name], message })
    const typo = policyNameProblem(name, references)
    if (typo !== undefined) report(typo)
    if (isImplicitMetaText(policy)) {
      const { subPolicy } = parseImplicitMetaPolicy(policy)
      if (!MEMBER_POLICY_NAMES.includes(subPolicy))
        report(
          `refers to the organization policy '${subPolicy}', which does not exist${suggestion(subPolicy, MEMBER_POLICY_NAMES)}`,
        )
    } else {
      // A custom policy may name an organization that joins the channel later.
      const present = standard.includes(name) ? members : config.organizations
      const mspIds = [...present, ...config.orderers].map(({ mspId }) => mspId)
      const missing = unsatisfiableReasons({ kind: 'signature', envelope: parseSignaturePolicy(policy) }, mspIds)
      if (missing !== undefined) report(`can never be satisfied: ${missing.join(', ')}; the MSPs are ${mspIds.join(', ')}`)
    }
  }
  return problems
}

function aclProblems(channel: ChannelMembers, members: Members, { orderers }: RuleContext): Problem[] {
  const problems: Problem[] = []
  const pathsIn = (group: string, names: readonly string[]) => names.map((name) => `${group}/${name}`)
  const known = [
    ...pathsIn('/Channel/Application', Object.keys({ ...APPLICATION_POLICIES, ...channel.policies })),
    ...pathsIn('/Channel', Object.keys(CHANNEL_POLICIES)),
    ...pathsIn('/Channel/Orderer', [...Object.keys(CHANNEL_POLICIES), 'BlockValidation']),
    ...members.flatMap(({ group }) => pathsIn(`/Channel/Application/${group}`, MEMBER_POLICY_NAMES)),
    ...orderers.flatMap(({ group }) => pathsIn(`/Channel/Orderer/${group}`, ORDERER_POLICY_NAMES)),
  ]
  for (const [resource, policy] of Object.entries(channel.acls)) {
    const at = ['channels', channel.name, 'acls', resource]
    const unknown = aclResourceProblem(resource)
    if (unknown !== undefined) problems.push({ path: at, message: unknown })
    const reference = policy.startsWith('/') ? policy : `/Channel/Application/${policy}`
    if (!known.includes(reference))
      problems.push({
        path: at,
        message: `refers to ${reference}, which the channel does not have${suggestion(reference, known)}`,
      })
  }
  return problems
}

type RuleContext = Pick<NetworkConfig, 'organizations' | 'orderers' | 'chaincodes'>
