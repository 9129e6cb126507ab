import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { IdentityProvider } from '@heddle/api'
import { IdentityError } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, ConfigEnvelope, Envelope, Metadata, Payload } from '@heddle/api/model'
import { genesisBlock } from '@heddle/core/internal/channel/genesis/genesis-block'
import { newGroup } from '@heddle/core/internal/channel/genesis/group-builder'
import { commitHash, commitHashMetadata } from '@heddle/core/internal/commit/commit-hash'
import { StateWriter } from '@heddle/core/internal/commit/state-writer'
import { replay } from '@heddle/core/internal/validate/replay'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { beforeAll, describe, expect, it } from 'vitest'
import { plainDefinition } from '../../../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../../../../core/test/support/channel/plain-identity.fixture.ts'
import { editConfig } from '../../../channel-config/edit-config.ts'
import { openLedgerFolder } from '../../../ledger-tools/offline/ledger-folder.ts'
import type { VerifyReport } from './report.ts'
import { verifyLedger } from './verify-ledger.ts'

const VECTORS = fileURLToPath(new URL('../../../../../core/test/vectors/fabric-ledger', import.meta.url))
const COMMIT_HASH = '293a0e9404d31b6464347eb41e808efd3e37b97900f8e3098c06741ba97b32dc'

let files: Uint8Array[]

beforeAll(async () => {
  const names = (await readdir(VECTORS)).filter((name) => name.endsWith('.block')).sort()
  files = await Promise.all(names.map(async (name) => new Uint8Array(await readFile(join(VECTORS, name)))))
})

/**
 * Caches signature results, because these tests verify the same few signatures repeatedly. Real verification must not
 * do this.
 */
function rememberingProvider(): IdentityProvider {
  const inner = new X509IdentityProvider(new InlineSignaturePool())
  const verdicts = new Map<string, boolean>()
  return {
    name: inner.name,
    createMembership: (configs) => inner.createMembership(configs),
    keyOf: (serialized) => inner.keyOf(serialized),
    signer: (serialized, key) => inner.signer(serialized, key),
    close: () => inner.close(),
    verifyAll: async (items) => {
      const result: boolean[] = []
      for (const item of items) {
        const parts = [item.key.raw, item.data, Uint8Array.of(0), item.signature]
        const key = parts.reduce((hash, part) => hash.update(`${part.length}:`).update(part), createHash('sha256')).digest('hex')
        const verdict = verdicts.get(key) ?? (await inner.verifyAll([item]))[0]!
        verdicts.set(key, verdict)
        result.push(verdict)
      }
      return result
    },
  }
}

const provider = rememberingProvider()

async function verify(blocks: readonly Uint8Array[]): Promise<VerifyReport> {
  async function* source() {
    for (let number = 0; number < blocks.length; number++) yield { number, place: `block ${number}`, bytes: blocks[number] }
  }
  return verifyLedger(source(), { provider }).then((verifier) => verifier.report())
}

describe('a ledger written by Hyperledger Fabric', () => {
  it('verifies, with all flags and commit hashes equal', async () => {
    const report = await verify(files)
    expect(report).toMatchObject({
      verified: true,
      channel: 'ch1',
      blocks: 52,
      transactions: 425,
      flagsEqual: true,
      commitHashEqual: true,
      commitHashes: 51,
      firstDifference: null,
      commitHash: COMMIT_HASH,
    })
  })

  it('fails with a missing, duplicate or reordered block', async () => {
    const without = await verify([...files.slice(0, 5), ...files.slice(6)])
    expect(without.firstDifference).toMatchObject({ block: 5, what: 'number', expected: '5', got: '6' })
    const swapped = await verify([...files.slice(0, 5), files[6]!, files[5]!])
    expect(swapped.firstDifference).toMatchObject({ block: 5, what: 'number' })
    const doubled = await verify([files[0]!, files[1]!, files[1]!])
    expect(doubled.firstDifference).toMatchObject({ block: 2, what: 'number', got: '1' })
    expect(await verify([])).toMatchObject({
      verified: false,
      flagsEqual: false,
      commitHashEqual: false,
      firstDifference: { what: 'file' },
    })
  })

  it('throws instead of reporting a difference if the channel uses unsupported features', async () => {
    const verdict = (data: readonly Uint8Array[]) => {
      const source = async function* () {
        yield { number: 0, place: 'block 0', bytes: Block.create(0, new Uint8Array(0), data).encode() }
      }
      return verifyLedger(source(), { provider: plainProvider }).then((verifier) => verifier.report())
    }
    const { data } = genesisBlock(plainDefinition({ capabilities: { application: ['V2_0', 'V9_9'] } }))
    await expect(verdict(data)).rejects.toMatchObject({ code: 'CHANNEL_UNKNOWN_CAPABILITY' })

    const envelope = Envelope.decode(genesisBlock(plainDefinition()).data[0]!)
    const payload = Payload.decode(envelope.payload)
    const config = editConfig(ConfigEnvelope.decode(payload.data).config!, (root) => {
      root.groups.set('Consortiums', newGroup())
    })
    const system = Envelope.encode({
      ...envelope,
      payload: Payload.encode({ ...payload, data: ConfigEnvelope.encode({ config }) }),
    })
    const message = expect.stringContaining('system channel')
    await expect(verdict([system])).rejects.toMatchObject({ code: 'CHANNEL_UNKNOWN_GROUP', message })
  })

  it('fails with trailing bytes after a block', async () => {
    const trailing = Buffer.concat([files[3]!, Uint8Array.of(0x1a, 0)])
    expect((await verify(files.with(3, trailing))).firstDifference).toMatchObject({ block: 3, what: 'file' })
  })
})

