import { errorFamily } from '@heddle/api'

/** Errors of a key history store. */
export class HistoryError extends errorFamily('HistoryError', {
  HISTORY_LOCKED: { duty: 'tell-operator', meaning: 'Another process has this key history open. Stop it first.' },
  HISTORY_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'The key history is corrupt. Remove its folder and restart; it is rebuilt from the blocks.',
  },
  HISTORY_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning:
      'The key history has an unknown format. Use the version that wrote it, or remove its folder; it is rebuilt from the blocks.',
  },
  HISTORY_FAILED: { duty: 'tell-operator', meaning: 'A read or write of the key history failed. See the cause.' },
}) {}
