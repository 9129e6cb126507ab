import type { Signer } from '@heddle/api/identity'
import { Block, utf8Bytes } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  IdentifierHeader,
  Metadata,
  type MetadataSignature,
  OrdererBlockMetadata,
  SignatureHeader,
} from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { plainChannel } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider, plainSigner } from '../../../test/support/channel/plain-identity.fixture.ts'
import { transaction } from '../../../test/support/validate/test-ledger.fixture.ts'
import { acceptBlock } from './block-acceptance.ts'
import { lastConfigOf } from './block-metadata.ts'

const config = plainChannel()
const orderer = plainSigner('OrdererMSP', 'orderer')
const lastHash = new Uint8Array(32).fill(3)
const end = { height: 5, lastHash }
const envelope = () => transaction({ cc: { writes: { k: 'v' } } })

async function signed(block: Block, signer: Signer = orderer, changes: object = {}): Promise<Block> {
  const value = OrdererBlockMetadata.encode({ lastConfig: { index: 0 } })
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce: utf8Bytes('nonce') })
  const signature = await signer.sign(Buffer.concat([value, signatureHeader, block.headerBytes()]))
  const metadata = { value, signatures: [{ signatureHeader, signature, ...changes }] }
  return block.withMetadata({ [BlockMetadataIndex.SIGNATURES]: Metadata.encode(metadata) })
}

const refusal = async (block: Block, channel = config) =>
  acceptBlock(block, end, channel, plainProvider).then(
    () => 'accepted',
    (error) => error.code,
  )

describe('a block from any source is rejected', () => {
  const sound = async () => Block.create(5, lastHash, [await envelope(), await envelope()])

  it('unless it is the next one, intact, and signed by the orderers', async () => {
    expect(await refusal(await signed(await sound()))).toBe('accepted')
  })

  it('with the wrong number', async () => {
    expect(await refusal(await signed(Block.create(6, lastHash, [await envelope()])))).toBe('BLOCK_WRONG_NUMBER')
  })

  it('if it breaks the hash chain', async () => {
    expect(await refusal(await signed(Block.create(5, new Uint8Array(32), [await envelope()])))).toBe('BLOCK_WRONG_PREVIOUS_HASH')
  })

  it('if its data hash does not match its data', async () => {
    const { header, metadata } = await signed(await sound())
    expect(await refusal(Block.of(header, [await envelope()], metadata))).toBe('BLOCK_WRONG_DATA_HASH')
  })

  it('if it is empty or contains a non-canonical envelope', async () => {
    expect(await refusal(await signed(Block.create(5, lastHash, [])))).toBe('BLOCK_NOT_CANONICAL')
    const trailing = Buffer.concat([await envelope(), Uint8Array.of(0x12, 0)])
    expect(await refusal(await signed(Block.create(5, lastHash, [await envelope(), trailing])))).toBe('BLOCK_NOT_CANONICAL')
  })

  it('if the boundaries of its envelopes were moved, which leaves its hash and signature valid (CVE-2023-46132)', async () => {
    const [first, second] = [await envelope(), await envelope()]
    const genuine = Block.create(5, lastHash, [first, second])
    const bytes = Buffer.concat([first, second])
    for (let cut = 0; cut <= bytes.length; cut++) {
      const moved = Block.create(5, lastHash, cut === 0 ? [bytes] : [bytes.subarray(0, cut), bytes.subarray(cut)])
      expect(moved.hash()).toEqual(genuine.hash())
      expect(await refusal(await signed(moved))).toBe(cut === first.length ? 'accepted' : 'BLOCK_NOT_CANONICAL')
    }
  })

  it('if it belongs to another channel', async () => {
    const other = await transaction({}, { channel: 'other' })
    expect(await refusal(await signed(Block.create(5, lastHash, [other])))).toBe('BLOCK_WRONG_CHANNEL')
  })

  it('with missing or undecodable metadata', async () => {
    const { header, data } = await sound()
    expect(await refusal(Block.of(header, data, []))).toBe('BLOCK_BAD_METADATA')
    const garbage = (await sound()).withMetadata({ [BlockMetadataIndex.SIGNATURES]: Uint8Array.of(0x0a, 0xff) })
    expect(await refusal(garbage)).toBe('BLOCK_BAD_METADATA')
  })

  it("without an orderer's signature over exactly this header", async () => {
    expect(await refusal(await sound())).toBe('BLOCK_NOT_SIGNED')
    expect(await refusal(await signed(await sound(), plainSigner('Org1MSP', 'peer')))).toBe('BLOCK_NOT_SIGNED')
    expect(await refusal(await signed(await sound(), orderer, { signature: utf8Bytes('wrong') }))).toBe('BLOCK_NOT_SIGNED')
    const { metadata } = await signed(await sound())
    const { header, data } = await sound()
    expect(await refusal(Block.of(header, data, metadata))).toBe('BLOCK_NOT_SIGNED')
  })
})

