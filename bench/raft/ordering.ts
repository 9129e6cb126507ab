// Compares Raft ordering in three processes with three etcd nodes: same machine and payloads, mutual TLS, fsync, and
// one connection per node.
//
// Included: the request over the TCP transport, `OrderingService.submit`, consensus, block assembly, hashing and
// signing, the block store, and the response. Excluded: the host's ingress filters (format, signature and policy
// checks), which etcd does not have. `throughput-filtered` includes them, with every envelope signed.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileDisk } from '@heddle/sdk/testing'
import { type BenchmarkRow, percentile, row } from '@heddle/testkit/benchmark'
import { type ClusterPlan, planCluster } from './cluster-plan.ts'
import { EtcdCluster, findEtcd, putRequest } from './etcd.ts'
import { inProcess } from './in-process.ts'
import { best, closedLoop, ENVELOPE_BYTES, envelopeFactory, type Measured } from './load.ts'
import { OrdererCluster } from './orderer-cluster.ts'

type Log = (line: string) => void

const DURATION_MS = Number(process.env.HEDDLE_BENCH_MILLISECONDS ?? 4000)
/** Concurrency levels tried to find saturation. The best result is reported. */
const LOADS = [256, 1024, 2560]
const BATCH = 128
/** Concurrency levels for batched calls. */
const BATCH_LOADS = [8, 32]
const SIGNED = 40_000

interface Results {
  readonly single: Measured
  readonly batched: Measured
  readonly sequential: Measured
}

