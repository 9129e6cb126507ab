import { createHash } from 'node:crypto'
import type { StateDB } from '@heddle/api'
import type { StateWrite, VersionedValue } from '@heddle/api/state-db'

/** The number of keys in one read, as during validation. */
const KEYS_PER_READ = 128

/** A state database that can check, in constant memory, that it holds exactly what was committed to it. */
export interface AuditedState {
  readonly state: StateDB
  /** Reads all entries back. Returns their number, or undefined if they are not the ones that were written. */
  audit(progress: (keys: number) => void): Promise<number | undefined>
}

/**
 * Wraps an empty store, and keeps the XOR of the hashes of the entries that it should hold. A write adds its entry and removes
 * the one that it replaces, so the entries that are read back cancel the rest only if none was lost, changed or added.
 * This is the offline memory checker of Blum et al., "Checking the correctness of memories" (1991).
 */
export function auditedState(store: StateDB): AuditedState {
  let sum = 0n
  const toggle = (namespace: string, key: string, { value, metadata, version }: VersionedValue): void => {
    const header = JSON.stringify([namespace, key, version.blockNumber, version.txNumber, metadata?.length])
    sum ^= BigInt(
      `0x${createHash('sha256')
        .update(header)
        .update(metadata ?? '')
        .update(value)
        .digest('hex')}`,
    )
  }
  const state: StateDB = {
    capabilities: store.capabilities,
    open: () => store.open(),
    close: () => store.close(),
    savePoint: () => store.savePoint(),
    snapshot: () => store.snapshot(),
    entries: () => store.entries(),
    get: (namespace, key) => store.get(namespace, key),
    getMany: (namespace, keys, maxBytes) => store.getMany(namespace, keys, maxBytes),
    range: (namespace, start, end) => store.range(namespace, start, end),
    erase: async (...args) => store.erase?.(...args),
    async commit(writes, savePoint) {
      for (const [namespace, ofNamespace] of Map.groupBy(writes, (write) => write.namespace)) {
        const last = new Map<string, StateWrite>(ofNamespace.map((write) => [write.key, write]))
        const keys = [...last.keys()]
        for (let at = 0; at < keys.length; at += KEYS_PER_READ) {
          const replaced = await store.getMany(namespace, keys.slice(at, at + KEYS_PER_READ))
          for (const [i, old] of replaced.entries()) if (old !== undefined) toggle(namespace, keys[at + i]!, old)
        }
        for (const [key, { value, metadata, version }] of last)
          if (value !== undefined) toggle(namespace, key, { value, metadata, version })
      }
      await store.commit(writes, savePoint)
    },
  }
  return {
    state,
    async audit(progress) {
      let keys = 0
      for await (const entry of store.entries()) {
        toggle(entry.namespace, entry.key, entry)
        progress(++keys)
      }
      return sum === 0n ? keys : undefined
    },
  }
}