describe('a block whose source has changed its metadata', () => {
  const { SIGNATURES, LAST_CONFIG } = BlockMetadataIndex
  const accepted = (block: Block) => acceptBlock(block, end, config, plainProvider)
  const genuine = async () => accepted(await signed(Block.create(5, lastHash, [await envelope()])))
  const slotOf = (block: Block) => Metadata.decode(block.metadataAt(SIGNATURES))
  const withSignatures = (block: Block, signatures: readonly Partial<MetadataSignature>[]) =>
    block.withMetadata({ [SIGNATURES]: Metadata.encode({ ...slotOf(block), signatures }) })
  const junk = Uint8Array.of(0xff)

  it.each<[string, (block: Block) => Block | Promise<Block>]>([
    ...[1, 2, 3, 4, 5, 1000].map((slot): [string, (block: Block) => Block] => [
      `slot ${slot}`,
      (block) => block.withMetadata({ [slot]: junk }),
    ]),
    ['missing slots', (block) => block.withAllMetadata(block.metadata.slice(0, 1))],
    [
      'an unknown field',
      (block) => block.withMetadata({ [SIGNATURES]: Buffer.concat([block.metadataAt(SIGNATURES), Uint8Array.of(0x78, 1)]) }),
    ],
    ['a second header', (block) => withSignatures(block, [{ ...slotOf(block).signatures[0], identifierHeader: junk }])],
    [
      'an invalid signature',
      (block) => withSignatures(block, [{ identifierHeader: Uint8Array.of(8, 1) }, ...slotOf(block).signatures]),
    ],
    ['a repeated signature', (block) => withSignatures(block, [...slotOf(block).signatures, ...slotOf(block).signatures])],
    [
      "a member's valid signature",
      async (block) =>
        withSignatures(block, [
          ...slotOf(await signed(block, plainSigner('Org1MSP', 'peer'))).signatures,
          ...slotOf(block).signatures,
        ]),
    ],
  ])('is accepted as its orderer wrote it: %s', async (_, change) => {
    const block = await genuine()
    expect(await accepted(block)).toBe(block)
    expect((await accepted(await change(block))).encode()).toEqual(block.encode())
  })

  it('is refused wherever the boundary between the signed metadata and the signature header was moved to', async () => {
    const block = await genuine()
    const { value, signatures } = slotOf(block)
    const bytes = Buffer.concat([value, signatures[0]!.signatureHeader])
    for (let cut = 0; cut <= bytes.length; cut++) {
      const moved = { value: bytes.subarray(0, cut), signatures: [{ ...signatures[0], signatureHeader: bytes.subarray(cut) }] }
      const result = await refusal(block.withMetadata({ [SIGNATURES]: Metadata.encode(moved) }))
      expect(result === 'accepted', `at ${cut}: ${result}`).toBe(cut === value.length)
    }
  })

  it.each([
    ['many signatures', 17, 0],
    ['several signatures over large metadata', 2, 9 << 20],
  ])('is refused before any verification if it has %s', async (_, count, bytes) => {
    const block = await genuine()
    const { value, signatures } = slotOf(block)
    const slot = Metadata.encode({
      value: bytes === 0 ? value : new Uint8Array(bytes),
      signatures: Array(count).fill(signatures[0]),
    })
    expect(await refusal(block.withMetadata({ [SIGNATURES]: slot }))).toBe('BLOCK_BAD_METADATA')
  })

  it('names the signed last config block, if release 0.2 has stored it', async () => {
    const value = OrdererBlockMetadata.encode({ lastConfig: { index: 3 } })
    expect(lastConfigOf((await genuine()).withMetadata({ [SIGNATURES]: Metadata.encode({ value }), [LAST_CONFIG]: junk }))).toBe(
      3,
    )
  })
})

describe('signatures by consenter id', () => {
  const identity = utf8Bytes('orderer:orderer')
  const consenters = [
    { id: 7, host: 'o', port: 1, mspId: 'OrdererMSP', identity, clientTlsCert: identity, serverTlsCert: identity },
  ]
  const organizations = [{ name: 'Orderers', mspConfig: plainMsp('OrdererMSP') }]
  const bft = { ...plainChannel({ ordering: { type: 'BFT', organizations } }), consenters }
  const v3 = { ...bft, capabilities: { ...bft.capabilities, channel: new Set(['V3_0']) } }

  async function numbered(block: Block, identifier: number, nonce = utf8Bytes('nonce')): Promise<Block> {
    const value = OrdererBlockMetadata.encode({ lastConfig: { index: 0 } })
    const identifierHeader = IdentifierHeader.encode({ identifier, nonce })
    const signature = await orderer.sign(Buffer.concat([value, identifierHeader, block.headerBytes()]))
    return block.withMetadata({
      [BlockMetadataIndex.SIGNATURES]: Metadata.encode({ value, signatures: [{ identifierHeader, signature }] }),
    })
  }

  it('count with capability V3_0, for ids that the channel lists', async () => {
    const block = Block.create(5, lastHash, [await envelope()])
    expect(await refusal(await numbered(block, 7), v3)).toBe('accepted')
    expect(await refusal(await numbered(block, 7, new Uint8Array(2000)), v3)).toBe('BLOCK_NOT_SIGNED')
    expect(await refusal(await numbered(block, 8), v3)).toBe('BLOCK_NOT_SIGNED')
    expect(await refusal(await numbered(block, 7), bft)).toBe('BLOCK_NOT_SIGNED')
  })
})
