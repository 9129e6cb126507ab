// Chains that only hostile orderers produce. The end-to-end tests cover the others.

import { Block, TxValidationCode } from '@heddle/api/ledger'
import type { Config } from '@heddle/api/model'
import { BlockMetadataIndex } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { expect, it } from 'vitest'
import { addOrganization, removeOrganization, revokeCertificates } from '../../../../sdk/src/channel-config/edit-config.ts'
import { admin1, admin2, ordererAdmin, plainDefinition, updateTo } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider as provider } from '../../../test/support/channel/plain-identity.fixture.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { genesisBlock } from '../../channel/genesis/genesis-block.ts'
import { applyConfigUpdate } from '../../channel/update/config-transaction.ts'
import { configEnvelope } from '../../channel/update/sign-update.ts'
import type { PeerLedger } from '../../commit/peer-ledger.ts'
import { TrustedMsps } from './trusted-msps.ts'

const genesis = genesisBlock(plainDefinition())
const first = channelConfigFromBlock(genesis, provider)

/** Org1 changes its own MSP. Org3 is admitted, removed, and admitted again with another definition. */
async function history(): Promise<{ last: ChannelConfig; envelopes: Uint8Array[] }> {
  const edits: ((config: Config) => Config)[] = [
    (config) => revokeCertificates(config, 'Org1MSP', Buffer.from('client')),
    (config) => addOrganization(config, { name: 'Org3', mspConfig: plainMsp('Org3MSP') }),
    (config) => removeOrganization(config, 'application', 'Org3'),
    (config) => addOrganization(config, { name: 'Org3', mspConfig: plainMsp('Org3MSP', { nodeOUs: false }) }),
  ]
  let last = first
  const envelopes: Uint8Array[] = []
  for (const edit of edits) {
    const applied = await applyConfigUpdate(last, await updateTo(last, edit(last.config), admin1, admin2), provider)
    envelopes.push(
      await configEnvelope('trade', applied.configEnvelope, ordererAdmin, { timestamp: 0, nonce: new Uint8Array(24) }),
    )
    last = applied.next
  }
  return { last, envelopes }
}

/** Every block claims that the genesis block is the last config block. */
function blockOf(number: number, envelopes: readonly Uint8Array[], code: number = TxValidationCode.VALID): Block {
  const flags = new Uint8Array(envelopes.length).fill(code)
  return Block.create(number, new Uint8Array(32), envelopes).withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags })
}

function open(blocks: readonly Block[], config: ChannelConfig, disk = memoryDisk(), joinBlock?: Block): Promise<TrustedMsps> {
  const ledger = { channel: 'trade', first: 0, height: blocks.length, blocks: { get: (number: number) => blocks[number] } }
  const configBlock = blocks.length - 1
  return TrustedMsps.open({
    ledger: ledger as unknown as PeerLedger,
    disk,
    provider,
    logger: silentLogger,
    config,
    configBlock,
    joinBlock,
  })
}

const changed = (msps: TrustedMsps, config: ChannelConfig): string[] => msps.under(config).changes.map(({ mspId }) => mspId)

it('follows every update of a block that has several, when it is committed and when the record is derived', async () => {
  const { last, envelopes } = await history()
  const block = blockOf(1, envelopes)
  const live = await open([genesis], first)
  await live.follow(first, last, block, new Uint8Array(envelopes.length))
  expect(changed(live, last)).toEqual(['Org3MSP'])
  expect(changed(await open([genesis, block], last), last)).toEqual(['Org3MSP'])
})

it('finds the config blocks that the metadata hides, and ignores invalid ones', async () => {
  const { last, envelopes } = await history()
  const invalid = blockOf(1, envelopes.slice(-1), TxValidationCode.INVALID_CONFIG_TRANSACTION)
  const blocks = [genesis, invalid, ...envelopes.map((envelope, i) => blockOf(i + 2, [envelope]))]
  expect(changed(await open(blocks, last), last)).toEqual(['Org3MSP'])
})

it('accepts nothing because of a join block that the ledger already had when the record was derived', async () => {
  const { last, envelopes } = await history()
  const block = blockOf(1, envelopes)
  expect(changed(await open([genesis, block], last, memoryDisk(), block), last)).toEqual(['Org3MSP'])
  const joining = await open([genesis], first, memoryDisk(), block)
  await joining.follow(first, last, block, new Uint8Array(envelopes.length))
  expect(changed(joining, last)).toEqual([])
})

it('takes a block only once if the peer stopped before it was committed, and accepts nothing until then', async () => {
  const { last, envelopes } = await history()
  const disk = memoryDisk()
  const follow = (msps: TrustedMsps) => msps.follow(first, last, blockOf(1, envelopes), new Uint8Array(envelopes.length))
  await follow(await open([genesis], first, disk))
  const restarted = await open([genesis], first, disk)
  const [outdated] = restarted.under(first).changes
  await expect(restarted.accept(first, outdated!.fingerprint)).rejects.toMatchObject({ code: 'PRIVATE_DATA_UNKNOWN_MSP_CHANGE' })
  await follow(restarted)
  expect(changed(restarted, last)).toEqual(['Org3MSP'])
})
