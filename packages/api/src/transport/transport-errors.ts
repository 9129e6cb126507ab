import { errorFamily } from '../model/errors.ts'

/** A transport failure. A HeddleError thrown by the remote handler arrives with its own code instead. */
export class TransportError extends errorFamily('TransportError', {
  TRANSPORT_UNREACHABLE: { duty: 'retry', meaning: 'The remote node is down or currently unreachable.' },
  TRANSPORT_NO_SERVICE: { duty: 'retry', meaning: 'The remote node does not serve this service on this channel, or not yet.' },
  TRANSPORT_HANDLER_FAILED: { duty: 'ask-status', meaning: 'The remote node failed while handling the request.' },
  TRANSPORT_TOO_LARGE: { duty: 'fix-input', meaning: "The message exceeds the transport's size limit." },
  TRANSPORT_BUSY: { duty: 'retry', meaning: 'Too many requests to this node are in flight.' },
  TRANSPORT_ABORTED: { duty: 'ask-status', meaning: 'The caller aborted the request. The remote node may have processed it.' },
  TRANSPORT_CLOSED: { duty: 'ask-status', meaning: 'The transport or connection was closed before or during the request.' },
  TRANSPORT_PEER_REFUSED: {
    duty: 'tell-operator',
    meaning:
      'The remote side of a connection is not the node that the network knows by that name, or is no longer a member. `reason` gives the cause (NO_CERTIFICATE, WRONG_NAME, EXPIRED, IDENTITY_REVOKED, ...).',
  },
  TRANSPORT_REFUSED: {
    duty: 'tell-operator',
    meaning:
      "The remote node rejected this node's certificate, name or version. `reason` gives the cause. Check the certificate, and that both nodes have the same configuration.",
  },
  TRANSPORT_PROTOCOL: {
    duty: 'tell-operator',
    meaning: 'The remote side sent a malformed frame or exceeded a limit, and the connection was closed.',
  },
  TRANSPORT_LISTEN_FAILED: {
    duty: 'fix-config',
    meaning: "A node's listen address is in use, not permitted, or does not belong to this machine.",
  },
  TRANSPORT_BAD_HANDLER: { duty: 'fix-config', meaning: 'Two handlers were registered for one service of one channel.' },
}) {}
