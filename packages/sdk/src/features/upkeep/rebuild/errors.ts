import { errorFamily } from '@heddle/api'

/** Reasons for which a peer's state was not rebuilt. The previous state is unchanged. */
export class RebuildError extends errorFamily('RebuildError', {
  REBUILD_NOT_POSSIBLE: {
    duty: 'fix-config',
    meaning: 'The node is not a peer with a data folder and a durable state database, or its plugin cannot replace a state.',
  },
  REBUILD_SOURCE_MISSING: {
    duty: 'tell-operator',
    meaning: 'The blocks or the private data from which the state would be rebuilt are missing. Restore them from a backup.',
  },
  REBUILD_NOT_VERIFIED: {
    duty: 'tell-operator',
    meaning: 'The new state database did not return what was written to it. Check its server and disk, and rebuild again.',
  },
}) {}