export async function measure(log: Log): Promise<readonly BenchmarkRow[]> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-ordering-'))
  try {
    const plan = await planCluster(3)
    const etcd = findEtcd()
    const reference = etcd && (await etcdResults(etcd.path, join(folder, 'etcd'), log))
    const { filtered, ...own } = await processResults(plan, join(folder, 'orderers'), log)
    log('three orderers in this process')
    const together = await inProcess(plan, join(folder, 'together'))
    let inside: Measured
    let inProcessSequential: Measured
    try {
      inside = await singles(together.submit, plan)
      inProcessSequential = await sequential(together.submit, plan)
    } finally {
      await together.stop()
    }
    const rows = [
      row('throughput-filtered', 'envelopes/s', filtered.rate),
      row('p50-filtered', 'ms', filtered.p50),
      row('p99-filtered', 'ms', filtered.p99),
      row('throughput-in-process', 'envelopes/s', inside.rate),
      row('p50-in-process', 'ms', inside.p50),
      row('p99-in-process', 'ms', inside.p99),
      row('p50-single-in-process', 'ms', inProcessSequential.p50),
    ]
    if (etcd === undefined || reference === undefined) {
      log('etcd is not installed (Debian: apt-get install etcd-server); skipping the comparison')
      const limit = await fdatasyncRate(join(folder, 'limit'))
      const name = 'sequential 1 kB datasyncs to a file'
      return [
        row('throughput-fdatasync', 'envelopes/s', own.single.rate, { name, value: limit }),
        row('p50', 'ms', own.single.p50),
        row('p99', 'ms', own.single.p99),
        row('p50-single', 'ms', own.sequential.p50),
        row('p99-single', 'ms', own.sequential.p99),
        ...rows,
      ]
    }
    const name = (what: string): string => `etcd ${etcd.version}, three nodes, ${what}`
    const compared = (
      metric: string,
      unit: string,
      which: keyof Results,
      what: 'rate' | 'p50' | 'p99',
      how: string,
    ): BenchmarkRow => row(metric, unit, own[which][what], { name: name(how), value: reference[which][what] })
    const puts = `single puts, ${reference.single.inFlight} in flight`
    const txns = `transactions of ${BATCH} puts, ${reference.batched.inFlight} in flight`
    return [
      compared('throughput', 'envelopes/s', 'single', 'rate', puts),
      compared('p50', 'ms', 'single', 'p50', puts),
      compared('p99', 'ms', 'single', 'p99', puts),
      compared('throughput-batched', 'envelopes/s', 'batched', 'rate', txns),
      compared('p50-batched', 'ms', 'batched', 'p50', txns),
      compared('p99-batched', 'ms', 'batched', 'p99', txns),
      compared('p50-single', 'ms', 'sequential', 'p50', 'one client, single puts'),
      compared('p99-single', 'ms', 'sequential', 'p99', 'one client, single puts'),
      ...rows,
    ]
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

type Submit = (to: number, envelopes: readonly Uint8Array[]) => Promise<unknown>

async function singles(submit: Submit, plan: ClusterPlan): Promise<Measured> {
  const { create: make } = envelopeFactory(plan.client)
  const measured: Measured[] = []
  for (const inFlight of LOADS)
    measured.push(await closedLoop(inFlight, (index) => submit(index, [make()]), { milliseconds: DURATION_MS }))
  return best(measured)
}

function sequential(submit: Submit, plan: ClusterPlan): Promise<Measured> {
  const { create: make } = envelopeFactory(plan.client)
  return closedLoop(1, (index) => submit(index, [make()]), { milliseconds: DURATION_MS })
}

async function processResults(plan: ClusterPlan, folder: string, log: Log): Promise<Results & { readonly filtered: Measured }> {
  const cluster = new OrdererCluster(plan, folder)
  try {
    log('three orderer processes: start')
    await cluster.start()
    await cluster.leader()
    const through =
      (service: 'port' | 'broadcast'): Submit =>
      (to, envelopes) =>
        cluster.submit(cluster.names[to % cluster.names.length]!, service, envelopes)
    const port = through('port')
    log('three orderer processes: one client')
    const oneClient = await sequential(port, plan)
    log('three orderer processes: single envelopes')
    const single = await singles(port, plan)
    log(`three orderer processes: ${BATCH} envelopes per call`)
    const { create: make, sign } = envelopeFactory(plan.client)
    const batches: Measured[] = []
    for (const inFlight of BATCH_LOADS)
      batches.push(
        await closedLoop(inFlight, (index) => port(index, Array.from({ length: BATCH }, make)), {
          milliseconds: DURATION_MS,
          items: BATCH,
        }),
      )
    log('three orderer processes: signed envelopes through all filters')
    const signed = sign(SIGNED)
    const broadcast = through('broadcast')
    let next = 0
    const filtered = await closedLoop(
      LOADS[1]!,
      (index) => {
        const envelope = signed[next++]
        if (envelope === undefined) throw new Error('more signed envelopes are needed')
        return broadcast(index, [envelope])
      },
      { milliseconds: DURATION_MS / 2 },
    )
    return { single, batched: best(batches), sequential: oneClient, filtered }
  } finally {
    await cluster.stop()
  }
}

async function etcdResults(path: string, folder: string, log: Log): Promise<Results> {
  log('three etcd nodes: start')
  const cluster = await EtcdCluster.start(path, folder)
  try {
    const value = new Uint8Array(ENVELOPE_BYTES).fill(46)
    let count = 0
    const key = (): string => `envelope${++count}`
    const put = (index: number): Promise<unknown> => cluster.put(index, key(), value)
    log('three etcd nodes: one client')
    const oneClient = await closedLoop(1, put, { milliseconds: DURATION_MS })
    log('three etcd nodes: single puts')
    const measured: Measured[] = []
    for (const inFlight of LOADS) measured.push(await closedLoop(inFlight, put, { milliseconds: DURATION_MS }))
    log(`three etcd nodes: transactions of ${BATCH} puts`)
    const batches: Measured[] = []
    for (const inFlight of BATCH_LOADS)
      batches.push(
        await closedLoop(
          inFlight,
          (index) =>
            cluster.txn(
              index,
              Array.from({ length: BATCH }, () => putRequest(key(), value)),
            ),
          { milliseconds: DURATION_MS, items: BATCH },
        ),
      )
    return { single: best(measured), batched: best(batches), sequential: oneClient }
  } finally {
    await cluster.stop()
  }
}

/** Measures datasyncs per second on a file, with one envelope appended per sync. */
async function fdatasyncRate(folder: string): Promise<number> {
  const file = await fileDisk(folder).open('limit', { create: true })
  const data = new Uint8Array(ENVELOPE_BYTES)
  const times: number[] = []
  for (const end = performance.now() + 2000; performance.now() < end; ) {
    const from = performance.now()
    await file.append([data])
    await file.datasync()
    times.push(performance.now() - from)
  }
  await file.close()
  return 1000 / percentile(times, 0.5)
}
