import { errorFamily } from '@heddle/api/utilities'

/** An error in the gossip protocol or in the plugin's configuration. */
export class GossipError extends errorFamily('GossipError', {
  GOSSIP_BAD_BINDING: {
    duty: 'fix-input',
    meaning:
      'A peer did not prove that its libp2p peer ID belongs to a member: its identity binding is malformed, names another peer, has expired, or has an invalid signature.',
  },
  GOSSIP_NOT_A_MEMBER: {
    duty: 'fix-input',
    meaning: 'The remote peer is not a member of any channel that this peer has joined.',
  },
  GOSSIP_BAD_MESSAGE: { duty: 'fix-input', meaning: 'A peer sent a malformed message and was disconnected.' },
  GOSSIP_FRAME_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'A peer sent a message larger than the protocol allows and was disconnected.',
  },
  GOSSIP_STREAM_BROKEN: {
    duty: 'retry',
    meaning: 'A stream to another peer ended early. The request is retried with another peer.',
  },
  GOSSIP_REFUSED: {
    duty: 'retry',
    meaning: 'A peer cannot serve the request at the moment. The request is retried with another peer.',
  },
  GOSSIP_LISTEN_FAILED: {
    duty: 'fix-config',
    meaning: 'The gossip listen address is in use, is not permitted, or does not belong to this machine.',
  },
  GOSSIP_KEY_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning: "The node's libp2p key file has a format that this release does not support. The file is left unchanged.",
  },
  GOSSIP_BAD_OPTIONS: {
    duty: 'fix-config',
    meaning: "The gossip plugin's options are inconsistent or contain an invalid address.",
  },
}) {}
