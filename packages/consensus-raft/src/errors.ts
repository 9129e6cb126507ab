import { errorFamily } from '@heddle/api/utilities'

/** Errors from the write-ahead log of a Raft node. */
export class RaftLogError extends errorFamily('RaftLogError', {
  RAFT_LOG_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'A durable record of the Raft log is corrupt, so the node sets the log aside, and continues as after a restore.',
  },
  RAFT_LOG_LOST: {
    duty: 'tell-operator',
    meaning:
      'Segment files of the Raft log are missing or truncated. The node sets the log aside, and continues as after a restore.',
  },
  RAFT_LOG_FORMAT: {
    duty: 'tell-operator',
    meaning: 'The Raft log was written in a format that this version does not support. Use the version that wrote it.',
  },
  RAFT_LOG_FOREIGN: {
    duty: 'tell-operator',
    meaning:
      'The Raft log belongs to another node, or to a channel of another network with the same name. Give each node its own data folder.',
  },
  RAFT_LOG_FAILED: {
    duty: 'tell-operator',
    meaning:
      'The Raft log could not be written or synced and accepts no more writes. Unacknowledged entries may be lost. Fix the cause, then restart the node.',
  },
  RAFT_LOG_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'An entry, a snapshot or a write to the Raft log exceeds its size limit. Nothing was written.',
  },
  RAFT_LOG_OUT_OF_ORDER: {
    duty: 'tell-operator',
    meaning: 'A write does not continue the Raft log: it leaves a gap or moves backward. Nothing was written.',
  },
  RAFT_LOG_CLOSED: { duty: 'tell-operator', meaning: 'The Raft log was used after it was closed, or opened twice.' },
}) {}
