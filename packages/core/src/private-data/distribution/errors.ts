import { errorFamily } from '@heddle/api'

/** Errors in distributing private data between peers. */
export class PrivateDataError extends errorFamily('PrivateDataError', {
  PRIVATE_DATA_NOT_DISTRIBUTED: {
    duty: 'retry',
    meaning:
      "Too few member peers stored the private data, so the proposal was not endorsed. Start the peers that the message names. To go on without them, lower the collection's `requiredPeerCount`, and set `requireTwoPrivateCopies: false` on the endorsers.",
  },
  PRIVATE_DATA_PEER_BEHIND: {
    duty: 'retry',
    meaning:
      "The endorser did not reach the gateway's height in time. It may not know the collection's current members, so it did not endorse.",
  },
  PRIVATE_DATA_PEER_REFUSED: {
    duty: 'tell-operator',
    meaning:
      'A request for private data was refused: the caller is not a peer of the channel, its certificate is revoked or expired, or it depends on a change of its MSP that the peer has not accepted.',
  },
  PRIVATE_DATA_UNKNOWN_MSP_CHANGE: {
    duty: 'fix-input',
    meaning:
      "The fingerprint to accept is not that of an MSP in the channel's latest config. The MSP may have changed again: check the new change in the status of the channel.",
  },
  PRIVATE_DATA_PEER_BUSY: {
    duty: 'retry',
    meaning:
      'A peer is too busy to store or serve private data, or did not answer an offer in time. If too few peers stored the data as a result, the proposal was not endorsed.',
  },
  PRIVATE_DATA_TIMEOUT: {
    duty: 'retry',
    meaning: 'A peer did not answer a request for private data within `limits.privateDataTimeout`.',
  },
  TRANSIENT_STORE_FULL: {
    duty: 'retry',
    meaning:
      'The peer holds too much private data of transactions that were endorsed and not ordered yet. Submit them, wait a minute, or raise `limits.transientStoreBytes`.',
  },
  TRANSIENT_STORE_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning: 'A file of the transient store has an unknown format. Use the version that wrote it.',
  },
}) {}
