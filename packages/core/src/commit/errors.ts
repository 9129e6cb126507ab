import { errorFamily, HeddleError } from '@heddle/api'

/** A failure that prevents a peer from opening or extending the ledger of a channel. */
export class PeerLedgerError extends errorFamily('PeerLedgerError', {
  PEER_LEDGER_STATE_AHEAD: {
    duty: 'tell-operator',
    meaning:
      'The state or history database is ahead of the block store. If the peer was restored from a backup and its state is in a server, rebuild its state. Otherwise blocks were lost, or files of two ledgers were mixed: restore the peer from a backup.',
  },
  PEER_LEDGER_STATE_FOREIGN: {
    duty: 'tell-operator',
    meaning:
      'The state or history database was built from the blocks of another channel or network. Remove its folder and restart the peer, which rebuilds it from the blocks.',
  },
  PEER_LEDGER_NOT_VALIDATED: {
    duty: 'tell-operator',
    meaning:
      "The blocks have no validation codes, so they come from an ordering node. Move the peer's folder for the channel aside so that it fetches the chain from the orderers and validates it.",
  },
  PEER_LEDGER_NO_SNAPSHOT: {
    duty: 'tell-operator',
    meaning:
      "The ledger lacks the snapshot that its chain starts after. Restore the folder `base` of the ledger, or move the peer's folder for the channel aside and join again.",
  },
  PEER_LEDGER_NOT_NEXT: { duty: 'tell-operator', meaning: 'A block was committed out of order.' },
  PEER_LEDGER_COMMIT_FAILED: {
    duty: 'tell-operator',
    meaning:
      'A block could not be written, and the ledger accepts no further blocks. Repair the disk and restart the node, which then recovers.',
  },
  PEER_LEDGER_NO_CONFIG: {
    duty: 'tell-operator',
    meaning: 'The state holds no channel configuration: the genesis block is missing.',
  },
}) {}

export function isBlockDamage(error: unknown): boolean {
  return error instanceof HeddleError && (error.code === 'LEDGER_BLOCK_CORRUPT' || error.code === 'LEDGER_BLOCKS_LOST')
}
