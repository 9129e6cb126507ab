import { EnvelopeView } from '@heddle/api/ledger'
import { type Config, ConfigEnvelope } from '@heddle/api/model'
import { seededRandom } from '@heddle/api/utilities'
import { definePlugin, orderingFromLog } from '@heddle/consensus-kit'
import { configEdits } from '@heddle/sdk/admin'
import { hostOf } from '@heddle/sdk/host'
import { MemoryLogs } from '@heddle/testkit'
import { expect, it } from 'vitest'
import { CHANNEL, Consortium, eventually, signedUpdate } from '../../../test/support/network/consortium.fixture.ts'

const logs = new MemoryLogs(seededRandom('shared log'))

it.each([
  ['another member lacks the plugin', 'crash', /orderer0.seller cannot take over .* not configured to run/],
  ['the plugin would not run beside other orderers', 'none', /only on a channel with a single orderer/],
] as const)('orderers refuse a handover that was written by hand if %s', { timeout: 300_000 }, async (_, faultModel, message) => {
  const use = definePlugin({
    name: 'shared-log',
    provides: 'ordering',
    capabilities: { faultModel, simulable: false, nodes: { min: 1 } },
    create: () => orderingFromLog({ provider: logs.provider() }),
  })
  await using consortium = await Consortium.create()
  const buyer = await consortium.member('Buyer', 'peer0', 'orderer0')
  const seller = await consortium.member('Seller', 'peer0', 'orderer0')
  await consortium.found()
  await buyer.start({ ...buyer.config, ordering: { use, options: {} } })
  await eventually(() => buyer.contract.submit('put', 'before'))

  const { network } = buyer
  const orderer = await hostOf(network).remoteOrderer('orderer0.buyer', CHANNEL, network.organization('Buyer').identity('admin'))
  let { config } = network.channel(CHANNEL).config
  const update = async (edit: (config: Config) => Config): Promise<void> => {
    const { blockNumber } = await orderer.broadcast(new EnvelopeView(await signedUpdate(config, edit, [buyer, seller])))
    const block = await network.orderers[0]!.api.block(CHANNEL, blockNumber)
    config = ConfigEnvelope.decode(block!.envelope(0).data).config!
  }
  await update((current) => configEdits.setMaintenance(current, true))
  await expect(update((current) => configEdits.setConsensusType(current, use.name, new Uint8Array(0)))).rejects.toThrow(message)
  await update((current) => configEdits.setMaintenance(current, false))
  await eventually(() => seller.contract.submit('put', 'after'))
})
