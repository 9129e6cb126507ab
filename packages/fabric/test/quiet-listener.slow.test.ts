import { ChaincodeEventsRequest, SignedChaincodeEventsRequest } from '@heddle/api/model'
import type { LagReport } from '@heddle/client'
import { expect, it, vi } from 'vitest'
import { twoPeers, withStuckCopy } from './two-peers.fixture.ts'

// The real intervals would make this test take a minute.
vi.mock('../../client/src/protocol/limits.ts', async (original) => ({
  ...(await original<object>()),
  HEARTBEAT_INTERVAL_MS: 500,
}))
vi.mock('../../client/src/grpc/limits.ts', async (original) => ({ ...(await original<object>()), ABANDON_AFTER_MS: 3000 }))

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

it('leaves a peer that gets no more blocks for a trusted one, and only reports the claims of any other', async () => {
  await using networks = await withStuckCopy()
  const { peers, stuck } = networks
  const [own, spare, trusted] = [stuck.first.endpoint, peers.first.endpoint, peers.second.endpoint]
  const startBlock = peers.network.channel('main').height
  const commit = await (await peers.local.newProposal('put', 'a', 'claimed').endorse()).submit()
  const reported = Promise.withResolvers<LagReport>()
  const wary = await peers.open({ onPeerBehind: reported.resolve }, [own, spare])
  const trusting = () => peers.open({ trustedPeers: [trusted.address] }, [own, spare, trusted])

  // Each of these gives the spare a way to claim a block: as a listener's start, as a status, and as the block of a position.
  const live = wary.channel.blockEvents()[Symbol.asyncIterator]().next()
  const status = wary.gateway.newCommit(commit.getBytes()).getStatus()
  const after = `${startBlock}:${commit.getTransactionId()}`
  const resumed = wary.channel.blockEvents({ after })[Symbol.asyncIterator]().next()
  const first = Promise.race([live, status, resumed, reported.promise])

  const blocks = (await trusting()).channel.blockEvents({ startBlock })[Symbol.asyncIterator]().next()
  expect(await (await trusting()).gateway.newCommit(commit.getBytes()).getStatus()).toMatchObject({ status: 'VALID' })
  expect((await blocks).value.number).toBe(startBlock)
  expect(await first).toEqual({
    channel: 'main',
    peer: own.address,
    height: startBlock,
    claimant: spare.address,
    claimedHeight: startBlock + 1,
  })
  expect(String(await wary.contract.evaluate('get', 'a'))).toBe('')
  expect(peers.first.calls.filter((method) => !['Deliver', 'Identify'].includes(method))).toEqual([])
  await stuck.local.submit('put', 'b')
  expect((await live).value.number).toBe(startBlock)
})
