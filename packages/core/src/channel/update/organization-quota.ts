// A config transaction holds the whole configuration, and every node evaluates every organization's policies. An organization
// changes its own group alone, so what the group may hold is bounded.

import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { OrdererList, PeerList } from '@heddle/api/internal/model/messages/node-list'
import { MAX_MSP_CERTIFICATES, MAX_MSP_CRL_BYTES, MAX_MSP_CRLS } from '@heddle/api/internal/model/protocol-limits'
import { extraSignatureBytes } from '@heddle/api/internal/model/signature-size'
import {
  AnchorPeers,
  Config,
  type ConfigGroup,
  decoded,
  FabricMSPConfig,
  MSPConfig,
  OrdererAddresses,
  PolicyType,
  type SignaturePolicy,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import { MAX_LISTED_NODES } from '../config/listed-nodes.ts'
import {
  MAX_ORGANIZATION_BYTES,
  MAX_ORGANIZATION_POLICIES,
  MAX_ORGANIZATION_POLICY_BYTES,
  MAX_ORGANIZATION_POLICY_TERMS,
  MIN_CRL_QUOTA_BYTES,
  SIGNATURE_ALLOWANCE_BYTES,
  UPDATE_OVERHEAD_BYTES,
} from './limits.ts'

/** The MSPConfig.type of an X.509 MSP. */
const X509 = 0
const NONE = new Uint8Array(0)

/** Revocation lists count separately from all other bytes, so that an organization whose group is full can still revoke. */
const LIMITS = {
  certificates: MAX_MSP_CERTIFICATES,
  'revocation lists': MAX_MSP_CRLS,
  'bytes of revocation lists': MAX_MSP_CRL_BYTES,
  'bytes apart from revocation lists': MAX_ORGANIZATION_BYTES,
  policies: MAX_ORGANIZATION_POLICIES,
  'bytes of policies': MAX_ORGANIZATION_POLICY_BYTES,
  'rules and principals in policies': MAX_ORGANIZATION_POLICY_TERMS,
  'addresses or nodes in one list': MAX_LISTED_NODES,
} as const

type Measure = keyof typeof LIMITS
type Size = Readonly<Record<Measure, number>>

/**
 * Rejects a configuration in which an organization's group has grown beyond its quota. A group that is already over a limit may
 * change as long as it does not grow in that measure.
 *
 * @throws ChannelError CHANNEL_TOO_LARGE; DecodeError
 */
export function checkQuotas(current: ChannelConfig, next: ConfigGroup): void {
  const before = organizationGroups(channelGroupOf(current.config))
  const quota = quotaOf(shareBytes(current))
  for (const [path, group] of organizationGroups(next)) {
    const old = before.get(path)
    const [size, oldSize] = [sizeOf(group), old && sizeOf(old)]
    // The members that admit an organization also decide whether the channel has room for it.
    const limits = old === undefined ? LIMITS : quota
    for (const measure of Object.keys(LIMITS) as Measure[]) {
      const [found, limit] = [size[measure], Math.max(limits[measure], oldSize?.[measure] ?? 0)]
      if (found <= limit) continue
      const remedy = limit < LIMITS[measure] ? ", and grows with the channel's absoluteMaxBytes" : ''
      const message = `${path} would have ${found} ${measure}; the maximum is ${limit}${remedy}`
      throw new ChannelError('CHANNEL_TOO_LARGE', message, { path, measure, found, limit })
    }
  }
}

/**
 * Whether a serialized msp.MSPConfig has no more of anything than the group of a new organization may have.
 *
 * @throws DecodeError
 */
export function isWithinMspLimits(value: Uint8Array): boolean {
  const values = new Map([['MSP', { version: 0, value, modPolicy: '' }]])
  const size = sizeOf({ version: 0, modPolicy: '', values, policies: new Map(), groups: new Map() })
  return (Object.keys(LIMITS) as Measure[]).every((measure) => size[measure] <= LIMITS[measure])
}

/**
 * Whether an organization holds more than its share of a config transaction: from before quotas applied, or because the share has
 * shrunk since. Otherwise every revocation and every removal fits within absoluteMaxBytes.
 */
export function isOverfull(channel: ChannelConfig): boolean {
  const share = shareBytes(channel)
  const quota = quotaOf(share)
  const limit = quota['bytes apart from revocation lists']
  if (limit + quota['bytes of revocation lists'] > share) return true
  return [...organizationGroups(channelGroupOf(channel.config)).values()]
    .map(sizeOf)
    .some((size) => size['bytes apart from revocation lists'] > limit || size['bytes of revocation lists'] > share - limit)
}

/** Returns the groups of the organizations by path. One that runs peers and orderers has two. */
export function organizationGroups(root: ConfigGroup): ReadonlyMap<string, ConfigGroup> {
  return new Map(
    [...root.groups].flatMap(([section, { groups }]) =>
      [...groups].map(([name, group]) => [`/Channel/${section}/${name}`, group] as const),
    ),
  )
}

/** Divides a config transaction between the groups and the update, which may repeat both groups of one organization. */
function shareBytes({ config, configBytes, ordering, maxSignatureBytes }: ChannelConfig): number {
  const groups = [...organizationGroups(channelGroupOf(config)).values()]
  const shared = groups.reduce((rest, group) => rest - Config.encode({ channelGroup: group }).length, configBytes.length)
  // The submitter and the orderer sign too.
  const longSignatures = (groups.length + 2) * extraSignatureBytes(maxSignatureBytes)
  const reserved = shared + UPDATE_OVERHEAD_BYTES + groups.length * SIGNATURE_ALLOWANCE_BYTES + longSignatures
  return Math.max(0, Math.floor((ordering.batchSize.absoluteMaxBytes - reserved) / (groups.length + 2)))
}

function quotaOf(share: number): Size {
  const other = Math.min(Math.floor(share / 2), MAX_ORGANIZATION_BYTES)
  return {
    ...LIMITS,
    'bytes apart from revocation lists': other,
    'bytes of revocation lists': Math.min(Math.max(share - other, MIN_CRL_QUOTA_BYTES), MAX_MSP_CRL_BYTES),
  }
}

/** Sizes exclude versions and length prefixes, which a revocation would grow. */
function sizeOf({ modPolicy, values, policies }: ConfigGroup): Size {
  const { msp, crlFieldBytes } = readMsp(values.get('MSP')?.value ?? NONE)
  const { rootCerts, intermediateCerts, admins, tlsRootCerts, tlsIntermediateCerts, revocationList } = msp
  const definitions = [...policies.values()].flatMap(({ policy }) => policy ?? [])
  const labels = [...values, ...policies].flatMap(([name, item]) => [name, item.modPolicy])
  const policyBytes = totalLength(definitions.map(({ value }) => value))
  const valueBytes = totalLength([...values.values()].map(({ value }) => value))
  const [peers, orderers] = [values.get('AnchorPeers')?.value ?? NONE, values.get('Endpoints')?.value ?? NONE]
  const lists = [
    AnchorPeers.decode(peers).anchorPeers,
    OrdererAddresses.decode(orderers).addresses,
    decoded(() => PeerList.decode(peers).nodes),
    decoded(() => OrdererList.decode(orderers).nodes),
  ]
  const certificates = [rootCerts, intermediateCerts, admins, tlsRootCerts, tlsIntermediateCerts]
  return {
    certificates: totalLength([...certificates, msp.organizationalUnitIdentifiers]),
    'revocation lists': revocationList.length,
    'bytes of revocation lists': totalLength(revocationList),
    'bytes apart from revocation lists': totalLength([modPolicy, ...labels]) + policyBytes + valueBytes - crlFieldBytes,
    policies: policies.size,
    'bytes of policies': policyBytes,
    'rules and principals in policies': definitions.reduce(
      (sum, { type, value }) => sum + (type === PolicyType.SIGNATURE ? termsOf(value) : 0),
      0,
    ),
    'addresses or nodes in one list': Math.max(...lists.map((list) => list?.length ?? 0)),
  }
}

/** Returns an X.509 definition, which is empty for another type of MSP, and how many of the bytes are its revocation lists. */
function readMsp(value: Uint8Array): { readonly msp: FabricMSPConfig; readonly crlFieldBytes: number } {
  const { type, config } = MSPConfig.decode(value)
  const msp = FabricMSPConfig.decode(type === X509 ? config : NONE)
  const bytesOf = (each: FabricMSPConfig): number => MSPConfig.encode({ config: FabricMSPConfig.encode(each) }).length
  return { msp, crlFieldBytes: bytesOf(msp) - bytesOf({ ...msp, revocationList: [] }) }
}

function termsOf(policy: Uint8Array): number {
  const rulesIn = (rule: SignaturePolicy | undefined): number =>
    (rule?.nOutOf?.rules ?? []).reduce((sum, each) => sum + rulesIn(each), 1)
  const envelope = decoded(() => SignaturePolicyEnvelope.decode(policy))
  return envelope === undefined ? 0 : envelope.identities.length + rulesIn(envelope.rule)
}

function totalLength(items: readonly { readonly length: number }[]): number {
  return items.reduce((sum, { length }) => sum + length, 0)
}
