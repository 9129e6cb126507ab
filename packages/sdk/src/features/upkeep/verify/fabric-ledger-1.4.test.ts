import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, Metadata, OrdererBlockMetadata } from '@heddle/api/model'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { beforeAll, describe, expect, it } from 'vitest'
import { metadataDifferences } from './block-checks.ts'
import type { VerifyReport } from './report.ts'
import { verifyLedger } from './verify-ledger.ts'

const VECTORS = fileURLToPath(new URL('../../../../../core/test/vectors/fabric-ledger-1.4', import.meta.url))

let blocks: Block[]
beforeAll(async () => {
  const names = (await readdir(VECTORS)).filter((name) => name.endsWith('.block')).sort()
  blocks = await Promise.all(names.map(async (name) => Block.decode(await readFile(join(VECTORS, name)))))
})

function verify(ledger: readonly Block[]): Promise<VerifyReport> {
  async function* source() {
    for (const block of ledger) yield { number: block.number, place: `block ${block.number}`, bytes: block.encode() }
  }
  return verifyLedger(source(), { provider: new X509IdentityProvider(new InlineSignaturePool()) }).then((verifier) =>
    verifier.report(),
  )
}

describe('a ledger whose first blocks come from Fabric 1.4 orderers', () => {
  it('verifies', async () => {
    const report = await verify(blocks)
    expect(report).toMatchObject({
      verified: true,
      blocks: 19,
      transactions: 24,
      valid: 15,
      commitHashes: 18,
      firstDifference: null,
    })
  })

  it('verifies without the commit hash slot, as peers of that version stored it', async () => {
    const old = blocks.map((block) => Block.of(block.header, block.data, block.metadata.slice(0, 4)))
    expect(await verify(old)).toMatchObject({ verified: true, flagsEqual: true, commitHashEqual: null })
  })

  it('fails if the last-config signature is invalid or from another signer', async () => {
    const last = BlockMetadataIndex.LAST_CONFIG
    const { value, signatures } = Metadata.decode(blocks[3]!.metadataAt(last))
    const wrong = Metadata.encode({ value, signatures: [{ ...signatures[0]!, signature: signatures[0]!.signature.with(-1, 0) }] })
    const expected = { block: 3, what: 'signatures', expected: '2 signatures of orderers', got: '1 that hold' }
    const head = blocks.slice(0, 4)
    expect((await verify(head.with(3, head[3]!.withMetadata({ [last]: wrong })))).firstDifference).toMatchObject(expected)
    const ofAnother = head[3]!.withMetadata({ [last]: head[2]!.metadataAt(last) })
    expect((await verify(head.with(3, ofAnother))).firstDifference).toMatchObject(expected)
  })
})

describe('the consensus metadata slot', () => {
  const ORDERER = BlockMetadataIndex.ORDERER
  const note = Metadata.encode({ value: Uint8Array.of(8, 7) })

  it('is accepted unsigned from orderers up to Fabric 1.4.0', () => {
    expect(metadataDifferences(blocks[3]!.withMetadata({ [ORDERER]: note }), 0)).toEqual([])
    expect(metadataDifferences(blocks[3]!.withMetadata({ [ORDERER]: Uint8Array.of(1) }), 0)).toHaveLength(1)
  })

  it('is accepted from later orderers if it matches what they signed', () => {
    const { signatures } = Metadata.decode(blocks[10]!.metadataAt(BlockMetadataIndex.SIGNATURES))
    const value = OrdererBlockMetadata.encode({ lastConfig: { index: 5 }, consenterMetadata: note })
    const signed = blocks[10]!.withMetadata({ [BlockMetadataIndex.SIGNATURES]: Metadata.encode({ value, signatures }) })
    expect(metadataDifferences(signed.withMetadata({ [ORDERER]: note }), 5)).toEqual([])
    const changed = Metadata.encode({ value: Uint8Array.of(8) })
    expect(metadataDifferences(signed.withMetadata({ [ORDERER]: changed }), 5)).toMatchObject([
      { what: 'metadata', expected: `${Buffer.from(note).toString('hex')} in metadata slot 3`, got: '0a0108' },
    ])
  })
})
