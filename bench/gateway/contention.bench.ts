// Measures transactions that share keys: SmallBank and a counter, through the Gateway service of processes with the default settings.
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { percentile, runBenchmark } from '@heddle/testkit/benchmark'
import { compare, type Figure, optionChecks, type Say, type Subject } from './comparison.ts'
import { type GatewayPlan, runWorkload, type Workload } from './contention-load.ts'
import { NetworkOfProcesses, THIS_CHECKOUT } from './network-of-processes.ts'

const USAGE = `usage: npm run bench -- contention [OPTION...]
  --against CHECKOUT  alternate with another built checkout, which becomes the reference
  --fabric FILE       alternate with a running Fabric network instead; see docs/reference/benchmarks.md
  --rounds N          report the median and the spread of N rounds (default: 1, or 3 with a reference)
  --seconds N         measure each workload for this long (default: 6)
  --only NAME,...     run only these workloads, such as skew-0.8,counter-two-gateways
  --json              print one JSON object`

const CONTENDED = ([0, 0.8, 1.2, 'counter'] as const).map((skew) => ({ skew, name: skew === 'counter' ? skew : `skew-${skew}` }))
const WORKLOADS: readonly (Workload & { readonly name: string })[] = [
  ...CONTENDED.map((each) => ({ ...each, clients: 200, gateways: 1 })),
  ...CONTENDED.map(({ skew, name }) => ({ skew, name: `${name}-two-gateways`, clients: 200, gateways: 2 })),
  { name: 'additions', skew: 'additions', clients: 200, gateways: 1 },
  { name: 'additions-two-gateways', skew: 'additions', clients: 200, gateways: 2 },
  // Longer blocks must not cost these anything.
  { name: 'eight-clients', skew: 0, clients: 8, gateways: 1 },
  { name: 'light', skew: 0, clients: 100, gateways: 1, pauseMs: 1_000 },
]

const { values: options } = parseArgs({
  options: {
    against: { type: 'string' },
    fabric: { type: 'string' },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    only: { type: 'string' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const { against, fabric, only } = options
if (against !== undefined && fabric !== undefined) check.refuse('give either --against or --fabric')
const reference = against === undefined ? fabric && runningNetwork(fabric) : heddle(check.checkout(against))
const rounds = check.count('rounds', options.rounds ?? (reference ? 3 : 1))
const milliseconds = 1000 * check.count('seconds', options.seconds ?? 6)
const workloads =
  only?.split(',').map((name) => WORKLOADS.find((each) => each.name === name) ?? check.refuse(`--only: no workload ${name}`)) ??
  WORKLOADS

await runBenchmark('contention', (say) => {
  const standIns = Object.fromEntries(WORKLOADS.slice(1).map(({ name }) => [`valid-${name}`, 'valid-skew-0']))
  Object.assign(standIns, { 'valid-additions': 'valid-counter', 'valid-additions-two-gateways': 'valid-counter-two-gateways' })
  return compare(heddle({ name: 'this checkout', checkout: THIS_CHECKOUT }), reference || undefined, rounds, say, standIns)
})

function heddle({ name, checkout }: { name: string; checkout: string }): Subject {
  // Another checkout may lack the counters of typed contracts.
  const hasCounters = checkout === THIS_CHECKOUT
  const chaincode = hasCounters
    ? `export { default } from '${new URL('./smallbank/with-counter.mjs', import.meta.url)}'`
    : readFileSync(new URL('./smallbank/smallbank.mjs', import.meta.url), 'utf8')
  return {
    name,
    async measure(say) {
      await using network = await NetworkOfProcesses.start({
        processes: 'each',
        ordering: '@heddle/consensus-raft',
        checkout,
        chaincode,
      })
      return await measure(network.plan, say, hasCounters)
    },
  }
}

/** The file is a plan with paths, relative to the file, in place of certificates and keys. */
function runningNetwork(file: string): Subject {
  try {
    const plan: GatewayPlan = JSON.parse(readFileSync(file, 'utf8'), (key, value) =>
      ['ca', 'certificate', 'privateKey'].includes(key) ? readFileSync(resolve(dirname(file), value), 'utf8') : value,
    )
    return { name: 'Fabric', measure: (say) => measure(plan, say, false) }
  } catch (error) {
    return check.refuse(`--fabric ${file}: ${(error as Error).message}`)
  }
}

async function measure(plan: GatewayPlan, say: Say, hasCounters: boolean): Promise<Figure[]> {
  const possible = workloads.filter(
    ({ gateways, skew }) => gateways <= plan.peers.length && (hasCounters || skew !== 'additions'),
  )
  if (possible.length < workloads.length) say('the workloads that need a second peer or a typed contract are left out')
  say('warming up')
  await runWorkload(
    plan,
    { ...WORKLOADS[0]!, gateways: Math.max(1, ...possible.map(({ gateways }) => gateways)) },
    2 * milliseconds,
  )
  const figures: Figure[] = []
  const worst = new Map<string, number>()
  for (const { name, ...workload } of possible) {
    const { rate, invalidPerValid, latencies } = await runWorkload(plan, workload, milliseconds)
    say(`${name}: ${rate.toFixed(0)} valid/s, ${invalidPerValid.toFixed(3)} invalid per valid`)
    if (workload.pauseMs === undefined) figures.push({ metric: `valid-${name}`, unit: 'transactions/s', value: rate })
    else figures.push({ metric: `p50-${name}`, unit: 'ms', value: percentile(latencies, 0.5) })
    const metric = workload.gateways === 1 ? 'invalid-per-valid' : 'invalid-per-valid-two-gateways'
    if (workload.clients === 200) worst.set(metric, Math.max(worst.get(metric) ?? 0, invalidPerValid))
  }
  return [...figures, ...[...worst].map(([metric, value]) => ({ metric, unit: 'transactions', value }))]
}
