import { rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import type { StateDB } from '@heddle/api'

/** A replay reads few keys twice. A larger cache would cost more in garbage collection than it saves. */
const CACHE_BYTES = 1 << 20

const open = new Set<string>()
const removeAll = (): void => {
  for (const path of open) rmSync(path, { recursive: true, force: true })
}

/** A temporary folder for what a tool derives from a ledger, so that its memory does not depend on the ledger's size. */
export class ScratchFolder implements AsyncDisposable {
  private readonly stores: { close(): Promise<void> }[] = []

  private constructor(readonly path: string) {}

  static async create(): Promise<ScratchFolder> {
    const path = await mkdtemp(join(tmpdir(), 'heddle-scratch-'))
    if (open.size === 0) process.on('exit', removeAll)
    open.add(path)
    return new ScratchFolder(path)
  }

  /** Closes a store before the folder is removed. */
  own<T extends { close(): Promise<void> }>(store: T): T {
    this.stores.push(store)
    return store
  }

  /** Opens a state database in a folder below this one. */
  async openState(name = 'state'): Promise<StateDB> {
    const { LevelStateDB } = await import('@heddle/storage/internal/state-db/level/level-state-db')
    const state = this.own(new LevelStateDB(join(this.path, name), { cacheBytes: CACHE_BYTES }))
    await state.open()
    return state
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.stores.splice(0).map((store) => store.close()))
    await rm(this.path, { recursive: true, force: true })
    if (open.delete(this.path) && open.size === 0) process.off('exit', removeAll)
  }
}
