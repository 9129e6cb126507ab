import { errorFamily } from '@heddle/api'

/** Errors of the private data store. */
export class PrivateStoreError extends errorFamily('PrivateStoreError', {
  PRIVATE_STORE_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'A private data file is corrupt. A peer keeps what is intact in it, and fetches the rest from other members.',
  },
  PRIVATE_STORE_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning: 'A private data file has an unknown format. Use the version that wrote it.',
  },
  PRIVATE_STORE_FAILED: {
    duty: 'tell-operator',
    meaning: 'Private data could not be stored durably, or the store is closed. The peer stores no more until it is restarted.',
  },
}) {}