describe('locates a single changed byte', () => {
  /** Returns the ledger with one metadata slot of a block changed. */
  function slotChanged(number: number, slot: number, change: (bytes: Buffer) => void): readonly Uint8Array[] {
    const block = Block.decode(files[number]!)
    const bytes = Buffer.from(block.metadataAt(slot))
    change(bytes)
    return files.with(number, block.withMetadata({ [slot]: bytes }).encode())
  }

  it('in a validation flag, reporting the transaction and both codes', async () => {
    const changed = slotChanged(9, BlockMetadataIndex.TRANSACTIONS_FILTER, (flags) => {
      flags[7] = 11
    })
    const report = await verify(changed)
    expect(report).toMatchObject({ verified: false, flagsEqual: false, commitHashEqual: true, differences: 1 })
    expect(report.firstDifference).toEqual({
      block: 9,
      transaction: 7,
      what: 'flags',
      expected: 'VALID',
      got: 'MVCC_READ_CONFLICT',
    })
  })

  it('in a commit hash', async () => {
    const changed = slotChanged(12, BlockMetadataIndex.COMMIT_HASH, (hash) => {
      hash[20]! ^= 1
    })
    const report = await verify(changed)
    expect(report).toMatchObject({
      flagsEqual: true,
      commitHashEqual: false,
      differences: 1,
      firstDifference: { block: 12, what: 'commit-hash' },
    })
  })

  it('in the writes of one block, without blaming the later blocks whose commit hashes change', async () => {
    const state = new MemoryStateDB()
    const stateCommit = new StateWriter(state)
    await stateCommit.open()
    let hash: Uint8Array = new Uint8Array(0)
    const changed: Uint8Array[] = []
    for (const bytes of files) {
      const block = Block.decode(bytes)
      const updates = await replay(block, state)
      await stateCommit.commit(block, updates)
      if (block.number > 0) hash = await commitHash(block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER), updates, hash)
      if (block.number === 12) hash = hash.with(0, hash[0]! ^ 1)
      const slot = block.number === 0 ? new Uint8Array(0) : commitHashMetadata(hash)
      changed.push(block.withMetadata({ [BlockMetadataIndex.COMMIT_HASH]: slot }).encode())
    }
    expect(await verify(changed)).toMatchObject({
      flagsEqual: true,
      commitHashEqual: false,
      commitHash: COMMIT_HASH,
      differences: 1,
      firstDifference: { block: 12, what: 'commit-hash' },
    })
  })

  it('in the number of the last config block', async () => {
    const changed = slotChanged(41, BlockMetadataIndex.LAST_CONFIG, (slot) => {
      slot[slot.length - 1]! ^= 1
    })
    expect((await verify(changed)).firstDifference).toMatchObject({ block: 41, what: 'last-config' })
  })

  it('in an unused or surplus metadata slot', async () => {
    const block = Block.decode(files[4]!)
    const extra = files.with(4, block.withMetadata({ [BlockMetadataIndex.ORDERER]: Uint8Array.of(1) }).encode())
    expect((await verify(extra)).firstDifference).toMatchObject({ block: 4, what: 'metadata' })
    const sixth = files.with(4, block.withMetadata({ 5: Uint8Array.of(1) }).encode())
    expect((await verify(sixth)).firstDifference).toMatchObject({ block: 4, what: 'metadata' })
    const genesis = Block.decode(files[0]!).withMetadata({ [BlockMetadataIndex.COMMIT_HASH]: Uint8Array.of(1) })
    expect((await verify(files.with(0, genesis.encode()))).firstDifference).toMatchObject({ block: 0, what: 'commit-hash' })
  })

  it('in the previous hash, the data hash, the data, a signature', async () => {
    const { header, data, metadata } = Block.decode(files[20]!)
    const flip = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, bytes[at]! ^ 4)
    const kinds = async (changed: Block) => (await verify(files.with(20, changed.encode()))).firstDifference
    expect(await kinds(Block.of({ ...header, previousHash: flip(header.previousHash, 3) }, data, metadata))).toMatchObject({
      block: 20,
      what: 'previous-hash',
    })
    expect(await kinds(Block.of({ ...header, dataHash: flip(header.dataHash, 3) }, data, metadata))).toMatchObject({
      block: 20,
      what: 'data-hash',
    })
    const changedData = data.with(0, flip(data[0]!, data[0]!.length - 9))
    expect(await kinds(Block.of(header, changedData, metadata))).toMatchObject({ block: 20, what: 'data-hash' })
    const signatures = metadata.with(0, flip(metadata[0]!, metadata[0]!.length - 9))
    expect(await kinds(Block.of(header, data, signatures))).toMatchObject({ block: 20, what: 'signatures' })
  })

  it('in one of several transactions, although the data hash covers the whole block', async () => {
    const { header, data, metadata } = Block.decode(files[10]!)
    const third = data[3]!.with(900, data[3]![900]! ^ 4)
    const report = await verify(files.slice(0, 11).with(10, Block.of(header, data.with(3, third), metadata).encode()))
    expect(report.firstDifference).toMatchObject({ block: 10, transaction: 3, what: 'data-hash' })
  })

  it('in one of several signatures, even when the others satisfy the policy', async () => {
    const block = Block.decode(files[20]!)
    const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
    const second = { ...signatures[0]!, signature: signatures[0]!.signature.with(-1, 0) }
    const both = Metadata.encode({ value, signatures: [...signatures, second] })
    const changed = files.with(20, block.withMetadata({ [BlockMetadataIndex.SIGNATURES]: both }).encode())
    expect((await verify(changed)).firstDifference).toMatchObject({
      block: 20,
      what: 'signatures',
      expected: '2 signatures of orderers',
    })
  })

  it('in a non-canonical envelope, although all hashes match', async () => {
    const last = Block.decode(files[51]!)
    const data = last.data.with(0, Buffer.concat([last.data[0]!, Uint8Array.of(0x12, 0)]))
    const { number, previousHash } = last.header
    const changed = Block.of({ ...Block.create(number, previousHash, data).header }, data, last.metadata)
    expect((await verify(files.with(51, changed.encode()))).firstDifference).toMatchObject({
      block: 51,
      transaction: 0,
      what: 'data',
    })
  })

  // Flips one seeded bit in each stretch of the file. Every position of blocks 0 and 1 was tested once manually.
  it.each([
    [0, 1, 499],
    [1, 2, 97],
    [2, 3, 211],
    [9, 9, 2999],
    [9, 10, 2501],
    [40, 41, 2111],
    [51, 51, 1499],
  ])('anywhere in block %i (with blocks up to %i)', async (number, last, step) => {
    const missed: number[] = []
    const original = files[number]!
    let seed = number + 1
    for (let at = number % 7; at < original.length; at += step) {
      seed = (seed * 1_103_515_245 + 12_345) % 2 ** 31
      const changed = original.with(at, original[at]! ^ (1 << ((seed >> 8) % 8)))
      const { verified, firstDifference } = await verify(files.slice(0, last + 1).with(number, changed))
      if (verified || firstDifference === null || firstDifference.block < number) missed.push(at)
    }
    expect(missed).toEqual([])
  })
})

