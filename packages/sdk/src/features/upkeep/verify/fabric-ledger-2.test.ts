import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { beforeAll, describe, expect, it } from 'vitest'
import { openLedgerFolder } from '../../../ledger-tools/offline/ledger-folder.ts'
import type { VerifyReport } from './report.ts'
import { verifyLedger } from './verify-ledger.ts'

// Unusual and malformed transactions that a Fabric peer validated. The README next to them explains how they were
// created.
const VECTORS = fileURLToPath(new URL('../../../../../core/test/vectors/fabric-ledger-2', import.meta.url))

interface Note {
  readonly block: number
  readonly index: number
  readonly code: keyof typeof TxValidationCode
  readonly note: string
}

let report: VerifyReport
let notes: readonly Note[]

beforeAll(async () => {
  const provider = new X509IdentityProvider(new InlineSignaturePool())
  report = await verifyLedger(await openLedgerFolder(VECTORS), { provider }).then((verifier) => verifier.report())
  const lines = (await readFile(join(VECTORS, 'transactions.jsonl'), 'utf8')).trim().split('\n')
  notes = lines.map((line) => JSON.parse(line) as Note)
})

describe('a ledger of edge cases written by a Fabric peer', () => {
  it('verifies the hash chain, orderer signatures, flags and commit hash of every block', () => {
    expect(report).toMatchObject({
      verified: true,
      firstDifference: null,
      blocks: 109,
      transactions: 306,
      commitHashes: 108,
      commitHash: 'eed859a320d67c24a0944f9f4223ae03142845f939107491a9293272315b316e',
    })
  })

  it('has the validation codes listed in its notes', async () => {
    const flags = new Map<number, Uint8Array>()
    for (const { block } of notes) {
      if (flags.has(block)) continue
      const bytes = await readFile(join(VECTORS, `${String(block).padStart(4, '0')}.block`))
      flags.set(block, Block.decode(bytes).metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER))
    }
    expect(notes).toHaveLength(305)
    for (const { block, index, code } of notes) expect(flags.get(block)![index]).toBe(TxValidationCode[code])
  })

  it.each([
    ['endorsed: trailing', 'VALID'],
    ['endorsed: trailing inside', 'VALID'],
    ['endorsed: creator trailing', 'VALID'],
    ['endorsed: high S', 'ENDORSEMENT_POLICY_FAILURE'],
    ['endorsed: creator high S', 'BAD_CREATOR_SIGNATURE'],
    ['endorsed: identity form begin twice', 'VALID'],
    ['endorsed: identity form dash after', 'ENDORSEMENT_POLICY_FAILURE'],
  ])('contains the case "%s", which Fabric marks %s', (note, code) => {
    expect(notes.filter((each) => each.note === note).map((each) => each.code)).toEqual([code])
  })
})
