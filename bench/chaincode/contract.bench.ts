// The CPU time of a whole transaction (client, two endorsers with workers, one orderer) of a typed contract, against the same transfer on the
// raw stub. The two alternate in short rounds. It compares a typed call with `invokeChaincode` in the same way, and replays the first transaction before and after the chain has grown.
import process from 'node:process'
import { contractReference } from '@heddle/contract'
import { createNetwork } from '@heddle/sdk'
import { row, runBenchmark } from '@heddle/testkit/benchmark'
import type { ZodType } from 'zod'

const TRANSACTIONS = Number(process.env.HEDDLE_BENCH_TRANSACTIONS ?? 4_096)
const IN_FLIGHT = 64
const REPLAYS = 200
const CALLS = 200

await runBenchmark('contract', async (log) => {
  const module = './transfer/typed.mjs'
  await using network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1', 'Org2'],
    // The defaults of network.yaml.
    chaincodeRuntime: 'worker',
    debug: false,
    chaincodes: { typed: { module }, raw: { module, export: 'raw' }, caller: { module, export: 'caller' } },
  })
  const gateway = network.gateway('Org1')
  const typed = gateway.contract(contractReference<{ types: { functions: { transfer: { args: ZodType } } } }>('typed'))
  const calls = [
    (id: string) => typed.submit.transfer({ id, owner: 'a' }),
    (id: string) => gateway.contract('raw').submit('transfer', id, 'a'),
  ]
  await calls[0]!('0')
  const { transactionId } = await (await typed.submitAsync.transfer({ id: '0', owner: 'b' })).getStatus()
  await calls[0]!('0')
  const replayMs = async (): Promise<number> => {
    const started = performance.now()
    for (let i = 0; i < REPLAYS; i++) await network.channel('main').replay(transactionId)
    return (performance.now() - started) / REPLAYS
  }
  await replayMs()
  const early = await replayMs()
  const rounds = Math.ceil(TRANSACTIONS / IN_FLIGHT)
  const microseconds = [0, 0]
  for (const phase of ['warming up', 'measuring']) {
    log(phase)
    microseconds.fill(0)
    for (let round = 0; round < 2 * rounds; round++) {
      const before = process.cpuUsage()
      await Promise.all(Array.from({ length: IN_FLIGHT }, (_, id) => calls[round % 2]!(String(id))))
      await network.channel('main').synchronize()
      const { user, system } = process.cpuUsage(before)
      microseconds[round % 2]! += (user + system) / rounds / IN_FLIGHT
    }
  }
  const perCall = { typed: 0, stub: 0 }
  for (let round = -rounds; round < rounds; round++)
    for (const name of ['typed', 'stub'] as const) {
      const before = process.cpuUsage()
      await gateway.contract('caller').evaluate(name, String(CALLS))
      const { user, system } = process.cpuUsage(before)
      if (round >= 0) perCall[name] += (user + system) / rounds / CALLS
    }
  return [
    row('cpu-typed', 'us', microseconds[0]!, { name: 'the raw stub', value: microseconds[1]! }),
    row('cpu-call', 'us', perCall.typed, { name: 'invokeChaincode', value: perCall.stub }),
    row('replay', 'ms', await replayMs(), { name: 'on a chain of three transfers', value: early }),
  ]
})
