import { HeddleError } from '@heddle/api'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { compareUtf8 } from '@heddle/api/ledger'
import type { ACLs, ConfigGroup } from '@heddle/api/model'
import { type Policy as PolicyMessage, PolicyType } from '@heddle/api/model'
import { absoluteAcls } from '@heddle/core/internal/channel/config/acls'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { GenesisDefinition, GenesisOrganization, PolicyDefinitions } from '@heddle/core/internal/channel/genesis/definition'
import { policyMessage } from '@heddle/core/internal/channel/genesis/group-builder'
import { mspIdOf } from '@heddle/core/internal/channel/genesis/organization-group'
import { decodeImplicitMetaPolicy, implicitMetaPolicyToString } from '@heddle/core/internal/channel/policy/implicit-meta'
import { signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
import { decodeSignaturePolicy } from '@heddle/core/internal/channel/policy/signature-policy'
import { fingerprint, trustAnchorOf } from './trust-anchor.ts'

/** One difference between a channel's definition and its ledger. */
export interface ConfigDifference {
  /** Such as `/Channel/Orderer/BatchSize/maxMessageCount`. */
  readonly path: string
  readonly configured: string
  readonly ledger: string
}

const ABSENT = '(none)'

/**
 * Returns the differences between a definition and the ledger in capabilities, ordering type, batch limits, organizations, MSP roots, policies
 * and ACLs. It ignores what the definition omits and what routine updates change: revocation lists, anchor peers and metadata.
 */
export function compareConfig(definition: GenesisDefinition, ledger: ChannelConfig): ConfigDifference[] {
  const differences: ConfigDifference[] = []
  const compare = (path: string, configured: string | number | undefined, actual: string | number): void => {
    if (configured !== undefined && configured !== actual)
      differences.push({ path, configured: `${configured}`, ledger: `${actual}` })
  }
  const { ordering, application } = definition
  const { batchSize, batchTimeout, consensusType } = ledger.ordering
  compare('/Channel', definition.channel, ledger.channel)
  compare('/Channel/Consortium', definition.consortium, ledger.consortium)
  // V2_0 is left out, because a channel may have V3_0 in its place.
  for (const name of definition.capabilities?.channel ?? [])
    if (name !== 'V2_0') compare('/Channel/Capabilities', name, ledger.capabilities.channel.has(name) ? name : ABSENT)
  compare('/Channel/Orderer/ConsensusType', ordering.type, consensusType)
  for (const name of ['maxMessageCount', 'absoluteMaxBytes', 'preferredMaxBytes'] as const) {
    compare(`/Channel/Orderer/BatchSize/${name}`, ordering.batchSize?.[name], batchSize[name])
  }
  compare('/Channel/Orderer/BatchTimeout', ordering.batchTimeout, batchTimeout)
  const root = channelGroupOf(ledger.config)
  differences.push(...policyDifferences('/Channel', definition.policies, root))
  for (const [name, section] of [
    ['Orderer', ordering],
    ['Application', application],
  ] as const) {
    const path = `/Channel/${name}`
    const group = root.groups.get(name)
    differences.push(
      ...policyDifferences(path, section.policies, group),
      ...organizationDifferences(path, section.organizations, group),
    )
  }
  for (const [resource, policyRef] of absoluteAcls(aclsOf(application.acls)))
    compare(`/Channel/Application/ACLs/${resource}`, policyRef, ledger.acls.get(resource) ?? ABSENT)
  return differences
}

function organizationDifferences(
  path: string,
  configured: readonly GenesisOrganization[],
  group: ConfigGroup | undefined,
): ConfigDifference[] {
  const differences: ConfigDifference[] = []
  const expected = new Map(configured.map((organization) => [organization.name, organization]))
  const names = [...new Set([...expected.keys(), ...(group?.groups.keys() ?? [])])].sort(compareUtf8)
  for (const name of names) {
    const organization = expected.get(name)
    const onLedger = group?.groups.get(name)
    if (organization === undefined || onLedger === undefined) {
      const [configuredValue, ledgerValue] = organization === undefined ? [ABSENT, name] : [name, ABSENT]
      differences.push({ path: `${path}/${name}`, configured: configuredValue, ledger: ledgerValue })
      continue
    }
    const msp = onLedger.values.get('MSP')?.value ?? new Uint8Array(0)
    const [configuredValue, ledgerValue] = [mspSummary(organization), mspSummary({ name, mspConfig: msp })]
    // The channel may list additional CAs, because a new one is added before the old one is removed.
    if (configuredValue.some((each) => !ledgerValue.includes(each)))
      differences.push({ path: `${path}/${name}/MSP`, configured: configuredValue.join(' '), ledger: ledgerValue.join(' ') })
    differences.push(...policyDifferences(`${path}/${name}`, organization.policies, onLedger))
  }
  return differences
}

function aclsOf(references: Readonly<Record<string, string>> = {}): ACLs {
  return { acls: new Map(Object.entries(references).map(([resource, policyRef]) => [resource, { policyRef }])) }
}

/** Returns an MSP's id and trust anchors, which the network config determines. Config updates may change the rest. */
function mspSummary(organization: GenesisOrganization): readonly string[] {
  const msp = fabricMspOf(organization.mspConfig, organization.name)
  if (msp === undefined) return [`${mspIdOf(organization)} ${fingerprint(organization.mspConfig)}`]
  return [msp.name, ...msp.rootCerts.map(trustAnchorOf)]
}

function policyDifferences(
  path: string,
  definitions: PolicyDefinitions | undefined,
  group: ConfigGroup | undefined,
): ConfigDifference[] {
  const differences: ConfigDifference[] = []
  for (const [name, definition] of Object.entries(definitions ?? {})) {
    const expected = policyMessage(`${path}/${name}`, definition)
    const onLedger = group?.policies.get(name)?.policy
    if (onLedger !== undefined && onLedger.type === expected.type && Buffer.compare(onLedger.value, expected.value) === 0)
      continue
    differences.push({
      path: `${path}/${name}`,
      configured: policyToString(expected),
      ledger: onLedger === undefined ? ABSENT : policyToString(onLedger),
    })
  }
  return differences
}

/** Formats a policy for display, or returns a fingerprint if it has no text form. */
export function policyToString(policy: PolicyMessage): string {
  try {
    if (policy.type === PolicyType.IMPLICIT_META) return implicitMetaPolicyToString(decodeImplicitMetaPolicy(policy.value))
    if (policy.type === PolicyType.SIGNATURE) return signaturePolicyToString(decodeSignaturePolicy(policy.value))
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
  }
  return `policy of type ${policy.type}, ${fingerprint(policy.value)}`
}
