// An update names what it replaces by version alone. One that is signed in advance, such as a later step of a migration, would therefore
// also apply after any other update that leads to those versions, and undo it. Such an update carries a hash of the content that it
// replaces, in its `isolated_data`, which is signed and which Fabric ignores. Only ingress checks it, so it never decides validity.

import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { sha256OfList } from '@heddle/api/internal/model/sha256'
import type { ConfigUpdate } from '@heddle/api/model'
import { sha256 } from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import type { ConfigElement } from '../config/config-map.ts'
import { changesOf } from './authorize-update.ts'

const KEY = 'heddle.replaces'

type Changes = Pick<ReturnType<typeof changesOf>, 'elements' | 'changes'>

/** Returns an update that orderers accept only while the elements that it writes have the content that they have in `current`. */
export function withPrecondition(current: ChannelConfig, update: ConfigUpdate): ConfigUpdate {
  return { ...update, isolatedData: new Map([...update.isolatedData, [KEY, replacedHash(changesOf(current, update))]]) }
}

/** Returns whether a config update is bound to the content that it replaces, and not only to its versions. */
export function hasPrecondition(update: ConfigUpdate): boolean {
  return update.isolatedData.has(KEY)
}

/** @throws ConfigUpdateError CONFIG_UPDATE_STALE */
export function checkPrecondition(update: ConfigUpdate, changed: Changes): void {
  const expected = update.isolatedData.get(KEY)
  if (expected === undefined || Buffer.compare(expected, replacedHash(changed)) === 0) return
  throw new ConfigUpdateError('CONFIG_UPDATE_STALE', 'the update was signed for other content of the elements that it replaces', {
    isAhead: false,
  })
}

function replacedHash({ elements, changes }: Changes): Uint8Array {
  const parts = [...changes.keys()].sort().flatMap((key) => {
    const element = elements.get(key)
    return element === undefined ? [] : [Buffer.from(key), Buffer.from(element.item.modPolicy), contentOf(element)]
  })
  // Hashing each part first keeps their boundaries.
  return sha256OfList(parts.map((part) => sha256(part)))
}

function contentOf({ kind, item }: ConfigElement): Uint8Array {
  if (kind === 'value') return item.value
  if (kind === 'policy') return Buffer.concat([Buffer.from(`${item.policy?.type}:`), item.policy?.value ?? new Uint8Array(0)])
  return Buffer.from(JSON.stringify([item.groups, item.values, item.policies].map((each) => [...each.keys()].sort())))
}
