import { ETCDRAFT } from '@heddle/api/internal/channel/consensus-metadata'
import { OrdererList, PeerList } from '@heddle/api/internal/model/messages/node-list'
import {
  ACLs,
  AnchorPeers,
  BatchSize,
  BatchTimeout,
  BlockDataHashingStructure,
  Capabilities,
  ChannelRestrictions,
  type Config,
  type ConfigGroup,
  ConsensusType,
  Consortium,
  decoded,
  EtcdRaftConfigMetadata,
  FabricMSPConfig,
  HashingAlgorithm,
  ImplicitMetaPolicy,
  ImplicitMetaPolicyRule,
  KafkaBrokers,
  type MessageType,
  MSPConfig,
  OrdererAddresses,
  Orderers,
  type Policy,
  PolicyType,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import { isWritten } from '@heddle/core/internal/channel/config/listed-nodes'
import { parseSignaturePolicy, signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
import { type Plain, toPlain } from './plain.ts'

/** A channel configuration in readable and editable form. Versions are omitted, because they follow from the changes. */
export interface GroupDocument {
  mod_policy: string
  values?: Record<string, { mod_policy: string; value: Plain }>
  policies?: Record<string, { mod_policy: string; policy: Plain }>
  groups?: Record<string, GroupDocument>
}

/** The message type of each config value, by name. */
export const CONFIG_VALUE_TYPES: Readonly<Record<string, MessageType<never>>> = {
  ACLs,
  AnchorPeers: PeerList,
  BatchSize,
  BatchTimeout,
  BlockDataHashingStructure,
  Capabilities,
  ChannelRestrictions,
  ConsensusType,
  Consortium,
  Endpoints: OrdererList,
  HashingAlgorithm,
  KafkaBrokers,
  OrdererAddresses,
  Orderers,
} as unknown as Readonly<Record<string, MessageType<never>>>

const FABRIC_MSP = 0
/** The consensus types whose metadata is shown and edited as fields. */
export const CONSENSUS_METADATA_TYPES = new Map([[ETCDRAFT, EtcdRaftConfigMetadata]])

/**
 * Returns a channel configuration as plain data.
 *
 * @throws DecodeError
 */
export function configDocument(config: Config): GroupDocument {
  return config.channelGroup === undefined ? { mod_policy: '' } : groupDocument(config.channelGroup)
}

function groupDocument(group: ConfigGroup): GroupDocument {
  const document: GroupDocument = { mod_policy: group.modPolicy }
  if (group.values.size > 0)
    document.values = Object.fromEntries(
      sorted(group.values, ([name, { modPolicy, value }]) => [
        name,
        { mod_policy: modPolicy, value: valueDocument(name, value) },
      ]),
    )
  if (group.policies.size > 0)
    document.policies = Object.fromEntries(
      sorted(group.policies, ([name, { modPolicy, policy }]) => [
        name,
        { mod_policy: modPolicy, policy: policyDocument(policy) },
      ]),
    )
  if (group.groups.size > 0)
    document.groups = Object.fromEntries(sorted(group.groups, ([name, each]) => [name, groupDocument(each)]))
  return document
}

function sorted<V, R>(map: ReadonlyMap<string, V>, build: (entry: [string, V]) => R): R[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(build)
}

/**
 * Returns the config value with this name as plain data.
 *
 * @throws DecodeError
 */
export function valueDocument(name: string, bytes: Uint8Array): Plain {
  if (name === 'MSP') {
    const { type, config } = MSPConfig.decode(bytes)
    return type === FABRIC_MSP ? toPlain(FabricMSPConfig.decode(config)) : toPlain({ type, config })
  }
  if (name === 'ConsensusType') {
    const value = ConsensusType.decode(bytes)
    const metadata = CONSENSUS_METADATA_TYPES.get(value.type)
    if (metadata !== undefined) return toPlain({ ...value, metadata: metadata.decode(value.metadata) })
  }
  if (name === 'AnchorPeers' || name === 'Endpoints') {
    // Without a readable list of nodes, the value is shown as Fabric defines it.
    const list = decoded(() => (name === 'AnchorPeers' ? PeerList : OrdererList).decode(bytes))
    const nodes = list !== undefined && isWritten(list) && { nodes: list.nodes }
    return toPlain({ ...(name === 'AnchorPeers' ? AnchorPeers : OrdererAddresses).decode(bytes), ...nodes })
  }
  const type = CONFIG_VALUE_TYPES[name]
  return type === undefined ? toPlain(bytes) : toPlain(type.decode(bytes))
}

/** Returns a policy as text, such as `MAJORITY Admins`, or as plain data if it has no text form. */
export function policyDocument(policy: Policy | undefined): Plain {
  if (policy === undefined) return null
  if (policy.type === PolicyType.IMPLICIT_META) {
    const { rule, subPolicy } = ImplicitMetaPolicy.decode(policy.value)
    const word = Object.entries(ImplicitMetaPolicyRule).find(([, number]) => number === rule)?.[0]
    if (word !== undefined) return `${word} ${subPolicy}`
  }
  if (policy.type === PolicyType.SIGNATURE) {
    try {
      const text = signaturePolicyToString(SignaturePolicyEnvelope.decode(policy.value))
      // The text form is used only if it parses back to the same bytes.
      if (Buffer.compare(SignaturePolicyEnvelope.encode(parseSignaturePolicy(text)), policy.value) === 0) return text
    } catch {
      // Some policies, such as those over organizational units, have no text form.
    }
  }
  return toPlain(policy)
}
