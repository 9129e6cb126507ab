import { randomBytes } from 'node:crypto'
import process from 'node:process'
import { CommandError } from '../errors.ts'
import { BENCH_MAX_CONSECUTIVE_FAILURES } from '../limits.ts'
import { type ClientOptions, connectAsCaller, isGatewayFailure, withCommandErrors } from '../network/client.ts'
import { type Output, signaled, table } from '../output.ts'
import { progressLine } from '../progress.ts'

export interface BenchOptions extends ClientOptions {
  readonly seconds: string
  readonly transactions?: string
  readonly concurrency: string
  readonly query?: true
  readonly json?: true
}

/**
 * Runs a load test against a running network. The client runs in this process, so its work is included in all
 * figures.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_REFUSED if no transaction succeeded
 */
export function bench(
  chaincode: string,
  name: string,
  args: readonly string[],
  options: BenchOptions,
  output: Output,
): Promise<void> {
  return withCommandErrors(async () => {
    const concurrency = positive('--concurrency', options.concurrency, 10_000)
    const max =
      options.transactions === undefined ? Number.POSITIVE_INFINITY : positive('--transactions', options.transactions, 1e9)
    const seconds = options.transactions === undefined ? positive('--seconds', options.seconds, 86_400) : Number.POSITIVE_INFINITY
    using client = await connectAsCaller(options)
    const contract = client.gateway.channel(client.channel).contract(chaincode)
    const run = randomBytes(4).toString('hex')
    const call = async (n: number): Promise<string> => {
      const given = args.map((each) => each.replaceAll('{n}', String(n)).replaceAll('{run}', run))
      if (options.query === true) {
        await contract.evaluate(name, ...given)
        return 'VALID'
      }
      const commit = await contract.submitAsync(name, { arguments: given })
      return (await commit.getStatus()).status
    }
    // The first call opens connections and warms up the network. It must succeed but is not counted.
    const first = await call(0)
    const latencies: number[] = []
    const outcomes = new Map<string, number>()
    let [sent, failures] = [0, 0]
    let last: unknown
    const progress = progressLine()
    const started = performance.now()
    const cpu = process.cpuUsage()
    const ended = { value: false }
    void signaled().then(() => {
      ended.value = true
    })
    const elapsed = (): number => (performance.now() - started) / 1000
    const worker = async (): Promise<void> => {
      while (!ended.value && sent < max && elapsed() < seconds && failures < BENCH_MAX_CONSECUTIVE_FAILURES) {
        const n = ++sent
        const callStarted = performance.now()
        let outcome: string
        try {
          outcome = await call(n)
          failures = 0
        } catch (error) {
          if (!isGatewayFailure(error)) throw error
          outcome = `refused (${error.code})`
          failures++
          last = error
        }
        if (outcome === 'VALID') latencies.push(performance.now() - callStarted)
        outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
        progress.show(`${latencies.length} done, ${Math.round(latencies.length / elapsed())}/s, ${Math.round(elapsed())} s`)
      }
    }
    await Promise.all(Array.from({ length: concurrency }, worker)).finally(() => progress.clear())
    const duration = elapsed()
    if (latencies.length === 0) throw last ?? new CommandError('COMMAND_REFUSED', `no transaction was valid: ${first}`, { first })
    const { user, system } = process.cpuUsage(cpu)
    const result = {
      kind: options.query === true ? 'query' : 'submit',
      concurrency,
      seconds: round(duration, 3),
      transactions: latencies.length,
      perSecond: round(latencies.length / duration, 1),
      milliseconds: {
        p50: percentile(latencies, 50),
        p90: percentile(latencies, 90),
        p99: percentile(latencies, 99),
        max: percentile(latencies, 100),
      },
      clientMicrosecondsEach: Math.round((user + system) / latencies.length),
      outcomes: Object.fromEntries(outcomes),
    }
    if (options.json === true) return output.json(result)
    output.print(
      table([
        [
          result.kind === 'query' ? 'queries' : 'transactions',
          `${result.transactions} in ${result.seconds} s, concurrency ${concurrency}`,
        ],
        ['per second', String(result.perSecond)],
        [
          'milliseconds',
          Object.entries(result.milliseconds)
            .map(([which, value]) => `${which} ${value}`)
            .join(', '),
        ],
        ['client', `${result.clientMicrosecondsEach} µs of CPU each, in this process`],
        ['outcomes', [...outcomes].map(([outcome, count]) => `${outcome} ${count}`).join(', ')],
      ]),
    )
  })
}

function percentile(values: readonly number[], percent: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return round(sorted[Math.min(sorted.length - 1, Math.ceil((percent / 100) * sorted.length) - 1)] ?? 0, 2)
}

function round(value: number, digits: number): number {
  return Number(value.toFixed(digits))
}

function positive(option: string, given: string, max: number): number {
  const value = Number(given)
  if (/^\d+(\.\d+)?$/.test(given) && value > 0 && value <= max) return value
  throw new CommandError('COMMAND_BAD_ARGUMENT', `${option} ${given}: expected a number above 0 and at most ${max}`)
}
