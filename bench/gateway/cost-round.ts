// One round of `bench cost`: two new networks run side by side and get the same load in short turns, so that a change in the machine's speed
// affects both alike.

import { randomInt } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { Figure } from './comparison.ts'
import { instruct, runLoad, startClient, startLoad } from './load-control.ts'
import { type MeasuredProcess, TRACE_ALLOCATION } from './measured-process.ts'
import { NetworkOfProcesses, type ProcessLayout } from './network-of-processes.ts'

export const ROUTES = ['direct', 'gateway', 'connect', 'batched'] as const

/** The load of each network. */
export interface CostLoad {
  /** How transactions reach the network: by Fabric's three services, by its Gateway, or by `connect()` without or with batched signatures. */
  readonly route: (typeof ROUTES)[number]
  readonly warmUpTurns: number
  readonly turns: number
  readonly transactionsPerTurn: number
  readonly inFlight: number
}

/** A network with its client. */
interface Side {
  readonly network: NetworkOfProcesses
  readonly client: MeasuredProcess
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)

/**
 * Returns what a transaction costs in each of the networks.
 *
 * @throws Error unless every peer of every network has committed exactly the transactions of the load, and has stored their values
 */
export async function measureCost(layouts: readonly ProcessLayout[], load: CostLoad): Promise<Figure[][]> {
  await using started = new AsyncDisposableStack()
  const sides: Side[] = []
  for (const layout of layouts) sides.push(await startSide(layout, load, started))
  const { warmUpTurns, turns, transactionsPerTurn: count, inFlight: concurrency } = load
  const inTurns = async (name: string, length: number): Promise<void> => {
    for (let turn = 0; turn < length; turn++)
      for (const { client } of turn % 2 === 0 ? sides : sides.toReversed())
        await runLoad(client, { count, concurrency, prefix: `${name}-${turn}-` })
  }
  const before = await Promise.all(sides.map(({ network }) => census(network, 'before')))
  await inTurns('warm-up', warmUpTurns)
  // A meter also runs during the other network's turns, so work that a node defers is counted.
  const meters = sides.map(startMeter)
  await inTurns('measured', turns)
  const figures = meters.map((read) => read(turns * count))
  const samples = Array.from({ length: turns }, (_, turn) => `measured-${turn}-${randomInt(count)}`)
  for (const [i, { network }] of sides.entries()) {
    checkWork(layouts[i]!, before[i]!, await census(network, 'after'), (warmUpTurns + turns) * count + 1)
    await checkValues(layouts[i]!, network, samples)
  }
  return figures
}

async function startSide(layout: ProcessLayout, { route }: CostLoad, started: AsyncDisposableStack): Promise<Side> {
  const isBatched = route === 'batched'
  const network = started.use(
    await NetworkOfProcesses.start({
      ...layout,
      batched: isBatched,
      nodeOptions: [TRACE_ALLOCATION, ...(layout.nodeOptions ?? [])],
    }),
  )
  if (route === 'direct' || route === 'gateway')
    return { network, client: started.use(await startLoad({ plan: network.plan, throughGateway: route === 'gateway' })) }
  const client = started.use(startClient('client'))
  await instruct(client, { plan: { ...(await network.clientPlan()), isBatched } })
  return { network, client }
}

function startMeter({ network: { nodes, plan }, client }: Side): (transactions: number) => Figure[] {
  const [gateway, other] = nodes.slice(plan.orderers.length) as [MeasuredProcess, MeasuredProcess]
  const groups = { nodes, orderers: nodes.slice(0, plan.orderers.length), 'first-peer': [gateway], 'second-peer': [other] }
  const timers = new Map([...nodes, client].map((each) => [each, each.startCpuTimer()]))
  const heapBefore = new Map(nodes.map((node) => [node, { ...node.heapBytes }]))
  return (transactions) => {
    const cpu = new Map([...timers].map(([each, timer]) => [each, timer().total]))
    const figures = (name: string, unit: string, of: object, amount: (each: MeasuredProcess) => number): Figure[] =>
      Object.entries(of).map(([group, members]: [string, MeasuredProcess[]]) => ({
        metric: `${name}-${group}`,
        unit,
        value: sum(members.map(amount)) / transactions,
      }))
    return [
      ...figures('cpu', 'us/transaction', { ...groups, client: [client] }, (each) => cpu.get(each)!),
      ...(['allocated', 'promoted'] as const).flatMap((kind) =>
        figures(kind, 'kB/transaction', groups, (node) => (node.heapBytes[kind] - heapBefore.get(node)![kind]) / 1000),
      ),
      { metric: 'peak-memory-first-peer', unit: 'MiB', value: gateway.memory().peak },
    ]
  }
}

type Census = readonly Readonly<Record<number, number>>[]

/** Commits one transaction, and returns how many each peer has up to that one, by validation code. It does not trust the client of the load. */
async function census({ plan }: NetworkOfProcesses, prefix: string): Promise<Census> {
  await using reader = await startLoad({ plan, throughGateway: false })
  return (await runLoad(reader, { count: 1, concurrency: 1, prefix })).ledgers!
}

/** @throws Error unless each peer has gained exactly this many transactions, all of them valid */
export function checkWork(
  { checkout }: Pick<ProcessLayout, 'checkout'>,
  before: Census,
  after: Census,
  transactions: number,
): void {
  const expected = before.map((counts) => ({ ...counts, 0: counts[0]! + transactions }))
  if (!isDeepStrictEqual(after, expected))
    throw otherWork(
      checkout,
      `By validation code, its peers should have committed ${JSON.stringify(expected)} transactions, but have ${JSON.stringify(after)}`,
    )
}

/** A build that drops its writes commits as many valid transactions as any other. */
async function checkValues({ checkout }: ProcessLayout, { plan }: NetworkOfProcesses, keys: readonly string[]): Promise<void> {
  await using reader = await startLoad({ plan, throughGateway: false })
  const missing = await reader.ask({ read: keys }, (answer) => (answer as { missing?: string[] }).missing)
  if (missing.length > 0) throw otherWork(checkout, `A peer does not return the value of ${missing.join(', ')}`)
}

function otherWork(checkout: string | undefined, difference: string): Error {
  return new Error(
    `the builds cannot be compared, because ${checkout ?? 'this checkout'} did other work than the load asked for. ${difference}`,
  )
}
