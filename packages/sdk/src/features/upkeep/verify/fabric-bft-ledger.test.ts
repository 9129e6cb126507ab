import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Block, TxValidationCode } from '@heddle/api/ledger'
import type { Config } from '@heddle/api/model'
import { BlockMetadataIndex, IdentifierHeader, Metadata, message, uint64 } from '@heddle/api/model'
import { verifyBlockAfter } from '@heddle/core/internal/channel/block/block-acceptance'
import { hasCanonicalHeader } from '@heddle/core/internal/channel/block/block-metadata'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { checkConsenters } from '@heddle/core/internal/channel/update/check-consenters'
import { readConsenterMapping, setConsenterMapping } from '@heddle/core/internal/channel/update/edit-consenters'
import { tipOf } from '@heddle/core/internal/order/block-assembly'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { describe, expect, it } from 'vitest'
import { HeldStore, testOrderer } from '../../../../../core/test/support/order/ordering.fixture.ts'
import { openLedgerFolder } from '../../../ledger-tools/offline/ledger-folder.ts'
import { verifyLedger } from './verify-ledger.ts'

const VECTORS = fileURLToPath(new URL('../../../../../core/test/vectors/fabric-bft-ledger', import.meta.url))
const { SIGNATURES } = BlockMetadataIndex

const provider = new X509IdentityProvider(new InlineSignaturePool())
const blocks = readdirSync(VECTORS)
  .filter((name) => name.endsWith('.block'))
  .sort()
  .map((name) => Block.decode(readFileSync(join(VECTORS, name))))
const configAt = (number: number) => channelConfigFromBlock(blocks[number]!, provider)

function lines<T>(file: string): T[] {
  const text = readFileSync(join(VECTORS, file), 'utf8').trim()
  return text.split('\n').map((line) => JSON.parse(line) as T)
}

const variants = lines<{ block: number; note: string; accepted: boolean; signatures: string }>('signature-variants.jsonl')
const signers = lines<{ block: number; view: number; signers: number[] }>('signers.jsonl')

describe('a Fabric ledger that migrates from Raft to BFT', () => {
  it('replays with the same flags and commit hashes', async () => {
    expect(await verifyLedger(await openLedgerFolder(VECTORS), { provider }).then((verifier) => verifier.report())).toMatchObject(
      {
        verified: true,
        firstDifference: null,
        blocks: 63,
        transactions: 138,
        commitHashes: 62,
        flagsEqual: true,
        commitHashEqual: true,
      },
    )
  })

  it('has sixteen signature variants', () => {
    expect(variants).toHaveLength(16)
  })

  it.each(variants)('gives Fabric\'s verdict on the signatures "$note"', async ({ block: number, accepted, signatures }) => {
    const block = blocks[number]!.withMetadata({ [SIGNATURES]: Buffer.from(signatures, 'hex') })
    const verdict = await verifyBlockAfter(block, blocks[number - 1]!.hash(), false, configAt(14), provider)
    expect(typeof verdict === 'string' ? verdict : 'good').toBe(accepted ? 'good' : 'bad')
  })

  it('is a BFT channel from block 13 on', () => {
    const summary = (number: number) => {
      const { consenters, quorum } = configAt(number).ordering
      return { ids: consenters.map(({ id }) => id), quorum }
    }
    expect([12, 13, 56].map(summary)).toEqual([
      { ids: [], quorum: 0 },
      { ids: [1, 2, 3, 4], quorum: 3 },
      { ids: [1, 2, 3, 4, 5], quorum: 4 },
    ])
  })

  it.each([13, 56])('has the mapping and policy that Heddle writes, in block %i', (number) => {
    const [before, after] = [configAt(tipOf(blocks[number - 1]!).lastConfig), configAt(number)]
    const bftForm = ({ channelGroup }: Config) => {
      const { values, policies } = channelGroup!.groups.get('Orderer')!
      return [values.get('Orderers')!.value, policies.get('BlockValidation')!.policy!.value].map((each) => Buffer.from(each))
    }
    expect(bftForm(setConsenterMapping(before.config, readConsenterMapping(after.config)))).toEqual(bftForm(after.config))
    checkConsenters(before, after)
  })

  it("exposes SmartBFT's metadata in the tip", () => {
    const ViewMetadata = message('smartbftprotos.ViewMetadata', { viewId: uint64(1), latestSequence: uint64(2) })
    expect(signers).toHaveLength(49)
    for (const { block, view } of signers) {
      const { viewId, latestSequence } = ViewMetadata.decode(tipOf(blocks[block]!).consenterMetadata)
      expect({ block, viewId }).toEqual({ block, viewId: view })
      expect(latestSequence).toBeGreaterThan(0)
      expect(Metadata.decode(blocks[block]!.metadataAt(0)).signatures.every(hasCanonicalHeader)).toBe(true)
    }
    expect(tipOf(blocks[13]!).consenterMetadata).toHaveLength(0)
  })

  it('is rebuilt byte for byte by an orderer that verifies and decides its BFT blocks', async () => {
    const store = new HeldStore(blocks.slice(0, 14))
    await using orderer = await testOrderer({ store, provider, options: { channel: 'ch1' } })
    const { host } = orderer.consensus
    for (const block of blocks.slice(14)) {
      const { lastConfig, consenterMetadata } = tipOf(block)
      const batch = { envelopes: block.data, isConfig: lastConfig === block.number }
      const signatures = Metadata.decode(block.metadataAt(SIGNATURES)).signatures.map(({ identifierHeader, signature }) => {
        const { identifier, nonce } = IdentifierHeader.decode(identifierHeader)
        return { consenter: identifier, nonce, signature }
      })
      // SmartBFT orders a transaction ID again, and peers flag it. Heddle's orderers refuse such a proposal.
      const repeats = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).includes(TxValidationCode.DUPLICATE_TXID)
      if (repeats) await expect(host.verify(batch)).rejects.toMatchObject({ code: 'ORDER_DUPLICATE_TRANSACTION' })
      else await host.verify(batch)
      await host.decide({ batch, consenterMetadata, signatures }).durable
      const stored = store.blocks[block.number]!
      expect(Buffer.from(stored.hash())).toEqual(Buffer.from(block.hash()))
      expect(Buffer.from(stored.metadataAt(SIGNATURES))).toEqual(Buffer.from(block.metadataAt(SIGNATURES)))
    }
  })
})
