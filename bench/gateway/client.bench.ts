// Measures an application that calls `connect()`, on the network of `bench processes`: with a session, with ordinary (unary) calls, and
// with a session and batched signatures. Each mode has a client process of its own, and they take turns. The first two share a network.
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { percentile, runBenchmark } from '@heddle/testkit/benchmark'
import type { ClientPlan } from './client-load.ts'
import { compare, type Figure, optionChecks, type Say, type Subject } from './comparison.ts'
import { instruct, runLoad, startClient } from './load-control.ts'
import type { LoadResult } from './load-process.ts'
import type { MeasuredProcess } from './measured-process.ts'
import { NetworkOfProcesses, THIS_CHECKOUT } from './network-of-processes.ts'

const USAGE = `usage: npm run bench -- client [OPTION...]
  --against CHECKOUT  alternate with the nodes and the connect() of another built checkout, which becomes the reference
  --rounds N          report the median and the spread of N rounds (default: 1, or 3 with --against)
  --transactions N    measured transactions of each mode; the other phases scale with it (default: 20000)
  --keys N            divide the calls between N clients, each with its own key and gateway (default: 1)
  --runtime NAME      instead of the modes, compare the default chaincode runtime with this one, such as worker
  --json              print one JSON object
To drive a running network, such as one of Fabric, instead of starting one:
  --profile FILE      its connection profile
  --msp FOLDER        the MSP folder of a user of the profile's client organization
  --channel NAME      (default: the only one in the profile)
  --chaincode NAME
  --function NAME     is called with a new key and a value (default: put)`

const IN_FLIGHT = 1_000
/** Below Fabric's default limit of 500 concurrent gateway calls. */
const PROFILE_IN_FLIGHT = 400
/** The number of phases into which each client's transactions are divided. It is even, so that each client goes first equally often. */
const PHASES = 4
/**
 * The sizes of the warm-up and of the transactions that run one at a time, as shares of `--transactions`. The rate of a new network
 * rises for about 12,000 transactions, while V8 compiles its code.
 */
const WARM_UP_SHARE = 3 / 10
const SEQUENTIAL_SHARE = 1 / 100

/** What a phase measured. CPU times are microseconds. */
interface Phase extends LoadResult {
  readonly clientCpu: number
  readonly nodesCpu: number
}

/** A client process with the nodes that it calls. */
interface Mode {
  readonly client: MeasuredProcess
  /** Ends the names of its rows. */
  readonly suffix: string
  readonly nodes: readonly MeasuredProcess[]
  /** Multiplies its warm-up and its single transactions, so that a network with one client gets as warm as one with two. */
  readonly weight: number
}

