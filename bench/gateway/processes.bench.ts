// Measures a network as users run it: two peers and a Raft orderer, each started by `heddle node start` with the default
// settings, under load from another process through Fabric's services over TLS. Every round starts a new network.

import { parseArgs } from 'node:util'
import { runBenchmark } from '@heddle/testkit/benchmark'
import { measureCryptoCeiling } from '../signatures/crypto-ceiling.ts'
import { compare, optionChecks, type Subject } from './comparison.ts'
import type { ProcessLayout } from './network-of-processes.ts'
import { measureRound } from './processes-round.ts'

const USAGE = `usage: npm run bench -- processes [OPTION...]
  --against CHECKOUT  alternate with another built checkout, which becomes the reference
  --rounds N          report the median and the spread of N rounds (default: 1, or 3 with --against)
  --transactions N    size of the warm phase; the other phases scale with it (default: 12000)
  --ordering bft      four BFT orderers, with four Raft orderers as the reference unless --against is given
  --orderers N        number of orderers (default: 1, or 4 with BFT)
  --gossip            disseminate blocks by gossip
  --json              print one JSON object`

/**
 * The client signs the proposal and the envelope. Each peer verifies the proposal and endorses it, the orderer verifies
 * the envelope, and each peer verifies three signatures at commit.
 */
const SIGNATURES = 4
const VERIFICATIONS = 9
const CEILING_MS = 1_000

const { values: options } = parseArgs({
  options: {
    against: { type: 'string' },
    rounds: { type: 'string' },
    transactions: { type: 'string' },
    ordering: { type: 'string', default: 'raft' },
    orderers: { type: 'string' },
    gossip: { type: 'boolean', default: false },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const { against, gossip } = options
const ordering = check.choice('ordering', options.ordering, ['raft', 'bft'] as const)
const rounds = check.count('rounds', options.rounds ?? (against === undefined ? 1 : 3))
const transactions = check.count('transactions', options.transactions ?? 12_000)
const orderers = check.count('orderers', options.orderers ?? (ordering === 'bft' ? 4 : 1))
const layout: ProcessLayout = { processes: 'each', ordering: `@heddle/consensus-${ordering}`, orderers, gossip }

await runBenchmark('processes', (say) =>
  compare(subject({ name: 'this checkout' }), referenceSubject(), rounds, say, { throughput: 'crypto-ceiling' }),
)

function subject({ name, ...changes }: { name: string } & Partial<ProcessLayout>): Subject {
  return {
    name,
    async measure(say) {
      const figures = await measureRound({ ...layout, ...changes }, transactions, say)
      const { perSecond } = await measureCryptoCeiling(SIGNATURES, VERIFICATIONS, CEILING_MS)
      return [...figures, { metric: 'crypto-ceiling', unit: 'transactions/s', value: perSecond }]
    },
  }
}

function referenceSubject(): Subject | undefined {
  if (against !== undefined) return subject(check.checkout(against))
  return ordering === 'raft' ? undefined : subject({ name: `${orderers} Raft orderers`, ordering: '@heddle/consensus-raft' })
}
