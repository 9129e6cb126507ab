import { errorFamily } from '@heddle/api/utilities'

/** Errors of the ordering plugins on `orderingFromQuorum`, such as `@heddle/consensus-bft`. */
export class BftError extends errorFamily('BftError', {
  BFT_BAD_OPTIONS: {
    duty: 'fix-input',
    meaning: 'The timeouts of a BFT plugin contradict each other. The message names the two that must change.',
  },
  BFT_VOTE_LOG_CORRUPT: {
    duty: 'tell-operator',
    meaning:
      'A durable record of the vote log is corrupt, so the consenter does not know how it voted. It sets the log aside, and continues as after a restore.',
  },
  BFT_VOTE_LOG_FORMAT: {
    duty: 'tell-operator',
    meaning: 'The vote log was written in a format that this version does not support. Use the version that wrote it.',
  },
  BFT_NODE_FAILED: {
    duty: 'tell-operator',
    meaning:
      'BFT ordering of the channel stopped on this node, for example after a disk error. Fix the cause, then restart the node.',
  },
}) {}
