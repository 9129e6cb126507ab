import { errorFamily } from '../model/errors.ts'

/** Errors of any StateDB adapter. */
export class StateError extends errorFamily('StateError', {
  STATE_DB_CLOSED: { duty: 'tell-operator', meaning: 'The state database was used before it was opened or after it was closed.' },
  STATE_DB_CORRUPT: {
    duty: 'tell-operator',
    meaning:
      'The state database is corrupt. A peer rebuilds it by itself. If the plugin cannot replace a state, stop the peer and empty the database.',
  },
  STATE_DB_LOCKED: { duty: 'tell-operator', meaning: 'Another process has this state database open. Stop it first.' },
  STATE_DB_FAILED: { duty: 'tell-operator', meaning: 'A read or write of the state database failed. See the cause.' },
  STATE_DB_UNAVAILABLE: {
    duty: 'retry',
    meaning: 'The state database is unreachable, and the call had no effect. The peer retries.',
  },
  STATE_DB_OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning: 'A commit may or may not have been applied. The peer reads the save point, and commits again if necessary.',
  },
  STATE_DB_OPTIONS_WRONG: {
    duty: 'fix-config',
    meaning: 'An option of the state database is wrong, or a file or environment variable that it names cannot be read.',
  },
  STATE_DB_ACCESS_DENIED: {
    duty: 'fix-config',
    meaning: 'The database server rejected the credentials, the user lacks a permission, or the TLS handshake failed.',
  },
  STATE_DB_FOREIGN: {
    duty: 'fix-config',
    meaning: 'The database belongs to another peer or application, and was not changed. Set another prefix.',
  },
  STATE_DB_DIVERGED: {
    duty: 'tell-operator',
    meaning:
      "The database server has lost data of a running peer, which restarts and catches up from its blocks. If another process writes to the peer's database instead (`data.isAhead`), stop that process and restart the peer.",
  },
  STATE_DB_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning:
      'The state database has an unknown format. Use the version that wrote it, or remove its folder; it is rebuilt from the blocks.',
  },
  STATE_DB_NOT_ASCENDING: {
    duty: 'tell-operator',
    meaning: 'A batch was committed at or below the height of the previous one.',
  },
  STATE_SNAPSHOT_EXPIRED: {
    duty: 'retry',
    meaning:
      'Blocks were committed during a read, and the peer no longer has the earlier state that the read needs. Repeat the call.',
  },
  STATE_SNAPSHOT_RELEASED: { duty: 'fix-input', meaning: 'A snapshot of the state was used after it was released.' },
  STATE_TOO_MANY_SNAPSHOTS: { duty: 'retry', meaning: 'Too many state snapshots or iterators are open.' },
}) {}
