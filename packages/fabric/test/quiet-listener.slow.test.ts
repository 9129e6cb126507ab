import { ChaincodeEventsRequest, SignedChaincodeEventsRequest } from '@heddle/api/model'
import { expect, it, vi } from 'vitest'
import { twoPeers, withStuckCopy } from './two-peers.fixture.ts'

// The real intervals would make this test take a minute.
vi.mock('../src/grpc/limits.ts', async (original) => ({ ...(await original<object>()), HEARTBEAT_INTERVAL_MS: 500 }))
vi.mock('../src/client/limits.ts', async (original) => ({ ...(await original<object>()), ABANDON_AFTER_MS: 3000 }))

it('keeps a quiet connection in use', async () => {
  await using peers = await twoPeers()
  void (await peers.open({}, peers.first.endpoint)).channel.blockEvents()
  await expect.poll(() => peers.first.calls.filter((method) => method === 'Identify').length).toBeGreaterThan(1)
})

it('leaves a peer that hangs, and resumes after the blocks that this has searched', async () => {
  await using peers = await twoPeers()
  const { first, second, network } = peers
  await peers.local.submit('put', 'a')
  const events = (await peers.open()).channel.chaincodeEvents('quiet', { startBlock: 0, onReconnecting() {} })
  const ended = events[Symbol.asyncIterator]().next()
  await expect.poll(() => first.answered).toContain('ChaincodeEvents')
  first.hangs = true
  await expect.poll(() => second.requests.get('ChaincodeEvents')).toBeDefined()
  const { request } = SignedChaincodeEventsRequest.decode(second.requests.get('ChaincodeEvents')!.subarray(5))
  expect(Number(ChaincodeEventsRequest.decode(request).startPosition?.specified?.number)).toBe(network.channel('main').height)
  await events[Symbol.asyncIterator]().return!()
  expect(await ended).toMatchObject({ done: true })
})

it('leaves a peer that answers but gets no more blocks', async () => {
  await using networks = await withStuckCopy()
  const { peers, stuck } = networks
  const { channel } = await peers.open({}, [stuck.first.endpoint, peers.first.endpoint])
  const startBlock = peers.network.channel('main').height
  const blocks = channel.blockEvents({ startBlock })[Symbol.asyncIterator]()
  await peers.local.submit('put', 'a')
  expect((await blocks.next()).value.number).toBe(startBlock)
})
