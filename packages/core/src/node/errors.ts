import { errorFamily } from '@heddle/api'

/** Errors from a node, or one of its channels, that cannot serve a request. */
export class NodeError extends errorFamily('NodeError', {
  PEER_CHANNEL_HALTED: {
    duty: 'tell-operator',
    meaning:
      'The channel halted on this peer because its disk, database or keys failed. No transaction was marked invalid. Fix the cause, then restart the peer.',
  },
  PEER_BLOCK_FATAL: {
    duty: 'tell-operator',
    meaning:
      "The peer's process died three times in a row at the same block, so the peer halted that channel and serves its others. Give it more memory or upgrade it, let it retry the block, and restart it.",
  },
  PEER_CHANNEL_FORKED: {
    duty: 'tell-operator',
    meaning:
      'The orderers signed two different blocks with the same number, and the channel halted on this peer. Find the responsible orderer, keep both blocks as evidence, and agree with the other organizations on which chain continues.',
  },
  NODE_NOT_A_MEMBER: {
    duty: 'fix-input',
    meaning:
      'The identity may not read the channel: it is unknown, revoked or expired, or the policy does not include it. The reason gives details.',
  },
  NODE_BAD_CALL: { duty: 'fix-input', meaning: 'A call from another process is malformed or names an unknown method.' },
  NODE_STOPPED: { duty: 'retry', meaning: 'The node is not running, or does not respond. Start it or use another node.' },
  NODE_BACKEND_DOWN: {
    duty: 'retry',
    meaning: 'The peer is waiting for a backend, such as its state database. Use another peer; `/readyz` gives the reason.',
  },
  NODE_CATCHING_UP: {
    duty: 'retry',
    meaning:
      'The peer has not yet committed the block that adds its organization to the channel, so it does not recognize its clients. Or it does not know the chaincode and may lack the blocks that define it. Its height should increase in the metrics; if not, no orderer responds to it or the organization has left the channel.',
  },
  NODE_UNKNOWN_CHANNEL: { duty: 'fix-input', meaning: 'The node has not joined the channel.' },
  NODE_DISCOVERY_FAILED: {
    duty: 'fix-input',
    meaning: 'Discovery found no endorsers: the chaincode or its policy is missing, or too few peers run it.',
  },
  NODE_FOREIGN_FOLDER: {
    duty: 'tell-operator',
    meaning: "The node's folder or volume has the data of the node `data.owner`, so it does not start.",
  },
  NODE_RESTORE_INCOMPLETE: {
    duty: 'tell-operator',
    meaning: 'A restore of this node was interrupted, so it does not start. Restore it again.',
  },
  NODE_WRONG_GENESIS: {
    duty: 'tell-operator',
    meaning:
      'The node has a different genesis block for the channel than the one it was asked to join with. The data folder belongs to another network, or its `channels/CHANNEL.block` was lost or replaced. Restore that file.',
  },
}) {}

type Role = 'peer' | 'orderer'

export function notRunning(role: Role, node: string): NodeError {
  return new NodeError('NODE_STOPPED', `${role} ${node} is not running`, { node })
}

/** @param hint a suggestion that is appended to the message */
export function unknownChannel(role: Role, node: string, name: string, hint = ''): NodeError {
  const channel = name.slice(0, 250)
  const reason = role === 'peer' ? 'has not joined' : 'does not serve'
  return new NodeError('NODE_UNKNOWN_CHANNEL', `${role} ${node} ${reason} channel '${channel}'${hint}`, { node, channel })
}
