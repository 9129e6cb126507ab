// Measures the throughput of `@hyperledger/fabric-gateway` over TLS with 50 concurrent calls, against a single-process
// network (`heddle up` with two organizations, an AND policy and durable storage). The baseline is the same client
// against a server that replays responses.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { CommitStatusResponse, EndorseRequest, EvaluateRequest, SignedProposal } from '@heddle/api/model'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import type { GatewayCommand } from './gateway-load.ts'
import { Http2Client } from './http2-client.ts'
import type { LoadPlan, LoadResult, Target } from './load-process.ts'
import { MeasuredProcess } from './measured-process.ts'
import { NetworkOfProcesses } from './network-of-processes.ts'
import type { RecordedResponses } from './replay-server.ts'
import { memberOf, proposalMaker } from './transaction-bytes.ts'

const CONCURRENCY = 50
const WARM_UP = Number(process.env.HEDDLE_BENCH_WARM_UP ?? 2_000)
const CALLS = Number(process.env.HEDDLE_BENCH_TRANSACTIONS ?? 6_000)
/** Network and baseline are measured alternately, so that background load affects both. */
const ROUNDS = 3
const RUN_TIMEOUT_MS = 180_000

await runBenchmark('gateway', async (say) => {
  await using network = await NetworkOfProcesses.start({ processes: 'one', ordering: '@heddle/consensus-solo' })
  const { plan, folder } = network
  await using load = MeasuredProcess.script('load', './gateway-load.ts')
  await using answering = MeasuredProcess.script('answering', './replay-server.ts')
  const [peer] = plan.peers
  const port = await answering.ask({ serve: await recordResponses(plan, folder) }, (answer) =>
    'port' in answer ? (answer.port as number) : undefined,
  )
  await connect(load, 'network', peer!, plan)
  await connect(load, 'reference', { ...peer!, port }, plan)
  const servers = { network: network.nodes[0]!, reference: answering }
  const results: Result[] = []
  for (const call of ['submit', 'evaluate'] as const) {
    say(`warming up ${call} with ${WARM_UP} calls`)
    for (const to of ['network', 'reference'] as const)
      await run(load, to, { call, count: WARM_UP, concurrency: CONCURRENCY, prefix: 'warm' })
    for (let round = 0; round < ROUNDS; round++)
      for (const to of ['reference', 'network'] as const) {
        say(`measuring ${CALLS / ROUNDS} of ${call}, ${CONCURRENCY} at a time: ${to}`)
        const timers = [servers[to], load].map((each) => each.startCpuTimer())
        const result = await run(load, to, { call, count: CALLS / ROUNDS, concurrency: CONCURRENCY, prefix: `key${round}-` })
        results.push({ call, to, ...result, cpu: timers.map((used) => used().total) })
      }
  }
  return (['submit', 'evaluate'] as const).flatMap((call) => {
    const of = (to: Result['to']) => results.filter((each) => each.call === call && each.to === to)
    const rate = (to: Result['to']): number => CALLS / (of(to).reduce((sum, each) => sum + each.milliseconds, 0) / 1000)
    const cpu = (to: Result['to'], process: number): number => of(to).reduce((sum, each) => sum + each.cpu[process]!, 0) / CALLS
    const latencies = of('network').flatMap((each) => each.latencies)
    const reference = { name: 'the same client against a server that only answers' }
    return [
      row(call, 'calls/s', rate('network'), { ...reference, value: rate('reference') }),
      row(`p50-${call}`, 'ms', percentile(latencies, 0.5)),
      row(`p99-${call}`, 'ms', percentile(latencies, 0.99)),
      row(`cpu-server-${call}`, 'us/call', cpu('network', 0), { ...reference, value: cpu('reference', 0) }),
      row(`cpu-client-${call}`, 'us/call', cpu('network', 1), { ...reference, value: cpu('reference', 1) }),
    ]
  })
})

interface Result extends LoadResult {
  readonly call: 'submit' | 'evaluate'
  readonly to: 'network' | 'reference'
  readonly cpu: readonly number[]
}

function connect(load: MeasuredProcess, name: string, target: Target, plan: LoadPlan): Promise<true> {
  return load.ask({ connect: { name, target, plan } }, (answer) => ('ready' in answer ? true : undefined))
}

function run(load: MeasuredProcess, to: string, order: GatewayCommand): Promise<LoadResult> {
  return load.ask({ to, order }, (answer) => ('result' in answer ? (answer.result as LoadResult) : undefined), RUN_TIMEOUT_MS)
}

/** Records the network's responses to one proposal, together with its peer's TLS keys. */
async function recordResponses(plan: LoadPlan, folder: string): Promise<RecordedResponses> {
  const [peer] = plan.peers
  const client = await Http2Client.connect(peer!.host, peer!.port, peer!)
  const request = (path: string, message: Uint8Array): Promise<string> =>
    new Promise((resolve, reject) =>
      client.call(path, message, (answer, trailers) => {
        if (answer === undefined) reject(new Error(`${path} failed: ${trailers?.toString('latin1')}`))
        else resolve(answer.toString('base64'))
      }),
    )
  try {
    const propose = proposalMaker(plan.channel, plan.chaincode, memberOf(plan))
    const proposal = propose(Buffer.from('put'), Buffer.from('known'), Buffer.alloc(256, 1))
    const proposedTransaction = SignedProposal.decode(proposal.bytes)
    const { channel: channelId } = plan
    const transactionId = proposal.txId
    const tls = join(folder, 'data/organizations/peerOrganizations/org1/peers/peer0.org1/tls')
    return {
      key: await readFile(join(tls, 'server.key'), 'utf8'),
      certificate: await readFile(join(tls, 'server.crt'), 'utf8'),
      answers: {
        '/gateway.Gateway/Endorse': await request(
          '/gateway.Gateway/Endorse',
          EndorseRequest.encode({ transactionId, channelId, proposedTransaction }),
        ),
        '/gateway.Gateway/Evaluate': await request(
          '/gateway.Gateway/Evaluate',
          EvaluateRequest.encode({ transactionId, channelId, proposedTransaction }),
        ),
        '/gateway.Gateway/Submit': '',
        '/gateway.Gateway/CommitStatus': Buffer.from(CommitStatusResponse.encode({ result: 0, blockNumber: 5n })).toString(
          'base64',
        ),
      },
    }
  } finally {
    client.close()
  }
}
