// Measures the CPU time and the allocated bytes of one transaction on each kind of node, against another checkout. The networks are those of
// `bench processes`, and are observed from outside.
import process from 'node:process'
import { parseArgs } from 'node:util'
import { type BenchmarkRow, medianRow, runBenchmark } from '@heddle/testkit/benchmark'
import { type Figure, optionChecks } from './comparison.ts'
import { type CostLoad, measureCost, ROUTES } from './cost-round.ts'
import { FEATURES, onlyFeatures } from './features.ts'
import { type ProcessLayout, THIS_CHECKOUT } from './network-of-processes.ts'

const USAGE = `usage: npm run bench -- cost [OPTION...]
  --against CHECKOUT  the built checkout to compare with (default: this one, which shows the spread of the measurement)
  --feature NAME      compare the kernel with one optional feature, or with all, against the kernel alone
  --node-option TEXT  give this checkout's nodes an option of Node.js, such as --env-file=otel.env
  --route NAME        direct, gateway, connect, or batched for connect() with batched signatures (default: direct)
  --ordering bft      four BFT orderers instead of one Raft orderer
  --rounds N          the number of pairs of new networks (default: 5)
  --turns N           the measured turns of each network in a round, of 1,000 transactions each (default: 24)
  --limit RATIO       exit with 1 if the nodes use more than RATIO times the CPU time of the other checkout's
  --json              print one JSON object`

const { values: options } = parseArgs({
  options: {
    against: { type: 'string', default: THIS_CHECKOUT },
    feature: { type: 'string' },
    'node-option': { type: 'string', multiple: true, default: [] },
    route: { type: 'string', default: 'direct' },
    ordering: { type: 'string', default: 'raft' },
    rounds: { type: 'string', default: '5' },
    turns: { type: 'string', default: '24' },
    limit: { type: 'string', default: 'Infinity' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const reference = check.checkout(options.against)
const ordering = check.choice('ordering', options.ordering, ['raft', 'bft'] as const)
const rounds = check.count('rounds', options.rounds)
const turns = check.count('turns', options.turns)
const limit =
  Number(options.limit) > 0 ? Number(options.limit) : check.refuse(`--limit must be a positive number, not ${options.limit}`)
const load: CostLoad = {
  route: check.choice('route', options.route, ROUTES),
  // V8 goes on compiling a new node's code for about 12,000 transactions.
  warmUpTurns: Math.ceil(turns / 2),
  turns,
  transactionsPerTurn: 1_000,
  // Below the gateway's default limit of 500 concurrent calls.
  inFlight: 400,
}
const layout: ProcessLayout = {
  processes: 'each',
  ordering: `@heddle/consensus-${ordering}`,
  orderers: ordering === 'bft' ? 4 : 1,
}
const feature = options.feature && check.choice('feature', options.feature, ['all', ...Object.keys(FEATURES)])
const only = (checkout: string, kept: readonly string[]) => (feature ? [onlyFeatures(checkout, kept)] : [])
const added = feature === 'all' ? Object.keys(FEATURES) : [feature ?? '']
const own: ProcessLayout = { ...layout, nodeOptions: [...only(THIS_CHECKOUT, added), ...options['node-option']] }
const other: ProcessLayout = { ...layout, checkout: reference.checkout, nodeOptions: only(reference.checkout, []) }

await runBenchmark('cost', async (say) => {
  const pairs: Figure[][][] = []
  for (let round = 1; round <= rounds; round++) {
    // Neither build is always the one that has started first.
    const pair = round % 2 === 1 ? await measureCost([own, other], load) : (await measureCost([other, own], load)).toReversed()
    pairs.push(pair)
    say(`round ${round} of ${rounds}: ${pair.map(([total]) => total!.value.toFixed(0)).join(' against ')} us/transaction`)
  }
  const rows = pairs[0]![0]!.map((_, i) => pairedRow(pairs.map((pair) => pair.map((figures) => figures[i]!))))
  if (!(rows[0]!.ratio! <= limit)) {
    say(`the nodes use ${rows[0]!.ratio} times the CPU time of ${reference.name}, and the limit is ${limit}`)
    say(`to repeat this: npm run bench -- cost ${process.argv.slice(2).join(' ')}`)
    process.exitCode = 1
  }
  return rows
})

/** The ratio is the median of the rounds' own ratios, because the machine's speed may change between rounds. */
function pairedRow(pairs: readonly (readonly Figure[])[]): BenchmarkRow {
  const { metric, unit } = pairs[0]![0]!
  const side = (i: number) => pairs.map((pair) => pair[i]!.value)
  const ratios = medianRow(
    metric,
    '',
    side(0).map((value, round) => value / side(1)[round]!),
  )
  return {
    ...medianRow(metric, unit, side(0), { name: feature ? 'the kernel alone' : reference.name, samples: side(1) }),
    ratio: ratios.value,
    ratioSamples: ratios.samples!,
  }
}
