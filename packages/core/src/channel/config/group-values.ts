import { ChannelError } from '@heddle/api/internal/channel/errors'
import type { ConfigGroup, MessageType } from '@heddle/api/model'
import {
  ACLs,
  AnchorPeers,
  BatchSize,
  BatchTimeout,
  BlockDataHashingStructure,
  Capabilities,
  ChannelRestrictions,
  ConsensusType,
  Consortium,
  DecodeError,
  HashingAlgorithm,
  KafkaBrokers,
  MSPConfig,
  OrdererAddresses,
  Orderers,
} from '@heddle/api/model'

/** The values allowed in each kind of config group. */
export const CHANNEL_VALUES = {
  HashingAlgorithm,
  BlockDataHashingStructure,
  OrdererAddresses,
  Orderers,
  Consortium,
  Capabilities,
}
export const ORDERER_VALUES = {
  ConsensusType,
  BatchSize,
  BatchTimeout,
  KafkaBrokers,
  ChannelRestrictions,
  Orderers,
  Capabilities,
}
export const ORDERER_ORGANIZATION_VALUES = { MSP: MSPConfig, Endpoints: OrdererAddresses }
export const APPLICATION_VALUES = { ACLs, Capabilities }
export const APPLICATION_ORGANIZATION_VALUES = { MSP: MSPConfig, AnchorPeers }

type Table = Readonly<Record<string, MessageType<never>>>
type Decoded<T> = { readonly [K in keyof T]?: T[K] extends MessageType<infer V> ? V : never }

/**
 * Decodes the values of a group according to a table of allowed values.
 *
 * @throws ChannelError CHANNEL_UNKNOWN_VALUE, CHANNEL_MALFORMED
 */
export function groupValues<const T extends { readonly [K in keyof T]: MessageType<never> | MessageType<object> }>(
  path: string,
  group: ConfigGroup,
  table: T,
): Decoded<T> {
  const values: Record<string, unknown> = {}
  for (const [name, { value }] of group.values) {
    const type = Object.hasOwn(table, name) ? (table as unknown as Table)[name] : undefined
    if (type === undefined)
      throw new ChannelError('CHANNEL_UNKNOWN_VALUE', `unknown value ${path}/${name}`, { path: `${path}/${name}` })
    try {
      values[name] = type.decode(value)
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause
      throw new ChannelError(
        'CHANNEL_MALFORMED',
        `value ${path}/${name} does not decode: ${cause.message}`,
        { path: `${path}/${name}` },
        { cause },
      )
    }
  }
  return values as Decoded<T>
}

/**
 * Returns the value.
 *
 * @throws ChannelError CHANNEL_MISSING_VALUE if it is undefined
 */
export function required<V>(value: V | undefined, path: string): V {
  if (value === undefined) throw new ChannelError('CHANNEL_MISSING_VALUE', `the channel configuration lacks ${path}`, { path })
  return value
}

/** Throws CHANNEL_BAD_VALUE unless the condition holds. */
export function checkValue(condition: boolean, path: string, message: string): asserts condition {
  if (!condition) throw new ChannelError('CHANNEL_BAD_VALUE', `${path}: ${message}`, { path })
}
