import type { Version } from '@heddle/api/model'
import type { Height } from '@heddle/api/state-db'

/** Whether a recorded version equals the current one. Two absent versions are equal. */
export function sameVersion(current: Height | undefined, recorded: Version | undefined): boolean {
  if (current === undefined || recorded === undefined) return current === undefined && recorded === undefined
  return current.blockNumber === recorded.blockNum && current.txNumber === recorded.txNum
}
