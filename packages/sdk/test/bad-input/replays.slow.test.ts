import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { extractConfigUpdate } from '@heddle/api/internal/channel/config-envelope'
import { EnvelopeView } from '@heddle/api/ledger'
import { Envelope, Payload } from '@heddle/api/model'
import { ConfigScheduler } from '@heddle/core/internal/order/config-scheduler'
import { InFlightEnvelopes } from '@heddle/core/internal/order/in-flight-envelopes'
import { type Network, type Orderer } from '@heddle/sdk'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { LevelBlockIndex } from '@heddle/storage/internal/block-store/level-index'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  type Actor,
  expectHealthy,
  member,
  orderingOf,
  payloadOf,
  signedEnvelope,
  signedProposal,
  startNetwork,
} from './bad-input.fixture.ts'

function spy<T extends object>(target: T, method: keyof T) {
  const spied = vi.spyOn(target as Record<string, (...args: never[]) => unknown>, method as string)
  onTestFinished(() => spied.mockRestore())
  return spied
}

describe.each(['solo', 'raft'])('under %s', (ordering) => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-replays-'))
  let network: Network
  let victim: Actor
  beforeAll(async () => {
    network = await startNetwork({ ordering, storage: { folder } })
    victim = await member(network, 'Org1', 'victim')
  })
  afterAll(async () => {
    await network.stop()
    rmSync(folder, { recursive: true })
  })

  const broadcast = (envelope: Uint8Array) => orderingOf(network).broadcast(envelope)
  const fresh = (): Uint8Array => signedEnvelope(victim, payloadOf(victim.identity, Buffer.from('data')))
  async function restart(): Promise<void> {
    await network.orderer('orderer0.orderer').stop()
    await network.orderer('orderer0.orderer').start()
    await expectHealthy(network)
  }

  it('a copy of an ordered envelope gets its block, also after a restart, and is neither ordered nor charged to its signer', async () => {
    const envelope = fresh()
    const ordered = await broadcast(envelope)
    await restart()
    const { height } = orderingOf(network)
    const charge = spy(InFlightEnvelopes.prototype, 'charge')
    expect(await broadcast(Uint8Array.from(envelope))).toEqual({ ...ordered, isCopy: true })
    expect(await broadcast(signedEnvelope(victim, Envelope.decode(envelope).payload))).toEqual({ ...ordered, isCopy: true })
    expect(orderingOf(network).height).toBe(height)
    expect(charge).not.toHaveBeenCalled()
  })

  it('a copy with another signature or payload is refused', async () => {
    const envelope = Envelope.decode(fresh())
    await broadcast(Envelope.encode(envelope))
    await expect(broadcast(Envelope.encode({ ...envelope, signature: victim.sign(Buffer.from('other')) }))).rejects.toMatchObject(
      { code: 'ORDER_FORBIDDEN' },
    )
    const other = Payload.encode({ ...Payload.decode(envelope.payload), data: Buffer.from('other') })
    await expect(broadcast(signedEnvelope(victim, other))).rejects.toMatchObject({ code: 'ORDER_DUPLICATE_TRANSACTION' })
  })

  it('a small forgery with the ID of a large transaction does not make the orderer read that', async () => {
    const large = Payload.decode(payloadOf(victim.identity, Buffer.alloc(1 << 20)))
    await broadcast(signedEnvelope(victim, Payload.encode(large)))
    const read = spy(BlockFileStore.prototype, 'envelope')
    const payload = Payload.encode({ ...large, data: Buffer.from('small') })
    await expect(broadcast(Envelope.encode({ payload, signature: Buffer.from('none') }))).rejects.toMatchObject({
      code: 'ORDER_FORBIDDEN',
    })
    expect(read.mock.calls.map(([, , maxBytes]) => maxBytes! < 10_000)).toEqual([true])
  })

  it('copies that race the original are not ordered again, even behind a forgery that ends alike', async () => {
    const envelope = fresh()
    const decoy = Buffer.from(envelope)
    decoy[decoy.length - 30]! ^= 1
    const charge = spy(InFlightEnvelopes.prototype, 'charge')
    const refused = expect(broadcast(decoy)).rejects.toMatchObject({ code: 'ORDER_FORBIDDEN' })
    const results = await Promise.all(Array.from({ length: 5 }, () => broadcast(Uint8Array.from(envelope))))
    await refused
    expect(results.filter(({ isCopy }) => isCopy !== true)).toHaveLength(1)
    expect(charge).toHaveBeenCalledTimes(1)
  })

  it('an endorser cannot have a signed proposal ordered in place of its transaction', async () => {
    await expect(
      broadcast(signedProposal(victim, { transient: new Map([['secret', Buffer.from('value')]]) })),
    ).rejects.toMatchObject({
      code: 'ORDER_UNSUPPORTED_TYPE',
    })
  })

  it("a config update from a block is refused without taking its administrator's turn", async () => {
    await network.channel('main').setBatchTimeout(1_234)
    const run = spy(ConfigScheduler.prototype, 'run')
    const update = extractConfigUpdate((await orderingOf(network).block('config'))!.envelope(0))
    await expect(broadcast(update)).rejects.toMatchObject({
      code: 'ORDER_CONFIG_REFUSED',
      data: { reason: 'CONFIG_UPDATE_STALE' },
    })
    expect(run).not.toHaveBeenCalled()
  })

  it('an index without transaction IDs, as release 0.3 wrote it, is completed at the next start', async () => {
    const { add } = LevelBlockIndex.prototype
    const old = spy(LevelBlockIndex.prototype, 'add').mockImplementation(function (
      this: LevelBlockIndex,
      entry: Parameters<typeof add>[0],
    ) {
      return add.call(this, { ...entry, transactions: [] })
    })
    const envelope = fresh()
    const ordered = await broadcast(envelope)
    await network.channel('main').synchronize()
    old.mockRestore()
    await restart()
    expect(await broadcast(envelope)).toMatchObject(ordered)
  })
})

it.each(['raft', 'kafka'])('an orderer that is catching up does not order copies again: %s', async (ordering) => {
  await using network = await startNetwork({ ordering, orderers: 3 })
  const victim = await member(network, 'Org1', 'victim')
  const submit = (orderer: Orderer, envelope: Uint8Array) =>
    vi.waitFor(() => orderer.api.broadcast('main', new EnvelopeView(envelope)), { timeout: 60_000 })
  const lagging = network.orderers.findLast((each) => each.status().channels[0]!.consensus.role !== 'leader')!
  const other = network.orderers.find(({ name }) => name !== lagging.name)!
  await lagging.stop()
  const envelopes = Array.from({ length: 60 }, () => signedEnvelope(victim, payloadOf(victim.identity, Buffer.alloc(50_000))))
  const blocks: number[] = []
  for (const envelope of envelopes) blocks.push((await submit(other, envelope)).blockNumber)
  await lagging.start()
  const copies = envelopes.map((each, i) => (i % 2 === 0 ? each : signedEnvelope(victim, Envelope.decode(each).payload)))
  const answers = await Promise.all(copies.map((envelope) => submit(lagging, envelope)))
  expect(answers.map(({ blockNumber }) => blockNumber)).toEqual(blocks)
  const next = await submit(lagging, signedEnvelope(victim, payloadOf(victim.identity, Buffer.from('new'))))
  expect(next.blockNumber).toBe(blocks.at(-1)! + 1)
  expect((await lagging.api.block('main', next.blockNumber))?.data).toHaveLength(1)
})
