import { errorFamily } from '../model/errors.ts'

/** Errors of a block store. */
export class BlockStoreError extends errorFamily('BlockStoreError', {
  LEDGER_BLOCK_CORRUPT: {
    duty: 'tell-operator',
    meaning:
      'A stored block does not match its checksum, number or hash chain. A node repairs it from other nodes when it reads the block, and a stopped node when it starts.',
  },
  LEDGER_BLOCKS_LOST: {
    duty: 'tell-operator',
    meaning:
      'Blocks that were stored durably are missing from the block files: the disk lost acknowledged writes, or an older copy was restored. Start or restart the node, which fetches them from other nodes.',
  },
  LEDGER_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning: 'The block files have an unknown format. Use the version that wrote them.',
  },
  LEDGER_INDEX_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'The block index is unreadable. The node restarts, and rebuilds it from the blocks.',
  },
  LEDGER_INDEX_FOREIGN: {
    duty: 'tell-operator',
    meaning:
      'The folder of the block index contains another database. Move it aside and restart the node; the index is rebuilt from the block files.',
  },
  LEDGER_OUT_OF_ORDER: { duty: 'tell-operator', meaning: 'An appended block is not the next block of the chain.' },
  LEDGER_CLOSED: { duty: 'tell-operator', meaning: 'The block store was used after it was closed.' },
  LEDGER_UNAVAILABLE: { duty: 'retry', meaning: 'The block store is unreachable, and the call had no effect. The node retries.' },
  LEDGER_OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning: 'Blocks may or may not have been appended. The node reads the height, and appends those that are missing.',
  },
  LEDGER_WRITE_FAILED: {
    duty: 'tell-operator',
    meaning: 'A block could not be stored durably, and the store accepts no more blocks. Fix the cause, then restart the node.',
  },
}) {}
