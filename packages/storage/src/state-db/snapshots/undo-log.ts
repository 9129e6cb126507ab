import { SortedKeys } from '@heddle/api/internal/model/sorted-keys'
import { compareUtf8 } from '@heddle/api/ledger'
import { type EarlierValues, type KeyedValue, STATE_PAGE_BYTES, type StateReader, type StateWrite } from '@heddle/api/state-db'
import type { StateEntry } from '../remote/remote-state-db.ts'
import { statePath } from '../remote/state-path.ts'

/** The memory for the overwritten values of one channel. Beyond it, the oldest snapshots expire. */
export const MAX_UNDO_BYTES = 32 << 20
/** The estimated size of a change without its key and value. */
const CHANGE_OVERHEAD_BYTES = 400
const KEYS_PER_READ = 256

/** What a key was before a commit wrote it. */
interface Change {
  readonly path: string
  readonly commit: number
  /** Undefined if the key was absent. */
  readonly before: StateEntry | undefined
}

interface CommitChanges {
  readonly commit: number
  readonly byNamespace: ReadonlyMap<string, readonly Change[]>
  readonly bytes: number
}

/**
 * The values that recent commits have overwritten. Commits are numbered from 1, and `seen` is the number of commits that a reader
 * sees. The store's current values, with the first change of each key after `seen` undone, are the state of that reader.
 */
export class UndoLog {
  /** Oldest first, like the changes of each path. */
  private readonly commits: CommitChanges[] = []
  private readonly byPath = new Map<string, Change[]>()
  private readonly paths = new SortedKeys()
  private size = 0

  get bytes(): number {
    return this.size
  }

  /**
   * Reads and records the values that a commit is about to overwrite. Returns false, and records nothing, if they are too large.
   *
   * @param newest the greatest `seen` of any reader. A key that has changed since then is already recorded for every reader.
   */
  async record(store: StateReader, writes: readonly StateWrite[], commit: number, newest: number): Promise<boolean> {
    const byNamespace = new Map<string, Change[]>()
    let bytes = 0
    for (const [namespace, group] of Map.groupBy(writes, (write) => write.namespace)) {
      const keys = [...new Set(group.map(({ key }) => key))]
      const changes: Change[] = []
      for (let start = 0; start < keys.length; start += KEYS_PER_READ) {
        const unread = keys.slice(start, start + KEYS_PER_READ).filter((key) => !this.change(statePath(namespace, key), newest))
        while (unread.length > 0) {
          const values = await store.getMany(namespace, [...unread], STATE_PAGE_BYTES)
          for (const [i, key] of unread.splice(0, values.length).entries()) {
            const found = values[i]
            // The copies keep a small value from retaining the larger buffer of which it is a view.
            const metadata = found?.metadata && new Uint8Array(found.metadata)
            const before = found && { namespace, key, value: new Uint8Array(found.value), metadata, version: found.version }
            changes.push({ path: statePath(namespace, key), commit, before })
            bytes += CHANGE_OVERHEAD_BYTES + 2 * key.length + (before?.value.length ?? 0) + (metadata?.length ?? 0)
          }
          if (bytes > MAX_UNDO_BYTES) return false
        }
      }
      if (changes.length > 0) byNamespace.set(namespace, changes)
    }
    this.add({ commit, byNamespace, bytes })
    return true
  }

  /** Drops the changes that no reader needs, because each has seen this many commits or more. */
  trim(oldest: number): void {
    while (this.commits.length > 0 && this.commits[0]!.commit <= oldest) {
      const { byNamespace, bytes } = this.commits.shift()!
      this.size -= bytes
      for (const { path } of [...byNamespace.values()].flat()) {
        const changes = this.byPath.get(path)!
        changes.shift()
        if (changes.length > 0) continue
        this.byPath.delete(path)
        this.paths.remove(path)
      }
    }
  }

  /** Returns the first change of a path after `seen` commits, or undefined if the store still has the reader's value. */
  change(path: string, seen: number): Change | undefined {
    return this.byPath.get(path)?.find(({ commit }) => commit > seen)
  }

  /** Yields in order the paths from `start` up to `end` that have any change. The log must not change meanwhile. */
  *pathsIn(start: string, end: string | undefined): Generator<string, undefined> {
    for (const path of this.paths.from(start, false)) {
      if (end !== undefined && compareUtf8(path, end) >= 0) return
      yield path
    }
  }

  /** Whether any key of a namespace has changed after `seen` commits. */
  hasChanged(namespace: string, seen: number): boolean {
    return this.after(seen).some(({ byNamespace }) => byNamespace.has(namespace))
  }

  /** Returns the overwritten values of a namespace, as a rich query needs them. */
  earlierValues(namespace: string, seen: () => number): EarlierValues {
    return {
      has: (key) => this.size > 0 && this.change(statePath(namespace, key), seen()) !== undefined,
      follow: () => {
        let last = 0
        return () => {
          const values: KeyedValue[] = []
          for (const { commit, byNamespace } of this.after(Math.max(last, seen()))) {
            last = commit
            for (const change of byNamespace.get(namespace) ?? [])
              if (change.before !== undefined && change === this.change(change.path, seen())) values.push(change.before)
          }
          return values
        }
      },
    }
  }

  private after(seen: number): CommitChanges[] {
    return this.commits.slice(this.commits.findLastIndex(({ commit }) => commit <= seen) + 1)
  }

  private add(added: CommitChanges): void {
    if (added.byNamespace.size === 0) return
    this.commits.push(added)
    this.size += added.bytes
    for (const change of [...added.byNamespace.values()].flat()) {
      const changes = this.byPath.get(change.path)
      if (changes !== undefined) changes.push(change)
      else {
        this.byPath.set(change.path, [change])
        this.paths.add(change.path)
      }
    }
  }
}
