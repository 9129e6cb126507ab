import { EnvelopeView } from '@heddle/api/ledger'
import { HeaderType, LastConfig, Metadata } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { setBatchSize, setConsensusType, setMaintenance } from '../../../sdk/src/channel-config/edit-config.ts'
import { admin1, admin2, ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../test/support/channel/plain-identity.fixture.ts'
import { envelope, settled, type TestOrderer, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { applyConfigUpdate } from '../channel/update/config-transaction.ts'
import { configEnvelope } from '../channel/update/sign-update.ts'

const code = (expected: string) => expect.objectContaining({ code: expected })

/** Broadcasts an envelope and waits until consensus has received it. */
async function submitted({ host }: TestOrderer, text: string) {
  const outcome = host.broadcast(await envelope(text))
  await settled()
  return outcome
}

describe('config updates', () => {
  const larger = (orderer: TestOrderer, maxMessageCount: number) =>
    updateTo(orderer.host.config, setBatchSize(orderer.host.config.config, { maxMessageCount }), ordererAdmin)

  it('orders an update in its own block, applies it on decision, and references it from later blocks', async () => {
    await using orderer = await testOrderer()
    const outcome = orderer.host.broadcast(await larger(orderer, 77))
    await settled()
    expect(orderer.consensus.configs[0]!.submission.next.batchSize.maxMessageCount).toBe(77)
    orderer.consensus.decideConfig()
    expect(orderer.consensus.host.config.batchSize.maxMessageCount).toBe(77)
    expect(await outcome).toEqual({ blockNumber: 1 })
    const next = submitted(orderer, 'a')
    await settled()
    orderer.consensus.decideAll()
    await next
    const blocks = orderer.store.blocks.slice(1)
    expect(blocks.map(({ data }) => data.length)).toEqual([1, 1])
    expect(blocks[0]!.envelope(0).type).toBe(HeaderType.CONFIG)
    const lastConfigs = blocks.map((block) => LastConfig.decode(Metadata.decode(block.metadataAt(1)).value).index)
    expect(lastConfigs).toEqual([1, 1])
  })

  it('applies updates one at a time, each to the result of the previous one', async () => {
    await using orderer = await testOrderer()
    const first = orderer.host.broadcast(await larger(orderer, 77))
    const second = orderer.host.broadcast(await larger(orderer, 78))
    await settled()
    expect(orderer.consensus.configs).toHaveLength(1)
    orderer.consensus.decideConfig()
    await first
    // It was computed from the configuration that the first one replaced.
    await expect(second).rejects.toEqual(code('ORDER_CONFIG_REFUSED'))
  })

  it('rejects an update with too few signatures', async () => {
    await using orderer = await testOrderer()
    const { config } = orderer.host
    const update = await updateTo(config, setBatchSize(config.config, { maxMessageCount: 5 }), admin1, admin2)
    await expect(orderer.host.broadcast(update)).rejects.toEqual(code('ORDER_CONFIG_REFUSED'))
  })

  it('rejects an update that the ordering plugin considers unsafe', async () => {
    await using orderer = await testOrderer()
    orderer.consensus.metadataRule = () => {
      throw new TypeError('never')
    }
    await expect(orderer.host.broadcast(await larger(orderer, 5))).rejects.toEqual(code('ORDER_CONFIG_REFUSED'))
  })

  it('rejects a config decision that is out of sequence', async () => {
    await using orderer = await testOrderer()
    const outcome = orderer.host.broadcast(await larger(orderer, 77))
    await settled()
    const { submission } = orderer.consensus.configs[0]!
    orderer.consensus.decideConfig()
    await outcome
    const batch = { envelopes: [submission.envelope], isConfig: true }
    const decide = (): unknown => orderer.consensus.host.decide({ batch, consenterMetadata: new Uint8Array(0) })
    expect(decide).toThrow(code('ORDER_BAD_DECISION'))
  })

  it('halts before storing the block if consensus decides an invalid update', async () => {
    await using orderer = await testOrderer()
    await using other = await testOrderer({ provider: { ...plainProvider, verifyAll: (items) => items.map(() => true) } })
    // The signature is forged; only the orderer that skips verification accepts it.
    const { config } = other.host
    const update = await updateTo(config, setBatchSize(config.config, { maxMessageCount: 5 }), {
      ...ordererAdmin,
      sign: () => Buffer.from('forged'),
    })
    void other.host.broadcast(update).catch(() => {})
    await settled()
    const { submission } = other.consensus.configs[0]!
    orderer.consensus.host.decide({
      batch: { envelopes: [submission.envelope], isConfig: true },
      consenterMetadata: new Uint8Array(0),
    })
    await expect(orderer.host.failed).rejects.toEqual(code('CONFIG_UPDATE_NOT_AUTHORIZED'))
    expect(orderer.store.height).toBe(1)
  })

  it('lets only orderer organizations write in maintenance mode', async () => {
    await using orderer = await testOrderer()
    const { config } = orderer.host
    const outcome = orderer.host.broadcast(await updateTo(config, setMaintenance(config.config, true), ordererAdmin))
    await settled()
    orderer.consensus.decideConfig()
    await outcome
    await expect(orderer.host.broadcast(await envelope('a'))).rejects.toEqual(code('ORDER_MAINTENANCE'))
    const now = orderer.host.config
    const fromOutside = await updateTo(now, setMaintenance(now.config, false), admin1)
    await expect(orderer.host.broadcast(fromOutside)).rejects.toEqual(code('ORDER_FORBIDDEN'))
    const back = orderer.host.broadcast(await updateTo(now, setMaintenance(now.config, false), ordererAdmin))
    await settled()
    orderer.consensus.decideConfig()
    expect(await back).toEqual({ blockNumber: 2 })
  })

  it('rejects a change of consensus type at ingress, but stores one that consensus has already ordered', async () => {
    await using orderer = await testOrderer()
    const { host, consensus } = orderer
    const entered = host.broadcast(await updateTo(host.config, setMaintenance(host.config.config, true), ordererAdmin))
    await settled()
    consensus.decideConfig()
    await entered
    const update = await updateTo(host.config, setConsensusType(host.config.config, 'kafka', new Uint8Array(0)), ordererAdmin)
    await expect(host.broadcast(update)).rejects.toMatchObject({
      code: 'ORDER_CONFIG_REFUSED',
      data: { reason: 'CONFIG_UPDATE_FORBIDDEN', from: 'solo', to: 'kafka' },
    })
    const applied = await applyConfigUpdate(host.config, new EnvelopeView(update), plainProvider)
    const envelope = new EnvelopeView(
      await configEnvelope(host.channel, applied.configEnvelope, ordererAdmin, { timestamp: 0, nonce: new Uint8Array(24) }),
    )
    const batch = { envelopes: [envelope], isConfig: true }
    await consensus.host.verify(batch)
    await consensus.host.recheckConfig({ envelope, size: 0, cost: envelope.cost, configSequence: 0 })
    await consensus.host.decide({ batch, consenterMetadata: new Uint8Array(0) }).durable
    expect(host.config.ordering.consensusType).toBe('kafka')
  })

  it('rechecks a submission against the new configuration', async () => {
    await using orderer = await testOrderer()
    const pending = submitted(orderer, 'a')
    await settled()
    const outcome = orderer.host.broadcast(await larger(orderer, 77))
    await settled()
    orderer.consensus.decideConfig()
    await outcome
    const { submission } = orderer.consensus.waiting[0]!
    expect((await orderer.consensus.host.recheck(submission)).configSequence).toBe(submission.configSequence + 1)
    orderer.consensus.decideAll()
    await pending
  })
})
