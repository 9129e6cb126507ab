import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Network } from '@heddle/core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { LevelBlockIndex } from '../../src/adapters/block-store/level-index.ts'
import { extractConfigUpdate } from '../../src/channel/update/config-transaction.ts'
import { ConfigScheduler } from '../../src/flow/order/config-scheduler.ts'
import { InFlightEnvelopes } from '../../src/flow/order/in-flight-envelopes.ts'
import { Envelope, Payload } from '../../src/model/messages/common.ts'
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
    expect(await broadcast(Uint8Array.from(envelope))).toEqual(ordered)
    expect(await broadcast(signedEnvelope(victim, Envelope.decode(envelope).payload))).toEqual(ordered)
    expect(orderingOf(network).height).toBe(height)
    expect(charge.mock.calls.map(([, tenant]) => tenant)).not.toContainEqual(expect.objectContaining({ mspId: victim.mspId }))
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
    expect(await broadcast(envelope)).toEqual(ordered)
  })
})
