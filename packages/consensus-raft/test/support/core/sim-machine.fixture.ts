import { RaftCore } from '../../../src/core/raft-core.ts'
import type {
  Entry,
  HardState,
  MemberId,
  Membership,
  Persist,
  RaftCoreOptions,
  Restored,
  Snapshot,
} from '../../../src/core/types.ts'

/** A block in the simulated block store, created from an entry with a payload. */
export interface Block {
  readonly index: number
  readonly term: number
  readonly text: string
}

/** The state that survives a crash. */
export interface Disk {
  id: MemberId
  incarnation: number
  hardState: HardState | undefined
  snapshot: Snapshot | undefined
  entries: Entry[]
  blocks: Block[]
  bootstrap: 'trust' | 'probe'
}

export const emptyDisk = (id: MemberId, incarnation: number, initialMembers: Membership | undefined): Disk => ({
  id,
  incarnation,
  hardState: undefined,
  snapshot: initialMembers === undefined ? undefined : { index: 0, term: 0, membership: initialMembers, data: new Uint8Array(0) },
  entries: [],
  blocks: [],
  bootstrap: 'trust',
})

/** Returns a backup of a disk. */
export const copyOf = (disk: Disk): Disk => ({ ...disk, entries: [...disk.entries], blocks: [...disk.blocks] })

export const lastIndexOf = (disk: Disk): number => disk.entries.at(-1)?.index ?? disk.snapshot?.index ?? 0

/** Whether the disk has the entry with this index and term. Entries covered by a snapshot match any term. */
export const diskHas = (disk: Disk, index: number, term: number): boolean => {
  const base = disk.snapshot?.index ?? 0
  if (index <= base) return true
  return disk.entries[index - base - 1]?.term === term
}

/** Applies a batch to the disk as a write-ahead log would. `upTo` truncates it to simulate a crash. */
export const writeBatch = (disk: Disk, batch: Persist, upTo: 'all' | 'entries' | 'half' = 'all'): void => {
  if (batch.snapshot !== undefined) {
    disk.snapshot = batch.snapshot
    disk.entries = []
  }
  const entries = upTo === 'half' ? batch.entries.slice(0, Math.ceil(batch.entries.length / 2)) : batch.entries
  if (entries.length > 0) {
    const base = disk.snapshot?.index ?? 0
    disk.entries.length = entries[0]!.index - base - 1
    disk.entries.push(...entries)
  }
  if (batch.hardState !== undefined && upTo === 'all') disk.hardState = batch.hardState
}

/** A simulated machine: a disk and, while it is up, a core. */
export class Machine {
  readonly number: number
  disk: Disk
  core: RaftCore | undefined
  /** Batches that are being written. */
  writing: Persist[] = []
  /** Incremented on each start and crash, so that earlier events are ignored. */
  epoch = 0
  clockOffset = 0
  timerAt = Number.POSITIVE_INFINITY
  diskFreeAt = 0
  applyFreeAt = 0
  /** The highest term seen since the last start. */
  term = 0

  constructor(number: number, disk: Disk) {
    this.number = number
    this.disk = disk
  }

  boot(options: Partial<RaftCoreOptions>, random: () => number, now: number): RaftCore {
    const { disk } = this
    const restored: Restored = {
      ...(disk.hardState === undefined ? {} : { hardState: disk.hardState }),
      ...(disk.snapshot === undefined ? {} : { snapshot: disk.snapshot }),
      entries: [...disk.entries],
      applied: disk.blocks.at(-1)?.index ?? 0,
      bootstrap: disk.bootstrap,
      restarted: disk.hardState !== undefined,
    }
    this.epoch++
    this.writing = []
    this.timerAt = Number.POSITIVE_INFINITY
    this.term = disk.hardState?.term ?? 0
    this.core = new RaftCore({ ...options, id: disk.id, incarnation: disk.incarnation }, restored, random, now + this.clockOffset)
    return this.core
  }
}
