// The rules for an ordered log that keeps its records on `environment.disk`.

import assert from 'node:assert/strict'
import type { Disk, DiskFile, Plugin } from '@heddle/api/utilities'
import { seededRandom } from '@heddle/api/utilities'
import type { LogRecord, OrderedLog } from '@heddle/consensus-kit'
import { fileDisk } from '@heddle/sdk/testing'
import { dutyOf } from '../backend.ts'
import { faultyDisk } from '../disk/faulty-disk.ts'
import { explained } from '../faults/points.ts'
import { intercepted } from '../intercepted.ts'
import { bytes, distinct, LOG_NAME, open, START, take, upTo } from '../ordered-log-conformance/subject.ts'
import { RandomData } from '../random-data.ts'
import { NotTested, needs, type Rules } from '../test-api.ts'
import { turn } from '../wait.ts'
import type { Fixture } from './fixture.ts'

const FAULTS = ['a power failure', 'a kill and a power failure', 'a failed sync', 'a failed write'] as const
/** Each seed tears the unsynced sectors in another way. */
const SEEDS = 12

async function start(fixture: Fixture, plugin: Plugin<'ordering', never>, disk: Disk) {
  const { logProvider } = await fixture.create(plugin, fixture.contexts('orderer', [LOG_NAME], { disk })[0]!)
  if (logProvider === undefined) throw NotTested.without('log')
  const log = await open(logProvider)
  return { log, stop: () => log.stop().finally(() => logProvider.stop()) }
}

/** Runs the log on real files, and returns those that it opened. */
async function filesOf(fixture: Fixture, plugin: Plugin<'ordering', never>): Promise<DiskFile[]> {
  const opened: Promise<DiskFile>[] = []
  let hasOwnFiles = false
  const disk = intercepted(fileDisk(fixture.folder()), (name, call) => {
    const result = call()
    if (name === 'open') opened.push(result as Promise<DiskFile>)
    hasOwnFiles ||= name === 'realPath'
    return result
  })
  const { log, stop } = await start(fixture, plugin, disk)
  await log.append([bytes('a')]).finally(stop)
  if (hasOwnFiles || opened.length === 0) throw new NotTested('the log is not on environment.disk')
  return (await Promise.allSettled(opened)).flatMap((each) => (each.status === 'fulfilled' ? each.value : []))
}

/** Returns the records that a reader gets without waiting. The disk is in memory, so each batch takes about one turn. */
async function visible(log: OrderedLog): Promise<readonly LogRecord[]> {
  let seen: readonly LogRecord[] = []
  const abort = new AbortController()
  const keep = (records: readonly LogRecord[]): boolean => {
    seen = records
    return false
  }
  void Promise.allSettled([take(log, START, keep, abort)])
  for (let i = 0; i < 20; i++) await turn()
  abort.abort()
  return [...seen]
}

async function survive(fixture: Fixture, plugin: Plugin<'ordering', never>, fault: (typeof FAULTS)[number], seed: number) {
  const disk = faultyDisk({ random: seededRandom(seed) })
  const random = new RandomData(`${seed}`)
  const restart = async (): Promise<OrderedLog> => {
    // A process that is killed loses its locks.
    const unlocked = intercepted(disk, (name, call) => (name === 'lock' ? Promise.resolve({ release: turn }) : call()))
    const { log, stop } = await start(fixture, plugin, unlocked)
    // The files are gone by then, and a sync may never return.
    fixture.defer(() => void stop().catch(() => {}))
    return log
  }
  /** For each record: true if it must be in the log, false if it must not, and undefined if it may. */
  const promised = new Map<string, boolean | undefined>()
  const append = async (): Promise<void> => {
    const texts = [8, 1500].map((limit) => `${promised.size}-${limit}-${random.text(random.below(limit))}`)
    for (const each of texts) promised.set(each, undefined)
    const [outcome] = await Promise.allSettled([log.append(texts.map(bytes))])
    assert.ok(outcome.status === 'fulfilled' || dutyOf(outcome.reason), 'a failed append must throw an error with a duty')
    if (outcome.status === 'fulfilled' || dutyOf(outcome.reason) === 'retry')
      for (const each of texts) promised.set(each, outcome.status === 'fulfilled')
  }
  let log = await restart()
  await append()
  if (fault === 'a failed sync' || fault === 'a failed write') {
    disk.failNext(fault === 'a failed sync' ? 'datasync' : 'append')
    await append()
    await append()
  } else {
    const { syncs } = disk
    disk.syncGate = new Promise(() => {})
    const settled = Promise.allSettled([append()])
    while (disk.syncs === syncs) if (await Promise.race([settled, turn()])) break
    disk.syncGate = undefined
    if (fault === 'a kill and a power failure') log = await restart()
  }
  const seen = await visible(log)
  disk.crash()
  log = await restart()
  promised.set('last', true)
  const records = await take(log, START, upTo(await log.append([bytes('last')])))
  const stored = distinct(records)
  assert.ok(
    stored.every((each) => promised.has(each)),
    'the log has a record that was never appended',
  )
  for (const [each, isStored = stored.includes(each)] of promised)
    assert.equal(
      stored.includes(each),
      isStored,
      isStored ? 'an acknowledged record was lost' : 'a record was stored despite the duty retry',
    )
  assert.deepEqual(records.slice(0, seen.length), seen, 'a record that a reader had seen was lost or moved')
}

export const logDiskRules = (plugin: Plugin<'ordering', never>): Rules<Fixture> => ({
  'a failure of the power or the disk loses no record that was acknowledged or read, and invents none': needs(
    ['durable', 'embedded'],
    async (fixture) => {
      await filesOf(fixture, plugin)
      for (const fault of FAULTS)
        for (let seed = 0; seed < SEEDS; seed++) await explained(fault, () => survive(fixture, plugin, fault, seed))
    },
  ),

  'stop closes the files of the log': needs(['durable', 'embedded'], async (fixture) => {
    for (const file of await filesOf(fixture, plugin)) await assert.rejects(async () => file.datasync(), 'a file is still open')
  }),
})