describe('block files in a folder', () => {
  it('are read in order', async () => {
    const numbers: number[] = []
    for await (const { number } of await openLedgerFolder(VECTORS)) numbers.push(number)
    expect(numbers).toEqual(files.map((_, number) => number))
  })
})

describe('a provider that is not that of the ledger', () => {
  const verifyWith = async (changes: Partial<IdentityProvider>, blocks: readonly Uint8Array[]) => {
    async function* source() {
      for (const [number, bytes] of blocks.entries()) yield { number, place: `block ${number}`, bytes }
    }
    return (await verifyLedger(source(), { provider: { ...provider, ...changes } })).report()
  }
  const unreadable = (): never => {
    throw new IdentityError('IDENTITY_BAD_MSP_CONFIG', 'unknown kind of key')
  }

  it.each<[string, Partial<IdentityProvider>]>([
    ['accepts no signature', { verifyAll: (items) => items.map(() => false) }],
    ['cannot read the MSPs', { createMembership: unreadable }],
  ])('is named as the reason if it %s, unless the chain is broken', async (_, changes) => {
    await expect(verifyWith(changes, files)).rejects.toMatchObject({ code: 'VERIFY_IDENTITY_PLUGIN_MISSING' })
    const { firstDifference } = await verifyWith(changes, files.toSpliced(20, 1))
    expect(firstDifference).toMatchObject({ block: 20, what: 'number' })
  })

  it('is not blamed if only the first block has lost all its signatures', async () => {
    const first = Block.decode(files[1]!)
    const [ofOrderer] = Metadata.decode(first.metadataAt(BlockMetadataIndex.SIGNATURES)).signatures
    const lost = [ofOrderer!.signature, first.envelope(0).signature]
    const verifyAll: IdentityProvider['verifyAll'] = (items) =>
      items.map(({ signature }) => !lost.some((each) => Buffer.compare(each, signature) === 0))
    expect((await verifyWith({ verifyAll }, files)).firstDifference).toMatchObject({ block: 1, what: 'signatures' })
  })
})
