// The write-ahead log with real syncs: sequential entries, concurrent entries and large batches. The reference is a
// file with the same bytes and one datasync per entry. The two alternate every 200 ms, because a shared disk's speed
// varies.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Disk, manualClock, noMetrics, seededRandom, silentLogger } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import type { Entry } from '../../packages/consensus-raft/src/core/types.ts'
import { WriteAheadLog } from '../../packages/consensus-raft/src/log/write-ahead-log.ts'

const SMALL_BYTES = 1024
const LARGE_BYTES = 128 * 1024
const ROUNDS = 12
const ROUND_MS = 200
const IN_FLIGHT = 64
/** Entries between snapshots, so that the log deletes segments as it does on a real node. */
const SNAPSHOT_EVERY = 4000

const payload = (bytes: number): Uint8Array => new Uint8Array(bytes).fill(7)

/** Writes for a given time and returns the duration of each write. */
interface Subject {
  run(milliseconds: number): Promise<number[]>
  close(): Promise<void>
}

async function bareFile(disk: Disk, name: string, bytes: number): Promise<Subject> {
  const file = await disk.open(name, { create: true })
  const data = payload(bytes)
  return {
    async run(milliseconds) {
      const times: number[] = []
      for (const end = performance.now() + milliseconds; performance.now() < end; ) {
        const from = performance.now()
        await file.append([data])
        await file.datasync()
        times.push(performance.now() - from)
      }
      return times
    },
    close: () => file.close(),
  }
}

async function logged(
  disk: Disk,
  name: string,
  bytes: number,
  inFlight: number,
): Promise<Subject & { readonly log: WriteAheadLog }> {
  const environment = { disk, clock: manualClock(), random: seededRandom(name), logger: silentLogger, metrics: noMetrics }
  const log = await WriteAheadLog.open({ environment, folder: name, owner: 'bench' })
  await log.create({ channel: 'main', genesis: payload(32), member: 1, incarnation: 1 })
  const data = payload(bytes)
  const membership = { voters: [1], outgoing: [], learners: [] }
  let index = 0
  return {
    log,
    async run(milliseconds) {
      const times: number[] = []
      const end = performance.now() + milliseconds
      const worker = async (): Promise<void> => {
        while (performance.now() < end) {
          const entry: Entry = { index: ++index, term: 1, kind: 'normal', payload: data, membership: undefined }
          const from = performance.now()
          const done = [log.append('main', { entries: [entry] })]
          if (index % SNAPSHOT_EVERY === 0)
            done.push(log.compact('main', { index, term: 1, membership, data: new Uint8Array(8) }))
          await Promise.all(done)
          times.push(performance.now() - from)
        }
      }
      await Promise.all(Array.from({ length: inFlight }, worker))
      return times
    },
    close: () => log.close(),
  }
}

/** Alternates between the subject and the reference, and returns the rate and latencies of each. */
async function alternate(subject: Subject, reference: Subject) {
  const times: [number[], number[]] = [[], []]
  const spent: [number, number] = [0, 0]
  for (let round = 0; round < ROUNDS; round++)
    for (const [which, each] of [subject, reference].entries()) {
      const started = performance.now()
      times[which]!.push(...(await each.run(ROUND_MS)))
      spent[which]! += performance.now() - started
    }
  await subject.close()
  await reference.close()
  const rate = (which: number): number => times[which]!.length / (spent[which]! / 1000)
  return { rate: rate(0), referenceRate: rate(1), times: times[0], referenceTimes: times[1] }
}

await runBenchmark('raft-log', async (progress) => {
  const root = await mkdtemp(join(tmpdir(), 'heddle-raft-log-'))
  try {
    const disk = fileDisk(root)
    progress('one entry of 1 kB at a time')
    const one = await alternate(await logged(disk, 'one', SMALL_BYTES, 1), await bareFile(disk, 'bare-one', SMALL_BYTES))
    progress(`entries of 1 kB, ${IN_FLIGHT} in flight`)
    const log = await logged(disk, 'many', SMALL_BYTES, IN_FLIGHT)
    const many = await alternate(log, await bareFile(disk, 'bare-many', SMALL_BYTES))
    progress('entries of 128 kB, 8 in flight')
    const large = await alternate(await logged(disk, 'large', LARGE_BYTES, 8), await bareFile(disk, 'bare-large', LARGE_BYTES))
    const mebibytes = (rate: number): number => (rate * LARGE_BYTES) / 2 ** 20
    const bare = 'a file with one datasync per kB'
    return [
      row(
        'throughput',
        'entries/s',
        many.rate,
        { name: bare, value: many.referenceRate },
        {
          fsyncs: log.log.status().syncs / many.times.length,
          bytes: SMALL_BYTES,
        },
      ),
      row('throughput-single', 'entries/s', one.rate, { name: bare, value: one.referenceRate }),
      row('throughput-large', 'MiB/s', mebibytes(large.rate), {
        name: 'a file with one datasync per 128 kB',
        value: mebibytes(large.referenceRate),
      }),
      row('p50-single', 'ms', percentile(one.times, 0.5), { name: bare, value: percentile(one.referenceTimes, 0.5) }),
      row('p99-single', 'ms', percentile(one.times, 0.99), { name: bare, value: percentile(one.referenceTimes, 0.99) }),
    ]
  } finally {
    await rm(root, { recursive: true, force: true })
  }
})
