// Checks the model of `heddle plugin compare`: Raft and BFT on four orderer processes with added latency, against their simulation.
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { SCENARIOS } from '@heddle/compare'
import { type BenchmarkRow, percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { loadTarget, measure, Rng } from '@heddle/testkit/simulator'
import { Http2Client } from './http2-client.ts'
import type { Target } from './load-process.ts'
import { NetworkOfProcesses } from './network-of-processes.ts'
import { field, memberOf, proposalMaker, readBroadcast, transaction } from './transaction-bytes.ts'

const NODES = 4
const DATA_CENTER = SCENARIOS['data-center']
const { size } = DATA_CENTER
const WARM_UP_LOAD = 200
/** The bytes of an envelope apart from its value, most of them the client's certificate, twice. */
const FRAME_BYTES = 1_900
const SUCCESS = 200
const SYNC_SAMPLES = 200

const { values } = parseArgs({
  args: process.argv.slice(2),
  options: {
    latency: { type: 'string', default: '0,10,40' },
    // The model gives each node a machine, so the load must not make the processes compete for the cores of this one.
    load: { type: 'string', default: '25' },
    seconds: { type: 'string', default: '10' },
    json: { type: 'boolean' },
  },
})
const [load, duration] = [Number(values.load), 1000 * Number(values.seconds)]

await runBenchmark('model', async (log) => {
  const rows: BenchmarkRow[] = []
  for (const plugin of ['raft', 'bft'] as const)
    for (const latency of values.latency.split(',').map(Number)) {
      log(`${plugin} at ${latency} ms`)
      const { latencies, syncTime } = await measureProcesses(plugin, latency)
      const subject = await loadTarget({ module: import.meta.resolve(`@heddle/consensus-${plugin}`) })
      const experiment = { ...DATA_CENTER, nodes: NODES, seed: 1, load, latency: [[latency]], syncTime, duration }
      const simulated = (await measure(subject, experiment)).transactions.map(([, ms]) => ms!)
      for (const rank of [50, 99]) {
        const measured = { name: 'processes', value: percentile(latencies, rank / 100) }
        rows.push(row(`p${rank}-${plugin}-${latency}ms`, 'ms', percentile(simulated, rank / 100), measured))
      }
    }
  return rows
})

/** Sends the load of the simulation: at random times, each envelope to the orderer beside its client, and under BFT also to the others. */
async function measureProcesses(plugin: 'raft' | 'bft', delayMs: number) {
  const ordering = `@heddle/consensus-${plugin}` as const
  await using network = await NetworkOfProcesses.start({ processes: 'orderers', ordering, orderers: NODES, delayMs })
  const { plan } = network
  const member = memberOf(plan)
  const propose = proposalMaker(plan.channel, plan.chaincode, member)
  const clients = await Promise.all(plan.orderers.map(connect))
  // An orderer answers a stream in order, so the copies have one of their own.
  const [direct, copies] = [clients.map(openBroadcast), clients.map(openBroadcast)]
  const rng = new Rng('arrivals')
  const submit = async (envelope: Uint8Array): Promise<number> => {
    const [home, from] = [rng.int(0, NODES - 1), performance.now()]
    const others = plan.sendsToAll ? copies.filter((_, i) => i !== home) : []
    const answer = direct[home]!(envelope).then(() => performance.now() - from)
    await Promise.all([answer, sleep(delayMs).then(() => Promise.all(others.map((send) => send(envelope))))])
    return answer
  }
  // Orderers do not examine endorsements.
  const endorsed = { status: SUCCESS, message: '', payload: field(1, Buffer.alloc(32)), endorsement: Buffer.alloc(0) }
  const create = () => transaction(propose(Buffer.alloc(size - FRAME_BYTES)), [endorsed], member.key)
  const run = async (rate: number): Promise<number[]> => {
    const envelopes = Array.from({ length: (rate * duration) / 1000 }, create)
    let at = 0
    const sendLater = (envelope: Uint8Array): Promise<number> => {
      at += rng.exponential(1000 / rate)
      return sleep(at).then(() => submit(envelope))
    }
    return Promise.all(envelopes.map(sendLater))
  }
  // The model has no time for an election, or for compiling code.
  await submit(create())
  await run(WARM_UP_LOAD)
  return { latencies: await run(load), syncTime: await syncTimeIn(network.folder) }
}

function connect({ host, port, ca, servername }: Target): Promise<Http2Client> {
  return Http2Client.connect(host, port, { ca, servername })
}

/** Returns a function that resolves when an envelope is ordered. */
function openBroadcast(orderer: Http2Client): (envelope: Uint8Array) => Promise<void> {
  const waiting: PromiseWithResolvers<void>[] = []
  const send = orderer.open('/orderer.AtomicBroadcast/Broadcast', {
    message(bytes) {
      const { status, info } = readBroadcast(bytes)
      if (status === SUCCESS) waiting.shift()!.resolve()
      else waiting.shift()!.reject(new Error(`the orderer answered ${status}: ${info}`))
    },
    ended() {
      for (const { reject } of waiting) reject(new Error('the orderer ended the stream'))
    },
  })
  return (envelope) => {
    waiting.push(Promise.withResolvers())
    send(envelope)
    return waiting.at(-1)!.promise
  }
}

/** Returns the median milliseconds of a sync on the orderers' disk. */
async function syncTimeIn(folder: string): Promise<number> {
  await using file = await open(join(folder, 'syncs'), 'a')
  const times: number[] = []
  while (times.length < SYNC_SAMPLES) {
    await file.write(Buffer.alloc(size))
    const from = performance.now()
    await file.datasync()
    times.push(performance.now() - from)
  }
  return percentile(times, 0.5)
}
