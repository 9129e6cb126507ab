import type { IdentityProvider } from '@heddle/api'
import { ETCDRAFT, readEtcdraftMetadata } from '@heddle/api/internal/channel/consensus-metadata'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { formatAddress } from '@heddle/api/internal/model/address'
import { readCertificate } from '@heddle/api/internal/model/pem'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import type { ConfigGroup, FabricMSPConfig } from '@heddle/api/model'
import type { ChannelConfig, ListedNode } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { standaloneMemberships } from '@heddle/identity-x509/internal/msp/standalone-memberships'
import { policyToString } from '../../channel-config/compare-config.ts'
import type { BundleNode } from '../../pki/bundle.ts'

/** A certificate, as people compare it. */
export interface CertificateSummary {
  readonly subject: string
  /** The SHA-256 of its DER, as `openssl x509 -fingerprint -sha256` prints it. */
  readonly fingerprint: string
}

/** An organization in a config block. */
export interface MemberSummary {
  /** The name of its group. */
  readonly name: string
  readonly mspId: string
  readonly section: 'application' | 'orderer'
  readonly roots: readonly CertificateSummary[]
  readonly intermediates: readonly CertificateSummary[]
  readonly tlsRoots: readonly CertificateSummary[]
  readonly nodes: readonly Pick<BundleNode, 'name' | 'address' | 'service'>[]
}

/** What a member reviews before it joins a channel. */
export interface ConfigBlockSummary {
  readonly channel: string
  /** 0 for a genesis block. */
  readonly number: number
  /** The hash of the block's header in hex. It covers the whole configuration. */
  readonly hash: string
  readonly consensusType: string
  /** The `host:port` of the orderers that vote in Raft or BFT; empty for other consensus types. */
  readonly consenters: readonly string[]
  readonly batch: ChannelConfig['ordering']['batchSize'] & { readonly timeout: number }
  /** An organization that is in both sections appears twice. */
  readonly members: readonly MemberSummary[]
  /** Every policy in text form, by path. */
  readonly policies: Readonly<Record<string, string>>
  /** The policy that governs changes to a group, value or policy, by path, wherever it is not `Admins`. */
  readonly modPolicies: Readonly<Record<string, string>>
  readonly acls: Readonly<Record<string, string>>
}

/**
 * Validates a config block without a network.
 *
 * @param provider that of the network. Default: the rules of `x509`.
 * @throws ChannelError; NetworkError NETWORK_BAD_ARGUMENT
 */
export function validateConfigBlock(block: Block, provider?: IdentityProvider): ChannelConfig {
  if (typeof block?.envelope !== 'function')
    throw new NetworkError('NETWORK_BAD_ARGUMENT', 'expected a Block; decode bytes with Block.decode from @heddle/api/model')
  if (!block.hasDataHash())
    throw new ChannelError('CHANNEL_NOT_A_CONFIG_BLOCK', 'the block is damaged: its data does not match its header')
  return channelConfigFromBlock(block, provider ?? standaloneMemberships())
}

/** An organization's group in one section of a channel config. */
export interface MemberGroup extends Pick<MemberSummary, 'name' | 'mspId' | 'section'> {
  readonly path: string
  readonly group: ConfigGroup
  /** Undefined for an MSP that is not X.509. */
  readonly msp: FabricMSPConfig | undefined
  readonly nodes: readonly ListedNode[]
  readonly isListUnknown: boolean
}

export function memberGroups({ config, organizations }: ChannelConfig): readonly MemberGroup[] {
  return (['application', 'orderer'] as const).flatMap((section) => {
    const parent = section === 'application' ? 'Application' : 'Orderer'
    return organizations[section].map(({ name, mspId, nodes, isListUnknown = false }) => {
      const group = config.channelGroup!.groups.get(parent)!.groups.get(name)!
      const msp = fabricMspOf(group.values.get('MSP')!.value, name)
      return { name, mspId, section, path: `/Channel/${parent}/${name}`, group, msp, nodes, isListUnknown }
    })
  })
}

/** Returns the path and mod_policy of a group and of everything in it. */
export function modPoliciesOf(path: string, { modPolicy, values, policies, groups }: ConfigGroup): (readonly [string, string])[] {
  return [
    [path, modPolicy],
    ...[...values, ...policies].map(([name, element]) => [`${path}/${name}`, element.modPolicy] as const),
    ...[...groups].flatMap(([name, group]) => modPoliciesOf(`${path}/${name}`, group)),
  ]
}

function policiesOf(path: string, { policies, groups }: ConfigGroup): (readonly [string, string])[] {
  return [
    ...[...policies].map(
      ([name, { policy }]) => [`${path}/${name}`, policy === undefined ? '(none)' : policyToString(policy)] as const,
    ),
    ...[...groups].flatMap(([name, group]) => policiesOf(`${path}/${name}`, group)),
  ]
}

/** Describes a certificate in PEM. */
export function summarizeCertificate(pem: string | Uint8Array): CertificateSummary {
  try {
    const { subject, fingerprint256 } = readCertificate(pem)
    return { subject: subject.replaceAll('\n', ', '), fingerprint: fingerprint256 }
  } catch {
    return { subject: '(not a certificate)', fingerprint: '' }
  }
}

/**
 * Validates a genesis block or a later config block, and describes its members, orderers and policies. It does not verify the signatures
 * of a later block.
 *
 * @param provider that of the network, from `openIdentity`. Default: the rules of `x509`.
 * @throws ChannelError
 */
export function inspectConfigBlock(block: Block, provider?: IdentityProvider): ConfigBlockSummary {
  const config = validateConfigBlock(block, provider)
  const { consensusType, batchSize, batchTimeout } = config.ordering
  const root = config.config.channelGroup!
  const voters =
    consensusType === ETCDRAFT ? readEtcdraftMetadata(config.ordering.consensusMetadata).consenters : config.ordering.consenters
  return {
    channel: config.channel,
    number: block.number,
    hash: Buffer.from(block.hash()).toString('hex'),
    consensusType,
    consenters: voters.map(formatAddress),
    batch: { ...batchSize, timeout: batchTimeout },
    members: memberGroups(config).map(({ name, mspId, section, msp, nodes }) => ({
      name,
      mspId,
      section,
      roots: (msp?.rootCerts ?? []).map(summarizeCertificate),
      intermediates: (msp?.intermediateCerts ?? []).map(summarizeCertificate),
      tlsRoots: (msp?.tlsRootCerts ?? []).map(summarizeCertificate),
      nodes: nodes.map((node) => ({
        name: node.name,
        address: formatAddress(node.address),
        ...(node.service === undefined ? {} : { service: formatAddress(node.service) }),
      })),
    })),
    policies: Object.fromEntries(policiesOf('/Channel', root)),
    modPolicies: Object.fromEntries(modPoliciesOf('/Channel', root).filter(([, policy]) => policy !== 'Admins')),
    acls: Object.fromEntries(config.acls),
  }
}
