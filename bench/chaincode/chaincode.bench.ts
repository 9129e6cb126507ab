// The CPU time of a whole transaction (two endorsers, one orderer, all threads) with each way of running the same
// transfer. The reference is Heddle's own stub in a worker. It also reports the sandbox's memory and its worst case.
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { createNetwork } from '@heddle/sdk'
import { row, runBenchmark } from '@heddle/testkit/benchmark'
import { HOSTILE_PROGRAMS, hostileLedger } from '../../packages/chaincode-sandbox/test/support/hostile-programs.ts'
import { FakeLedger, invoke, SandboxFixture } from '../../packages/chaincode-sandbox/test/support/sandbox-fixture.ts'

const TRANSACTIONS = Number(process.env.HEDDLE_BENCH_TRANSACTIONS ?? 2_000)
const IN_FLIGHT = 16
const INSTANCES = 32

async function cpuMs(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

async function transferCpuMs(chaincodeRuntime: string, file: string): Promise<number> {
  const module = fileURLToPath(new URL(`transfer/${file}`, import.meta.url))
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodeRuntime,
    debug: false,
    chaincodes: { assets: { module, endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
  })
  const contract = network.gateway('Org1').contract('assets')
  let next = 0
  const run = (): Promise<unknown> => {
    const end = next + TRANSACTIONS
    const client = async (): Promise<void> => {
      while (next < end) await contract.submit('transfer', `asset${next++ % TRANSACTIONS}`, `owner${end}`)
    }
    return Promise.all(Array.from({ length: IN_FLIGHT }, client))
  }
  // The first round creates the assets and warms up the compilers.
  await run()
  return (await cpuMs(run)) / TRANSACTIONS
}

/** Returns the growth of the process for each invocation that waits for the ledger. */
async function instanceMiB(peer: SandboxFixture): Promise<number> {
  const chaincode = await peer.interpreter()
  const before = process.memoryUsage.rss()
  const all = Promise.withResolvers<void>()
  let [waiting, grown] = [0, 0]
  const ledger = new FakeLedger()
  ledger.onGet = () => {
    if (++waiting === INSTANCES) {
      grown = process.memoryUsage.rss() - before
      all.resolve()
    }
    return all.promise
  }
  await Promise.all(Array.from({ length: INSTANCES }, () => invoke(chaincode, ["await stub.getState('k')"], ledger)))
  return grown / INSTANCES / 2 ** 20
}

await runBenchmark('chaincode', async (log) => {
  await using peer = new SandboxFixture({ concurrency: INSTANCES })
  const rows = [row('sandbox-instance', 'MiB', await instanceMiB(peer))]
  log("Heddle's stub in a worker")
  const reference = { name: "Heddle's stub in a worker", value: await transferCpuMs('worker', 'stub.mjs') }
  for (const [name, runtime, file] of [
    ['real-shim', 'worker', 'contract.cjs'],
    ['sandbox', 'sandbox', 'stub.mjs'],
    ['sandbox-contract', 'sandbox', 'contract.cjs'],
  ] as const) {
    log(name)
    rows.push(row(`cpu-${name}`, 'ms', await transferCpuMs(runtime, file), reference))
  }
  const chaincode = await peer.interpreter()
  let worst = 0
  for (const [name, [, code]] of Object.entries(HOSTILE_PROGRAMS)) {
    const used = await cpuMs(() => invoke(chaincode, [code], hostileLedger()).catch(() => {}))
    log(`${name}: ${Math.round(used)} ms`)
    worst = Math.max(worst, used)
  }
  return [...rows, row('cpu-worst-hostile-program', 'ms', worst)]
})
