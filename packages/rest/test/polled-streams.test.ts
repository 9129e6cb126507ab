// A page of another origin polls every stream, so a `location` is all that these tests need of a browser.
import { PollRequest } from '@heddle/client/protocol'
import { serveRelay } from '@heddle/rest'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { startRelay } from './relay.fixture.ts'

let setup: Awaited<ReturnType<typeof startRelay>>
beforeAll(async () => {
  setup = await startRelay('over gRPC')
})
afterAll(() => setup[Symbol.asyncDispose]())

/** Connects through a `fetch` that passes each poll to `onPoll`. */
async function pollingPerson(name: string, onPoll: (url: URL, request: RequestInit) => Promise<Response> = fetch) {
  vi.stubGlobal('location', new URL('https://app.example.com'))
  onTestFinished(() => void vi.unstubAllGlobals())
  const poll = vi.fn(onPoll)
  const send = (url: URL, request: RequestInit) => (url.pathname === '/poll' ? poll : fetch)(url, request)
  return { ...(await setup.person(name, { relay: setup.url, fetch: send })), poll }
}

async function keysOf(events: AsyncIterable<{ payload: Uint8Array }>, count: number): Promise<string[]> {
  const keys: string[] = []
  for await (const { payload } of events) if (keys.push(JSON.parse(Buffer.from(payload).toString()).key) === count) break
  return keys
}

it('resumes without a gap or a repeat after the response to a poll is lost', async () => {
  let lost = 0
  const { channel, contract } = await pollingPerson('ada', async (url, request) => {
    const response = await fetch(url, request)
    if ((await response.clone().text()).includes('data: ') && lost++ === 0) throw new Error('connection reset')
    return response
  })
  const { promise, resolve } = Promise.withResolvers<string>()
  const keys = keysOf(channel.chaincodeEvents('counter', { onPosition: resolve }), 3)
  await promise
  for (const key of ['a', 'b', 'ü']) await contract.submit('add', key, '1')
  expect(await keys).toEqual(['a', 'b', 'ü'])
  expect(lost).toBeGreaterThan(1)
})

it('keeps a stream while a load balancer sends every other poll to another relay', async () => {
  await using other = await serveRelay({ ...setup.options, port: 0 })
  let polls = 0
  const { channel, contract } = await pollingPerson('bea', (url, request) =>
    fetch(polls++ % 2 ? url : `${other.url}/poll`, request),
  )
  const onReconnecting = vi.fn()
  const keys = keysOf(channel.chaincodeEvents('counter', { onReconnecting }), 2)
  for (const key of ['c', 'd']) await contract.submit('add', key, '1')
  expect(await keys).toEqual(['c', 'd'])
  expect(onReconnecting).not.toHaveBeenCalled()
})

it('serves a listener while another one reads nothing, and then gives that one all of its events', async () => {
  const { channel, contract, poll } = await pollingPerson('cy')
  const written = Array.from({ length: 20 }, (_, index) => `${index}${'é'.repeat(20_000)}`)
  const idle = channel.chaincodeEvents('counter')
  const keys = keysOf(channel.chaincodeEvents('counter'), written.length)
  for (const key of written) await contract.submit('add', key, '1')
  expect(await keys).toEqual(written)
  const polled = poll.mock.calls.map(([, { body }]) => PollRequest.decode(body as Uint8Array).read.length)
  expect(polled.filter((count) => count > 0).at(-1), 'the idle listener is still polled').toBe(1)
  expect(await keysOf(idle, written.length)).toEqual(written)
})

it('frees the place of a listener that has ended, and reports an error of the stream', async () => {
  const { channel, contract } = await pollingPerson('dee')
  const { blockNumber } = await (await contract.submitAsync('add', 'e', '1')).getStatus()
  for (let round = 0; round < 3; round++) {
    const listeners = Array.from({ length: 45 }, () =>
      channel.chaincodeEvents('counter', {
        startBlock: blockNumber,
        onReconnecting: (error) => expect.unreachable(error.message),
      }),
    )
    expect(await Promise.all(listeners.map((events) => keysOf(events, 1)))).toEqual(Array(45).fill(['e']))
  }
  await expect(
    keysOf(channel.chaincodeEvents('counter', { after: `${blockNumber}:${'0'.repeat(64)}` }), 1),
  ).rejects.toMatchObject({
    code: 'EVENTS_WRONG_LEDGER',
  })
})

it('does not count the streams that were lost in an outage against the listeners that resume', async () => {
  let isOffline = false
  const outage = Promise.withResolvers<void>()
  const { channel, contract } = await pollingPerson('eve', (url, request) => {
    // The request that would close the lost streams fails too.
    if (isOffline && PollRequest.decode(request.body as Uint8Array).close.length > 0) outage.resolve()
    return isOffline ? Promise.reject(new Error('offline')) : fetch(url, request)
  })
  const started = Array.from({ length: 100 }, () => Promise.withResolvers<string>())
  // Waiting for the relay's timeout of a minute would take some thirty attempts.
  const onReconnecting = (_: unknown, attempt: number) => expect(attempt).toBeLessThan(15)
  const listen = (onPosition: (position: string) => void) => channel.chaincodeEvents('counter', { onPosition, onReconnecting })
  const keys = started.map(({ resolve }) => keysOf(listen(resolve), 1))
  await Promise.all(started.map(({ promise }) => promise))
  isOffline = true
  await outage.promise
  isOffline = false
  await contract.submit('add', 'f', '1')
  expect(await Promise.all(keys)).toEqual(Array(100).fill(['f']))
})
