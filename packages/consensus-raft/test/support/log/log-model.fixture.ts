import { type Disk, DiskError, type DiskFile, seededRandom } from '@heddle/api/utilities'
import { type FaultyDisk, faultyDisk } from '@heddle/testkit'
import type { Entry, HardState, Snapshot } from '../../../src/core/types.ts'
import type { WriteAheadLog } from '../../../src/log/write-ahead-log.ts'
import { entries, GENESIS, hard, identityOf, openLog, plain, plainEntry, snapshotAt } from './log.fixture.ts'

/** An operation on the log. Its numbers are adjusted to fit the state when it is applied. */
export type Step =
  | { readonly do: 'append'; readonly channel: string; readonly back: number; readonly count: number; readonly bytes: number }
  | { readonly do: 'vote' | 'commit'; readonly channel: string }
  | { readonly do: 'compact' | 'install'; readonly channel: string; readonly by: number }
  | { readonly do: 'remove'; readonly channel: string }

interface Model {
  readonly hardState: HardState | undefined
  readonly snapshot: Snapshot | undefined
  readonly entries: readonly Entry[]
}

/** The expected contents of the log, as plain lists per channel. */
export type Models = ReadonlyMap<string, Model>

const lastOf = ({ entries, snapshot }: Model): number => entries.at(-1)?.index ?? snapshot?.index ?? 0
const baseOf = ({ snapshot }: Model): number => snapshot?.index ?? 0

/** Applies a step to the log and returns the resulting models, or undefined if the step does not apply. */
export function applyStep(
  log: WriteAheadLog,
  models: Models,
  step: Step,
): { readonly models: Models; readonly done: Promise<void> } | undefined {
  const { channel } = step
  const old = models.get(channel)
  const next = (model: Model | undefined, done: Promise<void>) => {
    const changed = new Map(models)
    if (model === undefined) changed.delete(channel)
    else changed.set(channel, model)
    return { models: changed, done }
  }
  if (old === undefined) {
    return next({ hardState: undefined, snapshot: undefined, entries: [] }, log.create(identityOf(channel)))
  }
  const { term = 1, vote = 0, commit = 0 } = old.hardState ?? {}
  switch (step.do) {
    case 'append': {
      const first = Math.max(lastOf(old) + 1 - step.back, baseOf(old) + 1, commit + 1)
      const newTerm = first <= lastOf(old) ? term + 1 : term
      const added = entries(first, first + step.count, newTerm, step.bytes)
      const hardState = newTerm === old.hardState?.term ? undefined : hard(newTerm, 0, commit)
      const kept = old.entries.filter(({ index }) => index < first)
      return next(
        { ...old, hardState: hardState ?? old.hardState, entries: [...kept, ...added] },
        log.append(channel, { hardState, entries: added }),
      )
    }
    case 'vote': {
      const hardState = hard(term + 1, ((vote + 1) % 3) + 1, commit)
      return next({ ...old, hardState }, log.append(channel, { hardState }))
    }
    case 'commit': {
      const hardState = hard(term, vote, lastOf(old))
      return next({ ...old, hardState }, log.append(channel, { hardState }))
    }
    case 'compact': {
      const kept = old.entries.slice(step.by)
      const at = old.entries[Math.min(step.by, old.entries.length) - 1]
      if (at === undefined) return undefined
      const snapshot = snapshotAt(at.index, at.term)
      return next({ ...old, snapshot, entries: kept }, log.compact(channel, snapshot))
    }
    case 'install': {
      const snapshot = snapshotAt(lastOf(old) + step.by, term)
      return next({ ...old, snapshot, entries: [] }, log.append(channel, { snapshot }))
    }
    case 'remove':
      return next(undefined, log.remove(channel))
  }
}

/** Returns the log's contents in a comparable form. Claims every channel. */
export function contentsOf(log: WriteAheadLog): string {
  return asText(
    new Map(
      log.channels.map((channel) => {
        const { hardState, snapshot, entries } = log.stored(channel, GENESIS)!
        return [channel, { hardState, snapshot, entries }]
      }),
    ),
  )
}