const { values: options } = parseArgs({
  options: {
    against: { type: 'string' },
    rounds: { type: 'string' },
    transactions: { type: 'string' },
    keys: { type: 'string' },
    runtime: { type: 'string' },
    profile: { type: 'string' },
    msp: { type: 'string' },
    channel: { type: 'string' },
    chaincode: { type: 'string' },
    function: { type: 'string' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const { against, profile, runtime } = options
const rounds = check.count('rounds', options.rounds ?? (against === undefined ? 1 : 3))
const transactions = check.count('transactions', options.transactions ?? 20_000)
const keys = check.count('keys', options.keys ?? 1)
const running = runningNetwork()
const reference = against === undefined ? undefined : subject(check.checkout(against))

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)

await runBenchmark('client', (say) => {
  const standIns = ['throughput', 'cpu', 'cpu-client', 'p50-lone'].flatMap((metric) => [
    [`${metric}-session`, `${metric}-${runtime ?? 'unary'}`],
    [`${metric}-batched`, `${metric}-session`],
  ])
  return compare(
    subject({ name: 'this checkout', checkout: THIS_CHECKOUT }),
    reference,
    rounds,
    say,
    Object.fromEntries(standIns),
  )
})

function runningNetwork(): Omit<ClientPlan, 'checkout'> | undefined {
  const { msp, channel, chaincode, function: name } = options
  if (profile === undefined)
    return (msp ?? channel ?? chaincode ?? name) === undefined ? undefined : check.refuse('a running network needs --profile')
  if (msp === undefined || chaincode === undefined) return check.refuse('--profile needs --msp and --chaincode')
  const connection = { identity: { mspFolder: msp }, ...(channel !== undefined && { channel }) }
  return { target: profile, options: connection, chaincode, function: name ?? 'put' }
}

function subject({ name, checkout }: { name: string; checkout: string }): Subject {
  return { name, measure: (say) => (running ? measureRunning({ ...running, checkout }, say) : measureModes(checkout, say)) }
}

/** The rows name no mode, because `connect()` has its defaults here, and the peer decides whether there is a session. */
async function measureRunning(plan: ClientPlan, say: Say): Promise<Figure[]> {
  await using client = startClient('client')
  await instruct(client, { plan })
  return await measure([{ client, suffix: '', nodes: [], weight: 1 }], PROFILE_IN_FLIGHT, say)
}

async function measureModes(checkout: string, say: Say): Promise<Figure[]> {
  await using started = new AsyncDisposableStack()
  const modes: Mode[] = []
  const addMode = (name: string, { nodes }: NetworkOfProcesses, weight = 1): MeasuredProcess => {
    const client = started.use(startClient(name))
    modes.push({ client, suffix: `-${name}`, nodes, weight })
    return client
  }
  say('starting the network')
  const network = started.use(await startNetwork(checkout, false))
  const plan = await planFor(network)
  await instruct(addMode('session', network), { plan })
  if (runtime !== undefined) {
    say(`starting the network with the runtime ${runtime}`)
    const other = started.use(await startNetwork(checkout, false, runtime))
    await instruct(addMode(runtime, other), { plan: await planFor(other) })
    return await measure(modes, IN_FLIGHT, say)
  }
  const unary = addMode('unary', network)
  await instruct(unary, { plan: { ...plan, options: { ...plan.options, session: false } } }).catch((error: Error) => {
    if (checkout === THIS_CHECKOUT || !/\bsession\b/.test(error.message)) throw error
    // Both clients still run, so that these nodes get as warm as the ones that they are compared with.
    say('this connect() has no option `session`, so both clients make ordinary calls')
    return instruct(unary, { plan })
  })
  if (existsSync(join(checkout, 'packages/batched-signatures'))) {
    say('starting the network with batched signatures')
    const batched = started.use(await startNetwork(checkout, true))
    await instruct(addMode('batched', batched, 2), { plan: { ...(await planFor(batched)), isBatched: true } })
  } else say('this checkout has no batched signatures')
  // The session is compared with both others, so it runs between them.
  return await measure([...modes.slice(2), ...modes.slice(0, 2)], IN_FLIGHT, say)
}

function otherClients(): string[] {
  return Array.from({ length: keys - 1 }, (_, i) => `client${i + 1}`)
}

function startNetwork(checkout: string, batched: boolean, chaincodeRuntime?: string): Promise<NetworkOfProcesses> {
  const chaincode = chaincodeRuntime === undefined ? {} : { chaincodeRuntime }
  const clients = keys > 1 ? { clients: otherClients() } : {}
  return NetworkOfProcesses.start({
    processes: 'each',
    ordering: '@heddle/consensus-raft',
    checkout,
    batched,
    ...clients,
    ...chaincode,
  })
}

function planFor(network: NetworkOfProcesses): Promise<ClientPlan> {
  return network.clientPlan(['client', ...otherClients()])
}

async function measure(modes: readonly Mode[], inFlight: number, say: Say): Promise<Figure[]> {
  const inTurns = async (name: string, phases: number, shareOf: (mode: Mode) => number, concurrency: number) => {
    const results = new Map(modes.map((mode) => [mode, [] as Phase[]]))
    for (let i = 1; i <= phases; i++)
      // Swapping the order cancels a steady drift in the speed of the machine or of the nodes.
      for (const [mode, done] of i % 2 === 1 ? results : [...results].reverse()) {
        const { client, nodes } = mode
        const count = Math.ceil((transactions * shareOf(mode)) / phases)
        const phase = await run(client, nodes, count, concurrency)
        done.push(phase)
        say(`${name} ${i} of ${phases}, ${client.name}: ${count} transactions, ${rateOf([phase]).toFixed(0)}/s`)
      }
    return results
  }
  await inTurns('warm-up', 1, ({ weight }) => weight * WARM_UP_SHARE, inFlight)
  const loaded = await inTurns('load', PHASES, () => 1, inFlight)
  const lone = await inTurns('single', PHASES, ({ weight }) => weight * SEQUENTIAL_SHARE, 1)
  return modes.flatMap((mode) => {
    const { suffix, nodes } = mode
    const phases = loaded.get(mode)!
    const mean = (cpu: 'clientCpu' | 'nodesCpu'): number => sum(phases.map((each) => each[cpu])) / latenciesOf(phases).length
    // A row that is NaN is left out. The nodes of a running network are not observed, so there is no total.
    const total = nodes.length === 0 ? Number.NaN : mean('clientCpu') + mean('nodesCpu')
    return [
      { metric: `throughput${suffix}`, unit: 'transactions/s', value: rateOf(phases) },
      { metric: `cpu${suffix}`, unit: 'us/transaction', value: total },
      { metric: `cpu-client${suffix}`, unit: 'us/transaction', value: mean('clientCpu') },
      { metric: `p50-lone${suffix}`, unit: 'ms', value: percentile(latenciesOf(lone.get(mode)!), 0.5) },
    ]
  })
}

function latenciesOf(phases: readonly Phase[]): number[] {
  return phases.flatMap(({ latencies }) => latencies)
}

function rateOf(phases: readonly Phase[]): number {
  return (1000 * latenciesOf(phases).length) / sum(phases.map(({ milliseconds }) => milliseconds))
}

async function run(
  client: MeasuredProcess,
  nodes: readonly MeasuredProcess[],
  count: number,
  concurrency: number,
): Promise<Phase> {
  const timers = [client, ...nodes].map((each) => each.startCpuTimer())
  // The keys are new even on a running network that has been measured before.
  const result = await runLoad(client, { count, concurrency, prefix: `${randomUUID()}-` })
  const [clientCpu, ...ofNodes] = timers.map((timer) => timer().total)
  return { ...result, clientCpu: clientCpu!, nodesCpu: sum(ofNodes) }
}
