// The clients of `bench contention`. They use only Fabric's Gateway service.
import { setTimeout as sleep } from 'node:timers/promises'
import { TxValidationCode } from '@heddle/api/ledger'
import { backoffDelay, withJitter } from '../../packages/api/src/concurrency/backoff.ts'
import { GatewayRoute } from './gateway-route.ts'
import { Http2Client } from './http2-client.ts'
import type { LoadPlan } from './load-process.ts'
import { memberOf, proposalMaker } from './transaction-bytes.ts'

const ACCOUNTS = 10_000
const FUNCTIONS = ['depositChecking', 'transactSavings', 'sendPayment', 'writeCheck', 'amalgamate']
/** As for `retryConflicts`. */
const [INITIAL_BACKOFF_MS, MAX_BACKOFF_MS] = [20, 2_000]

export type GatewayPlan = Omit<LoadPlan, 'orderers' | 'sendsToAll'>

export interface Workload {
  /** The exponent of the accounts' Zipf distribution, one hot key, or one counter of a typed contract. */
  readonly skew: number | 'counter' | 'additions'
  readonly clients: number
  readonly gateways: number
  /** The mean of a client's random pause between transactions. Default: none. */
  readonly pauseMs?: number
}

/** Runs a workload for a quarter more than `milliseconds`. The first part, in which the clients gather at the hot keys, does not count. */
export async function runWorkload(plan: GatewayPlan, { skew, clients, gateways, pauseMs }: Workload, milliseconds: number) {
  const member = memberOf(plan)
  const propose = proposalMaker(plan.channel, plan.chaincode, member)
  const peers = await Promise.all(plan.peers.slice(0, gateways).map((each) => Http2Client.connect(each.host, each.port, each)))
  const nextCall = typeof skew === 'number' ? smallBankCalls(skew) : () => (skew === 'counter' ? ['increment', '0'] : ['add'])
  const start = performance.now() + milliseconds / 4
  const isOver = (): boolean => performance.now() >= start + milliseconds
  const latencies: number[] = []
  let invalid = 0
  let failure: string | undefined

  async function transact(route: GatewayRoute, call: readonly Buffer[]): Promise<void> {
    const since = performance.now()
    for (let retry = 0; !isOver(); retry++) {
      const outcome = await new Promise<number | string>((resolve) => route.submit(propose(...call), resolve))
      const counts = performance.now() >= start && !isOver()
      if (outcome === TxValidationCode.VALID) return void (counts && latencies.push(performance.now() - since))
      // Fabric's gateway fails an endorsement if its endorsers read different versions.
      if (typeof outcome === 'string') failure = outcome
      else if (outcome !== TxValidationCode.MVCC_READ_CONFLICT) throw new Error(`a transaction has the code ${outcome}`)
      else if (counts) invalid++
      if (!isOver()) await sleep(withJitter(backoffDelay(retry, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), { float: Math.random }))
    }
  }
  async function client(_: unknown, index: number): Promise<void> {
    const route = new GatewayRoute(plan.channel, member, peers[index % peers.length]!)
    while (!isOver()) {
      if (pauseMs !== undefined) await sleep(2 * pauseMs * Math.random())
      await transact(
        route,
        nextCall().map((each) => Buffer.from(each)),
      )
    }
  }
  try {
    await Promise.all(Array.from({ length: clients }, client))
  } finally {
    for (const peer of peers) peer.close()
  }
  if (latencies.length === 0 && failure !== undefined) throw new Error(`no transaction has committed: ${failure}`)
  return { rate: latencies.length / (milliseconds / 1000), invalidPerValid: invalid / Math.max(1, latencies.length), latencies }
}

function smallBankCalls(skew: number): () => string[] {
  let total = 0
  const cumulative = Float64Array.from({ length: ACCOUNTS }, (_, i) => (total += (i + 1) ** -skew))
  const account = (): number => {
    const drawn = Math.random() * total
    let [low, high] = [0, ACCOUNTS - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if (cumulative[middle]! < drawn) low = middle + 1
      else high = middle
    }
    return low
  }
  return () => {
    const accounts = new Set<number>()
    while (accounts.size < 2) accounts.add(account())
    return [FUNCTIONS[Math.floor(Math.random() * FUNCTIONS.length)]!, ...[...accounts].map(String)]
  }
}
