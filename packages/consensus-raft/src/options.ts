import type { OptionsSchema } from '@heddle/api/utilities'
import { type BatchingConfig, batchingProperties } from '@heddle/consensus-kit'

/** Options of the Raft plugin. Those marked "for new channels" are written to the genesis block; see the README. */
export interface RaftOptions extends BatchingConfig {
  /** T in milliseconds: a follower campaigns after a random time between T and 2T without a leader. For new channels. */
  readonly electionTimeout?: number
  /** Milliseconds between the leader's heartbeats. For new channels. */
  readonly heartbeat?: number
  /** Maximum number of proposed blocks that are not yet committed. For new channels. */
  readonly maxInflightBlocks?: number
  /** Bytes of entries after which the log is compacted. For new channels. */
  readonly snapshotInterval?: number
  /** Milliseconds that an envelope waits for a leader, or behind others, before the client is asked to retry. */
  readonly submitTimeout?: number
  /** Milliseconds after which the outcome of a submission is reported as unknown. */
  readonly outcomeTimeout?: number
  /** Maximum bytes of forwarded envelopes queued at the leader. */
  readonly maxForwardedBytes?: number
  /** Size in bytes at which the write-ahead log starts a new segment file. */
  readonly segmentBytes?: number
  /** How a consenter without a log starts: `probe` checks for a lost disk, and `trust` does not. */
  readonly bootstrap?: BootstrapMode
}

export type BootstrapMode = 'probe' | 'trust'

type ScalarOptions = Required<Omit<RaftOptions, keyof BatchingConfig>>
export type ResolvedRaftOptions = ScalarOptions & BatchingConfig

export const DEFAULTS: ScalarOptions = {
  electionTimeout: 600,
  heartbeat: 100,
  maxInflightBlocks: 8,
  snapshotInterval: 16 * 1024 * 1024,
  submitTimeout: 10_000,
  outcomeTimeout: 30_000,
  maxForwardedBytes: 64 * 1024 * 1024,
  segmentBytes: 16 * 1024 * 1024,
  bootstrap: 'probe',
}

const integer = (minimum: number, maximum: number, name: keyof ScalarOptions, description: string) => ({
  type: 'integer',
  minimum,
  maximum,
  default: DEFAULTS[name],
  description,
})

export const optionsSchema: OptionsSchema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    electionTimeout: integer(
      10,
      3_600_000,
      'electionTimeout',
      'Election timeout T in milliseconds. A follower campaigns after T to 2T without a leader. For new channels.',
    ),
    heartbeat: integer(
      1,
      600_000,
      'heartbeat',
      'Milliseconds between heartbeats; must be below electionTimeout. For new channels.',
    ),
    maxInflightBlocks: integer(1, 1000, 'maxInflightBlocks', 'Maximum number of proposed, uncommitted blocks. For new channels.'),
    snapshotInterval: integer(
      1024,
      2 ** 31 - 1,
      'snapshotInterval',
      'Bytes of entries after which the log is compacted. For new channels.',
    ),
    submitTimeout: integer(
      100,
      600_000,
      'submitTimeout',
      'Milliseconds that an envelope waits for a leader, or behind others, before it is rejected.',
    ),
    outcomeTimeout: integer(100, 3_600_000, 'outcomeTimeout', 'Milliseconds after which an outcome is reported as unknown.'),
    maxForwardedBytes: integer(
      1_048_576,
      2 ** 31 - 1,
      'maxForwardedBytes',
      'Maximum bytes of forwarded envelopes queued at the leader.',
    ),
    segmentBytes: integer(4_096, 2 ** 31 - 1, 'segmentBytes', 'Size in bytes of a write-ahead log segment.'),
    bootstrap: {
      enum: ['probe', 'trust'],
      description:
        'probe (default): the initial consenters start once all have contacted each other, which detects a lost disk. trust: skip that check.',
    },
    ...batchingProperties,
  },
}