export function asText(models: Models): string {
  const channels = [...models].sort(([a], [b]) => (a < b ? -1 : 1))
  return JSON.stringify(
    channels.map(([channel, { hardState, snapshot, entries }]) => [channel, hardState, plain(snapshot), entries.map(plainEntry)]),
  )
}

/** Returns a disk that loses power after the given number of mutating operations and rejects all later ones. */
export function failingDisk(disk: FaultyDisk, operations: number): { readonly disk: Disk; readonly used: () => number } {
  let used = 0
  const step = (path: string): void => {
    if (++used > operations) throw new DiskError('DISK_FAILED', 'simulated power failure', { path })
  }
  const guarded = (file: DiskFile, path: string): DiskFile => ({
    get size() {
      return file.size
    },
    append(chunks) {
      step(path)
      return file.append(chunks)
    },
    read: (offset, length) => file.read(offset, length),
    async truncate(size) {
      step(path)
      await file.truncate(size)
    },
    async datasync() {
      step(path)
      await file.datasync()
    },
    close: () => file.close(),
  })
  const mounted: Disk = {
    async open(path, options) {
      if (options?.create === true) step(path)
      return guarded(await disk.open(path, options), path)
    },
    exists: (path) => disk.exists(path),
    list: (folder) => disk.list(folder),
    async rename(from, to) {
      step(from)
      await disk.rename(from, to)
    },
    async remove(path) {
      step(path)
      await disk.remove(path)
    },
    makeFolder: (path) => disk.makeFolder(path),
    async syncFolder(path) {
      step(path)
      await disk.syncFolder(path)
    },
    lock: (folder) => disk.lock(folder),
    realPath: () => undefined,
  }
  return { disk: mounted, used: () => used }
}

/**
 * Applies steps, several concurrently, until the disk fails, then reopens the log. The recovered state must equal the
 * state after some step no earlier than the last acknowledged one. Returns the number of disk operations attempted.
 */
export async function crashAndCompare(
  steps: readonly Step[],
  options: { readonly seed: string; readonly operations: number; readonly segmentBytes: number; readonly together: number },
): Promise<number> {
  const { seed, operations, segmentBytes, together } = options
  const random = seededRandom(seed)
  const faulty = faultyDisk({ random: random.fork('disk') })
  const { disk, used } = failingDisk(faulty, operations)
  /** The state after each step, starting with the empty log. */
  const history: Models[] = [new Map()]
  let acknowledged = 0
  try {
    const log = await openLog(disk, { segmentBytes, random: random.fork('log') })
    for (let i = 0; i < steps.length; ) {
      const running: Promise<void>[] = []
      for (const end = Math.min(steps.length, i + together); i < end; i++) {
        const step = steps[i]!
        const made = applyStep(log, history.at(-1)!, step)
        if (made === undefined) continue
        history.push(made.models)
        const number = history.length - 1
        // The commit index may be lost.
        const isPromise = step.do !== 'commit'
        const told = (): void => {
          if (isPromise) acknowledged = Math.max(acknowledged, number)
        }
        running.push(made.done.then(told))
      }
      const failed = (await Promise.allSettled(running)).find(({ status }) => status === 'rejected')
      if (failed !== undefined) throw (failed as PromiseRejectedResult).reason
    }
    await log.close()
    acknowledged = history.length - 1
  } catch (error) {
    if (used() <= operations) throw error
  }
  faulty.crash()
  const log = await openLog(faulty, { segmentBytes, random: random.fork('again') })
  const found = contentsOf(log)
  const allowed = history.slice(acknowledged).map(asText)
  if (!allowed.includes(found)) {
    const at = history.map(asText).indexOf(found)
    const what = at < 0 ? 'a state that never existed' : `the state after step ${at}`
    throw new Error(
      `after a crash at operation ${operations} the log has ${what}, but step ${acknowledged} was acknowledged: ${found}`,
    )
  }
  // The recovered log must accept further changes.
  const models = history[acknowledged + allowed.indexOf(found)]!
  const more = applyStep(log, models, { do: 'append', channel: 'a', back: 1, count: 2, bytes: 30 })!
  await more.done
  await log.close()
  const third = await openLog(faulty, { segmentBytes, random: random.fork('third') })
  if (contentsOf(third) !== asText(more.models)) throw new Error('the log lost a change that was appended after the crash')
  await third.close()
  return used()
}
