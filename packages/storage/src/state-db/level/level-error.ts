import { StateError } from '@heddle/api/state-db'
import { levelFailure } from '../../level/level-failure.ts'

/** Converts an error of the LevelDB in a folder. */
export function levelStateError(folder: string, error: unknown): StateError {
  if (error instanceof StateError) return error as StateError
  const failure = levelFailure(error)
  const data = { folder }
  const options = { cause: error }
  if (failure.kind === 'locked') return new StateError('STATE_DB_LOCKED', `${folder} is already open`, data, options)
  if (failure.kind === 'format' || failure.kind === 'foreign')
    return new StateError('STATE_DB_FORMAT_UNKNOWN', failure.message, data, options)
  if (failure.kind === 'closed') return new StateError('STATE_DB_CLOSED', 'the state database is closed', data, options)
  const what = `${folder}: ${failure.message}`
  if (failure.kind === 'failed') return new StateError('STATE_DB_FAILED', what, data, options)
  return new StateError('STATE_DB_CORRUPT', what, data, options)
}
