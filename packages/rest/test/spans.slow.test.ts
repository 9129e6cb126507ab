// An application's trace continues through every interface.
import { createNetwork, type Network } from '@heddle/sdk'
import { context, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { call, definition } from './network.fixture.ts'
import { startRelay } from './relay.fixture.ts'

const exporter = new InMemorySpanExporter()
const STEPS = [
  'client endorse',
  'gateway endorse',
  'call endorser',
  'endorse',
  'chaincode',
  'client submit',
  'gateway submit',
  'order',
  'commit',
  'validate',
]

let network: Network
beforeAll(async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager())
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
  network = await createNetwork(definition())
})
afterAll(async () => {
  await network.stop()
  trace.disable()
  context.disable()
})

const spansOf = (traceId: string) => exporter.getFinishedSpans().filter((span) => span.spanContext().traceId === traceId)
const hasAllSteps = (traceId: string) =>
  vi.waitFor(() => expect(spansOf(traceId).map(({ name }) => name)).toEqual(expect.arrayContaining(STEPS)), 30_000)

/** Runs work in a span of the application, and returns the ID of its trace. */
function traced(work: () => Promise<unknown>): Promise<string> {
  return trace.getTracer('shop').startActiveSpan('checkout', async (span) => {
    await work()
    span.end()
    return span.spanContext().traceId
  })
}

function post(body: object, traceparent?: string) {
  const { url } = network.peer('peer0.org1').status().services[0]!.details
  return call(`${url}/channels/main/chaincodes/counter/submit/add`, {
    body,
    headers: traceparent === undefined ? {} : { traceparent },
  })
}

it('continues in one process, with no argument or private value in a span and no context in a block', async () => {
  const contract = network.gateway('Org1').contract('counter')
  const traceId = await traced(async () => {
    await contract.submit('quote', 'a-secret-key', { transient: { price: 'a-secret-price' } })
    await expect(contract.evaluate('fail')).rejects.toThrow('against the rules')
  })
  await hasAllSteps(traceId)
  const spans = spansOf(traceId)
  const ids = spans.map((span) => span.spanContext().spanId)
  expect(spans.filter(({ parentSpanContext }) => !ids.includes(parentSpanContext?.spanId ?? '')).map(({ name }) => name)).toEqual(
    ['checkout'],
  )
  expect(spans.find(({ name }) => name === 'client evaluate')!.attributes['error.type']).toBe('EVALUATE_REFUSED')
  expect(JSON.stringify(spans.map(({ attributes, events, status }) => [attributes, events, status]))).not.toMatch(
    /secret|rules|quote/,
  )
  const ledger = network.peer('peer0.org1').host.channels.get('main')!
  expect(Buffer.from((await ledger.block(ledger.height - 1))!.encode()).includes(traceId)).toBe(false)
})

it("records nothing of a trace that its caller has not sampled, under the SDK's default sampler", async () => {
  const { body } = await post({ args: ['n'] }, `00-${'ef'.repeat(16)}-${'cd'.repeat(8)}-00`)
  await network.channel('main').synchronize()
  expect(
    exporter.getFinishedSpans().filter(({ attributes }) => attributes['heddle.transaction.id'] === body.transactionId),
  ).toEqual([])
})

it('continues through a relay and gRPC', async () => {
  await using relay = await startRelay('over gRPC')
  const { contract } = await relay.person('ann')
  await hasAllSteps(await traced(() => contract.submit('add', 'n')))
})

it('continues through REST', async () => {
  const traceId = 'ab'.repeat(16)
  expect((await post({ args: ['n'] }, `00-${traceId}-${'cd'.repeat(8)}-01`)).status).toBe(200)
  await hasAllSteps(traceId)
})

it.each([undefined, '', 'nonsense', `00-${'0'.repeat(32)}-${'0'.repeat(16)}-01`, `ff-${'e'.repeat(32)}-${'e'.repeat(16)}-01`])(
  'starts one new trace for the header %j',
  async (header) => {
    const { status, body } = await post({ args: ['n'] }, header)
    expect(status).toBe(200)
    const first = exporter
      .getFinishedSpans()
      .find(({ name, attributes }) => name === 'client endorse' && attributes['heddle.transaction.id'] === body.transactionId)!
    expect(first.parentSpanContext).toBeUndefined()
    await hasAllSteps(first.spanContext().traceId)
  },
)
