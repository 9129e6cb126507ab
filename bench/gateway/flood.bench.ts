// Measures what a client of Org2 keeps of its rate of endorsements at Org1's peer while a client of Org1 floods that peer. Each
// reference is the same client alone, just before.
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type BenchmarkRow, medianRow, runBenchmark } from '@heddle/testkit/benchmark'
import type { FloodRequest } from './flood-process.ts'
import { MeasuredProcess } from './measured-process.ts'
import { clientIdentity, NetworkOfProcesses, THIS_CHECKOUT } from './network-of-processes.ts'

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '3' },
    checkout: { type: 'string', default: THIS_CHECKOUT },
    json: { type: 'boolean' },
  },
})
const PHASE_MS = Number(options.seconds) * 1000
const SETTLE_MS = 2000

const FLOODS = {
  valid: { connections: 1, inFlight: 2000 },
  'over-the-limit': { connections: 4, inFlight: 2000 },
  forged: { connections: 1, inFlight: 2000, isForged: true },
  computing: { connections: 1, inFlight: 1000, key: 'compute' },
  reading: { connections: 1, inFlight: 1000, key: 'read' },
}

const ask = (client: MeasuredProcess, request: FloodRequest): Promise<number> =>
  client.ask(request, (answer) => ('endorsed' in answer ? (answer.endorsed as number) : undefined))

async function rateOf(client: MeasuredProcess): Promise<number> {
  await sleep(SETTLE_MS)
  const [before, started] = [await ask(client, { count: true }), performance.now()]
  await sleep(PHASE_MS)
  return ((await ask(client, { count: true })) - before) / ((performance.now() - started) / 1000)
}

await runBenchmark('flood', async (say) => {
  const { checkout } = options
  await using network = await NetworkOfProcesses.start({ processes: 'each', ordering: '@heddle/consensus-solo', checkout })
  const { plan, folder } = network
  const rows: BenchmarkRow[] = []
  for (const inFlight of [32, 1]) {
    await using honest = MeasuredProcess.script('honest', './flood-process.ts')
    await ask(honest, { plan: { ...plan, ...(await clientIdentity(folder, 'Org2')) }, connections: 1, inFlight })
    // Warms up the peer and the client.
    await rateOf(honest)
    for (const [name, flood] of Object.entries(FLOODS)) {
      const alone = await rateOf(honest)
      await using flooder = MeasuredProcess.script('flooder', './flood-process.ts')
      await ask(flooder, { plan, ...flood })
      const flooded = await rateOf(honest)
      await ask(flooder, { stop: true })
      say(`${inFlight} in flight, ${name} flood: ${flooded.toFixed(0)}/s of ${alone.toFixed(0)}/s`)
      rows.push(medianRow(`${name}-${inFlight}-in-flight`, 'endorsements/s', [flooded], { name: 'alone', samples: [alone] }))
    }
  }
  return rows
})
