// Orderers refuse an update that would stop the channel, unless it is forced. The flag is in the update's `isolated_data`, so the
// administrators sign it and no submitter can add it. Fabric ignores that field, and only ingress reads it.

import type { ConfigUpdate } from '@heddle/api/model'

const KEY = 'heddle.force'

/** Returns a config update that orderers accept even if too few of the resulting consenters respond. */
export function forced(update: ConfigUpdate): ConfigUpdate {
  return { ...update, isolatedData: new Map([...update.isolatedData, [KEY, Uint8Array.of(1)]]) }
}

/** Returns whether a config update is the result of {@link forced}. */
export function isForced(update: ConfigUpdate): boolean {
  return update.isolatedData.has(KEY)
}
