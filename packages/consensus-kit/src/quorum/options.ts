import { parseDuration } from '@heddle/api/internal/channel/duration'
import { SmartBftOptions } from '@heddle/api/model'
import type { OptionsSchema } from '@heddle/api/utilities'
import { type BatchingConfig, batchingProperties } from '../batching/batch-pacer.ts'
import { BftError } from './errors.ts'
import { RESENDS_PER_TIMEOUT } from './limits.ts'

/** The timeouts of a channel, in milliseconds. They are stored in its configuration, so that all consenters use the same. */
export interface BftTimeouts {
  /** How long a block may take, or the leader may be silent, before a consenter complains. It doubles with each failed round. */
  readonly roundTimeout: number
  /** The interval of heartbeats and retransmissions, and the resolution of the other timeouts. */
  readonly heartbeat: number
  /** How long a consenter waits for a client's copy of an envelope that another one has announced, before it fetches the envelope. */
  readonly forwardDelay: number
  /** How long a leader may produce blocks without a waiting envelope before a consenter complains. */
  readonly censorshipTimeout: number
  /** How long an envelope may wait before it is dropped and its outcome is reported as unknown. */
  readonly outcomeTimeout: number
}

/** Options of a BFT plugin. The timeouts apply to new channels, and to channels that migrate to the plugin. */
export interface BftOptions extends BatchingConfig, Partial<BftTimeouts> {}

/** The timeouts of a channel whose options set none. If only some are set, the others follow `roundTimeout`. */
export const DEFAULT_TIMEOUTS: BftTimeouts = {
  roundTimeout: 2000,
  heartbeat: 100,
  forwardDelay: 100,
  censorshipTimeout: 10_000,
  outcomeTimeout: 30_000,
}

/** A round timeout must span several heartbeats, so that one lost message does not change the leader. */
const MIN_HEARTBEATS_PER_ROUND = 3
/** Fabric stores the heartbeat interval as a timeout and a count. This is its default count. */
const HEARTBEAT_COUNT = 10

/** Returns the milliseconds after which a consenter suspects that an envelope is stuck. No leader must be blamed before that. */
export function repeatInterval({ roundTimeout, censorshipTimeout }: BftTimeouts): number {
  return Math.min(roundTimeout, censorshipTimeout) / RESENDS_PER_TIMEOUT
}

const timeout = (name: keyof BftTimeouts, description: string) => ({
  type: 'integer',
  minimum: 1,
  maximum: 3_600_000,
  // Not a `default`, which the host would apply: the timeouts that are omitted follow from those that are given.
  description: `${description} For new channels. Default: ${DEFAULT_TIMEOUTS[name]}, if no other timeout is set.`,
})

/** The schema of `BftOptions`, for the `options` of a plugin. */
export const bftOptionsSchema: OptionsSchema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    roundTimeout: timeout(
      'roundTimeout',
      'Milliseconds that a block may take, or the leader may be silent, before a consenter complains.',
    ),
    heartbeat: timeout('heartbeat', 'Milliseconds between heartbeats; at most a third of roundTimeout.'),
    forwardDelay: timeout(
      'forwardDelay',
      'Milliseconds before a consenter fetches an envelope that another one has and no client has brought.',
    ),
    censorshipTimeout: timeout(
      'censorshipTimeout',
      'Milliseconds that a leader may leave out an envelope before a consenter complains.',
    ),
    outcomeTimeout: timeout(
      'outcomeTimeout',
      'Milliseconds after which the outcome of a waiting envelope is reported as unknown.',
    ),
    batching: batchingProperties.batching,
  },
}

/**
 * Fills in the defaults.
 *
 * @throws BftError BFT_BAD_OPTIONS if the timeouts contradict each other
 */
