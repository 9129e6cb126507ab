import type { IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, type Config, ConfigEnvelope, Envelope, HeaderType, Payload } from '@heddle/api/model'
import { describe, expect, it, vi } from 'vitest'
import { setBatchTimeout, setConsensusType, setMaintenance, setPolicy } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { summarizedRange } from '../../test/support/cost.ts'
import { BftOrderers } from '../../test/support/order/bft.fixture.ts'
import { envelope, HeldStore, settled, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { transaction } from '../../test/support/validate/test-ledger.fixture.ts'

const code = (value: string) => expect.objectContaining({ code: value })
const verify = (orderers: BftOrderers, ...envelopes: Uint8Array[]) => orderers.host().verify({ envelopes, isConfig: false })
const verifyConfig = (orderers: BftOrderers, ...envelopes: Uint8Array[]) => orderers.host().verify({ envelopes, isConfig: true })
const slower = (config: Config): Config => setBatchTimeout(config, 5000 + Number(config.sequence))

function update(orderers: BftOrderers, edit: (config: Config) => Config = slower): Promise<Uint8Array> {
  const { config } = orderers.first.host
  return updateTo(config, edit(config.config), ordererAdmin)
}

/** Signs the payload of an envelope again, after a change. */
async function resigned(bytes: Uint8Array, signer: Signer, change: (payload: Payload) => Payload): Promise<Uint8Array> {
  const payload = Payload.encode(change(Payload.decode(Envelope.decode(bytes).payload)))
  return Envelope.encode({ payload, signature: await signer.sign(payload) })
}

const forged = (bytes: Uint8Array): Uint8Array => Envelope.encode({ ...Envelope.decode(bytes), signature: new Uint8Array(32) })

describe('a proposed batch of transactions', () => {
  const batchSize = { maxMessageCount: 3, preferredMaxBytes: 2000, absoluteMaxBytes: 100_000 }

  it.each<[string, string, (orderers: BftOrderers) => Promise<Uint8Array>[]]>([
    ['nothing', 'ORDER_BAD_DECISION', () => []],
    ['too many envelopes', 'ORDER_BAD_DECISION', () => ['a', 'b', 'c', 'd'].map((text) => envelope(text))],
    ['too many bytes', 'ORDER_BAD_DECISION', () => ['a', 'b'].map((text) => envelope(text, { size: 1000 }))],
    ['an oversized envelope', 'ORDER_TOO_LARGE', () => [envelope('a', { size: 100_000 })]],
    ['a forged signature', 'ORDER_FORBIDDEN', () => [envelope('a'), envelope('b').then(forged)]],
    ['an envelope of another channel', 'ORDER_WRONG_CHANNEL', () => [envelope('a', { channel: 'other' })]],
    ['a config update', 'ORDER_UNSUPPORTED_TYPE', (orderers) => [update(orderers)]],
    ['a CONFIG envelope', 'ORDER_UNSUPPORTED_TYPE', () => [envelope('a', { type: HeaderType.CONFIG })]],
    ['a repeated ID', 'ORDER_DUPLICATE_TRANSACTION', () => ['a', 'b'].map((text) => envelope(text, { txId: '1' }))],
    ['an ID that the ledger cannot index', 'ORDER_MALFORMED_ENVELOPE', () => [envelope('a', { txId: 'x'.repeat(70_000) })]],
  ])('is rejected if it holds %s', async (_, expected, envelopes) => {
    await using orderers = await BftOrderers.create({ batchSize })
    await expect(verify(orderers, ...(await Promise.all(envelopes(orderers))))).rejects.toEqual(code(expected))
  })

  it('is rejected if a transaction or the whole batch costs too much', async () => {
    await using orderers = await BftOrderers.create()
    const writing = (keys: number) => transaction({ cc: { kv: { writes: Array(keys).fill({}) } } })
    await expect(verify(orderers, await writing(150_000))).rejects.toEqual(code('ORDER_TOO_LARGE'))
    const batch = await Promise.all([1, 2, 3].map(() => writing(100_000)))
    await expect(verify(orderers, ...batch)).rejects.toEqual(code('ORDER_BAD_DECISION'))
    expect(await verify(orderers, ...batch.slice(1))).toHaveLength(2)
  })

  it('is held to the prices of ranges and metadata, but a decided block that exceeds them is stored', async () => {
    await using orderers = await BftOrderers.create()
    const plans = [{ ranges: [summarizedRange(4)] }, { metadata: { key: `raw:${'p'.repeat(400_000)}` } }]
    const batch = await Promise.all(plans.map((cc) => transaction({ cc })))
    for (const bytes of batch) await expect(verify(orderers, bytes)).rejects.toEqual(code('ORDER_TOO_LARGE'))
    await orderers.order(batch)
    expect(await orderers.first.host.broadcast(batch[0]!)).toEqual({ blockNumber: 1, isCopy: true })
  })

  it('is rejected if it has the ID of a config transaction, before and after that block is durable', async () => {
    await using orderers = await BftOrderers.create()
    const config = new EnvelopeView(await orderers.wrapped(await update(orderers)))
    const { channelHeader, signatureHeader } = Payload.decode(config.payload).header!
    const header = {
      signatureHeader,
      channelHeader: ChannelHeader.encode({ ...ChannelHeader.decode(channelHeader), type: HeaderType.MESSAGE }),
    }
    const twin = Envelope.encode({ payload: Payload.encode({ header }), signature: config.signature })
    orderers.first.store.hold()
    const { durable } = orderers.host().decide(await orderers.signed({ envelopes: [config], isConfig: true }))
    await expect(verify(orderers, twin)).rejects.toEqual(code('ORDER_DUPLICATE_TRANSACTION'))
    orderers.first.store.release()
    await durable
    await expect(verify(orderers, twin)).rejects.toEqual(code('ORDER_DUPLICATE_TRANSACTION'))
  })

  it('may be a single envelope above the preferred size', async () => {
    await using orderers = await BftOrderers.create({ batchSize })
    expect(await verify(orderers, await envelope('a', { size: 5000 }))).toMatchObject([{ configSequence: 0 }])
  })

  it('is rejected if it replays the chain, before and after that block is durable', async () => {
    await using orderers = await BftOrderers.create()
    const [old, fresh] = [await envelope('a'), await envelope('b')]
    orderers.first.store.hold()
    const { durable } = orderers.host().decide(await orderers.signed({ envelopes: [old], isConfig: false }))
    await expect(verify(orderers, fresh, old)).rejects.toEqual(code('ORDER_DUPLICATE_TRANSACTION'))
    orderers.first.store.release()
    await durable
    await expect(verify(orderers, fresh, old)).rejects.toEqual(code('ORDER_DUPLICATE_TRANSACTION'))
  })

  it('is judged without the clock, which only ingress reads', async () => {
    const provider: IdentityProvider = {
      ...plainProvider,
      createMembership(configs) {
        const membership = plainProvider.createMembership(configs)
        return { ...membership, identity: (serialized) => ({ ...membership.identity(serialized), expiresAt: -1 }) }
      },
    }
    await using orderers = await BftOrderers.create({}, { provider })
    const expired = await envelope('a')
    await expect(orderers.first.host.broadcast(expired)).rejects.toEqual(code('ORDER_IDENTITY_EXPIRED'))
    await verify(orderers, expired)
    await verifyConfig(orderers, await orderers.wrapped(await update(orderers)))
  })

  it('costs no second verification for what ingress checked under the same configuration', async () => {
    await using orderers = await BftOrderers.create()
    const [known, unknown] = [await envelope('a'), await envelope('b')]
    orderers.first.host.broadcast(known).catch(() => {})
    await vi.waitFor(() => expect(orderers.first.consensus.waiting).toHaveLength(1))
    await verify(orderers, Uint8Array.from(known), unknown)
    expect(orderers.verifications).toBe(2)
    await orderers.order([await orderers.wrapped(await update(orderers))], true)
    orderers.verifications = 0
    await verify(orderers, known)
    expect(orderers.verifications).toBe(1)
  })

  it('is judged again if the same view was refused, or has passed under another configuration', async () => {
    await using orderers = await BftOrderers.create()
    const [valid, invalid] = [new EnvelopeView(await envelope('a')), new EnvelopeView(forged(await envelope('b')))]
    const verifyView = (view: EnvelopeView) => orderers.host().verify({ envelopes: [view], isConfig: false })
    for (let i = 0; i < 2; i++) await expect(verifyView(invalid)).rejects.toEqual(code('ORDER_FORBIDDEN'))
    await verifyView(valid)
    await orderers.order([await orderers.wrapped(await update(orderers, (config) => setMaintenance(config, true)))], true)
    await expect(verifyView(valid)).rejects.toEqual(code('ORDER_MAINTENANCE'))
  })
})

describe('a proposed config batch', () => {
  const orderer = plainSigner('OrdererMSP', 'orderer', 'orderer1')
  const withoutNonce = (payload: Payload): Payload => ({
    ...payload,
    header: { ...payload.header!, signatureHeader: payload.header!.signatureHeader.subarray(0, -26) },
  })

  it('is accepted, with the configuration that results from it', async () => {
    await using orderers = await BftOrderers.create()
    const wrapped = await orderers.wrapped(await update(orderers))
    expect(await verifyConfig(orderers, wrapped)).toMatchObject([{ next: { sequence: 1, batchTimeout: 5000 } }])
    await expect(verifyConfig(orderers, wrapped, wrapped)).rejects.toEqual(code('ORDER_BAD_DECISION'))
    await orderers.order([wrapped], true)
    await expect(verifyConfig(orderers, wrapped)).rejects.toEqual(code('ORDER_CONFIG_REFUSED'))
  })

  it.each<[string, string, (wrapped: Uint8Array) => Uint8Array | Promise<Uint8Array>]>([
    ['a false signature', 'ORDER_FORBIDDEN', forged],
    ['no nonce', 'ORDER_MALFORMED_ENVELOPE', (wrapped) => resigned(wrapped, orderer, withoutNonce)],
    ['the type of a transaction', 'ORDER_UNSUPPORTED_TYPE', () => envelope('a')],
  ])('is rejected if its outer envelope has %s, which peers would flag', async (_, expected, change) => {
    await using orderers = await BftOrderers.create()
    const wrapped = await orderers.wrapped(await update(orderers))
    await expect(verifyConfig(orderers, await change(wrapped))).rejects.toEqual(code(expected))
  })

  it('is rejected if a non-member wrapped it, or the submitter did not sign it', async () => {
    await using orderers = await BftOrderers.create()
    const inner = await update(orderers)
    const outsider = plainSigner('OtherMSP', 'orderer')
    await expect(verifyConfig(orderers, await orderers.wrapped(inner, outsider))).rejects.toEqual(code('ORDER_FORBIDDEN'))
    await expect(verifyConfig(orderers, await orderers.wrapped(forged(inner)))).rejects.toEqual(code('ORDER_FORBIDDEN'))
  })

  it.each<[string, string, (config: Config) => Config]>([
    [
      'changes the type outside maintenance',
      'CONFIG_UPDATE_NOT_IN_MAINTENANCE',
      (config) => setConsensusType(config, 'solo', new Uint8Array(0)),
    ],
    [
      'lets one orderer sign blocks',
      'CONFIG_UPDATE_BAD_CONSENTERS',
      (config) => setPolicy(config, '/Channel/Orderer/BlockValidation', 'ANY Writers'),
    ],
  ])('is rejected, as at ingress, if it %s', async (_, reason, edit) => {
    await using orderers = await BftOrderers.create()
    const inner = await update(orderers, edit)
    const refusal = { code: 'ORDER_CONFIG_REFUSED', data: { reason } }
    await expect(orderers.first.host.broadcast(inner)).rejects.toMatchObject(refusal)
    await expect(verifyConfig(orderers, await orderers.wrapped(inner))).rejects.toMatchObject(refusal)
  })

  it("is rejected if the plugin's validateMetadata rejects it", async () => {
    await using orderers = await BftOrderers.create()
    orderers.first.consensus.metadataRule = () => {
      throw new Error('unsafe')
    }
    await expect(verifyConfig(orderers, await orderers.wrapped(await update(orderers)))).rejects.toThrow('unsafe')
  })
})

describe('a late copy', () => {
  it('waits for its block to be durable, and is not submitted again', async () => {
    await using orderers = await BftOrderers.create()
    const { host, store, consensus } = orderers.first
    const bytes = await envelope('a')
    store.hold()
    orderers.host().decide(await orderers.signed({ envelopes: [bytes], isConfig: false }))
    const answered = vi.fn()
    const outcome = host.broadcast(bytes).finally(answered)
    await settled()
    expect(answered).not.toHaveBeenCalled()
    store.release()
    expect(await outcome).toEqual({ blockNumber: 1, isCopy: true })
    expect(consensus.waiting).toEqual([])
  })

  it('is recognized if its block is decided while its signature is being verified', async () => {
    const gate = Promise.withResolvers<void>()
    const verifyAll = vi
      .fn(plainProvider.verifyAll)
      .mockImplementationOnce((items) => gate.promise.then(() => plainProvider.verifyAll(items)))
    await using orderers = await BftOrderers.create({}, { provider: { ...plainProvider, verifyAll } })
    const bytes = await envelope('a')
    const outcome = orderers.first.host.broadcast(bytes)
    await vi.waitFor(() => expect(verifyAll).toHaveBeenCalled())
    await orderers.order([bytes])
    gate.resolve()
    expect(await outcome).toEqual({ blockNumber: 1, isCopy: true })
  })

  it('of a transaction or a config update succeeds in maintenance mode and after a restart', async () => {
    await using orderers = await BftOrderers.create()
    const sent = [await envelope('a')]
    await orderers.order(sent)
    for (const edit of [slower, (config: Config) => setMaintenance(config, true)]) {
      sent.push(await update(orderers, edit))
      await orderers.order([await orderers.wrapped(sent.at(-1)!)], true)
    }
    await using restarted = await testOrderer({ store: new HeldStore(orderers.first.store.blocks) })
    for (const { host } of [orderers.first, restarted])
      expect(await Promise.all(sent.map((each) => host.broadcast(each)))).toEqual(
        [1, 2, 3].map((blockNumber) => ({ blockNumber, isCopy: true })),
      )
  })

  it('is not a different transaction with the same ID', async () => {
    await using orderers = await BftOrderers.create()
    await orderers.order([await envelope('a', { txId: '1' })])
    await expect(orderers.first.host.broadcast(await envelope('b', { txId: '1' }))).rejects.toMatchObject({
      code: 'ORDER_DUPLICATE_TRANSACTION',
      data: { blockNumber: 1 },
    })
  })

  it('is not searched for in nested config transactions', async () => {
    await using orderers = await BftOrderers.create()
    const wrapped = await orderers.wrapped(await update(orderers))
    const data = ConfigEnvelope.encode({ lastUpdate: Envelope.decode(wrapped) })
    const nested = await resigned(wrapped, ordererAdmin, (payload) => ({ ...payload, data }))
    expect(replayKey(new EnvelopeView(nested))).not.toBe(replayKey(new EnvelopeView(wrapped)))
  })

  it('has the same key whichever orderer wraps a config update', async () => {
    await using orderers = await BftOrderers.create()
    const inner = await update(orderers)
    const forms = [inner, await orderers.wrapped(inner), await orderers.wrapped(inner, ordererAdmin)]
    expect(new Set(forms.map((each) => replayKey(new EnvelopeView(each)))).size).toBe(1)
  })
})
