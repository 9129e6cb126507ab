import { errorFamily } from '@heddle/api/utilities'

/** Errors of Raft ordering, other than rejected envelopes. */
export class RaftError extends errorFamily('RaftError', {
  RAFT_ENTRY_UNREADABLE: {
    duty: 'tell-operator',
    meaning: 'This version cannot decode a committed entry. Run the same version as the other consenters.',
  },
  RAFT_LOG_BEHIND_CHAIN: {
    duty: 'tell-operator',
    meaning:
      "The Raft logs of a majority of consenters are older than this node's blocks, for example after restoring only the Raft folders. Stop the orderers and restore the newer Raft folders. If they are lost, see 'Recover from a lost majority' in the guide 'Back up and recover'.",
  },
  RAFT_BAD_OPTIONS: {
    duty: 'fix-config',
    meaning: 'The Raft options are inconsistent; the message names them.',
  },
  RAFT_NODE_FAILED: {
    duty: 'tell-operator',
    meaning: 'Ordering stopped on this node to protect acknowledged data; see the cause. Check the disk, then restart the node.',
  },
}) {}