export function resolveTimeouts(given: { readonly [Name in keyof BftTimeouts]?: number | undefined }): BftTimeouts {
  const roundTimeout = given.roundTimeout ?? DEFAULT_TIMEOUTS.roundTimeout
  const heartbeat = given.heartbeat ?? Math.min(DEFAULT_TIMEOUTS.heartbeat, Math.ceil(roundTimeout / HEARTBEAT_COUNT))
  const forwardDelay = given.forwardDelay ?? heartbeat
  const censorshipTimeout = given.censorshipTimeout ?? 5 * roundTimeout
  const outcomeTimeout = given.outcomeTimeout ?? Math.max(DEFAULT_TIMEOUTS.outcomeTimeout, 3 * censorshipTimeout)
  const all = { roundTimeout, heartbeat, forwardDelay, censorshipTimeout, outcomeTimeout }
  const demand = (holds: boolean, low: keyof BftTimeouts, relation: string, high: keyof BftTimeouts): void => {
    if (!holds)
      throw new BftError('BFT_BAD_OPTIONS', `${low} (${all[low]} ms) must be ${relation} ${high} (${all[high]} ms)`, all)
  }
  demand(heartbeat * MIN_HEARTBEATS_PER_ROUND <= roundTimeout, 'heartbeat', 'at most a third of', 'roundTimeout')
  demand(forwardDelay < censorshipTimeout, 'forwardDelay', 'below', 'censorshipTimeout')
  demand(censorshipTimeout < outcomeTimeout, 'censorshipTimeout', 'below', 'outcomeTimeout')
  return all
}

/**
 * Returns the consensus metadata of a channel with these timeouts, for a plugin's `genesisMetadata` and for
 * `configEdits.setConsensusMetadata`. It is Fabric's
 * `smartbft.Options`, so that Fabric's tools can read the configuration. Fields that Heddle does not use have the
 * values of Fabric's sample configuration.
 *
 * @throws BftError BFT_BAD_OPTIONS
 */
export function bftMetadata(timeouts: Partial<BftTimeouts> = {}): Uint8Array {
  const { roundTimeout, heartbeat, forwardDelay, censorshipTimeout, outcomeTimeout } = resolveTimeouts(timeouts)
  return SmartBftOptions.encode({
    viewChangeTimeout: `${roundTimeout}ms`,
    viewChangeResendInterval: `${heartbeat}ms`,
    leaderHeartbeatTimeout: `${heartbeat * HEARTBEAT_COUNT}ms`,
    leaderHeartbeatCount: HEARTBEAT_COUNT,
    requestForwardTimeout: `${forwardDelay}ms`,
    requestComplainTimeout: `${censorshipTimeout}ms`,
    requestAutoRemoveTimeout: `${outcomeTimeout}ms`,
    requestBatchMaxCount: 100,
    requestBatchMaxBytes: 10 * 1024 * 1024,
    requestBatchMaxInterval: '50ms',
    incomingMessageBufferSize: 200,
    requestPoolSize: 100_000,
    collectTimeout: '1s',
  })
}

/**
 * Reads the timeouts of a channel. Missing ones get their defaults.
 *
 * @throws BftError BFT_BAD_OPTIONS, or DecodeError
 */
export function readTimeouts(consensusMetadata: Uint8Array): BftTimeouts {
  const options = SmartBftOptions.decode(consensusMetadata)
  const read = (text: string): number | undefined => {
    const milliseconds = parseDuration(text)
    if (text === '' || (milliseconds !== undefined && milliseconds >= 1)) return milliseconds
    throw new BftError('BFT_BAD_OPTIONS', `${JSON.stringify(text)} in the consensus metadata is not a duration of at least 1ms`)
  }
  const heartbeats = read(options.leaderHeartbeatTimeout)
  return resolveTimeouts({
    roundTimeout: read(options.viewChangeTimeout),
    heartbeat: heartbeats && Math.ceil(heartbeats / (Number(options.leaderHeartbeatCount) || HEARTBEAT_COUNT)),
    forwardDelay: read(options.requestForwardTimeout),
    censorshipTimeout: read(options.requestComplainTimeout),
    outcomeTimeout: read(options.requestAutoRemoveTimeout),
  })
}
