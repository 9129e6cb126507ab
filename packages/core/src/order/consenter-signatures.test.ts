import type { Signer } from '@heddle/api/identity'
import { consenterMapping } from '@heddle/api/internal/channel/consenters'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { Config } from '@heddle/api/model'
import { BlockMetadataIndex, HeaderType, Metadata, OrdererBlockMetadata } from '@heddle/api/model'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { describe, expect, it, vi } from 'vitest'
import { enroll, rootAuthority } from '../../../identity-x509/test/support/identity/msp.fixture.ts'
import {
  addConsenter,
  revokeCertificates,
  setBatchTimeout,
  setConsensusType,
  setConsenterMapping,
} from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { BftOrderers, bftDefinition, bftNode } from '../../test/support/order/bft.fixture.ts'
import { envelope, HeldStore, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { checkBlockSignatures } from '../channel/block/block-acceptance.ts'

const { SIGNATURES } = BlockMetadataIndex
const code = (value: string) => expect.objectContaining({ code: value })
const batchOf = async (text: string) => ({ envelopes: [await envelope(text)], isConfig: false })
const VOTE = Buffer.from('prepare 1 0')

async function reconfigure(orderers: BftOrderers, edit: (config: Config) => Config): Promise<void> {
  const { config } = orderers.first.host
  await orderers.order([await orderers.wrapped(await updateTo(config, edit(config.config), ordererAdmin))], true)
}

describe('votes', () => {
  it('verify only for their signer, content, configuration and chain', async () => {
    await using orderers = await BftOrderers.create()
    await using otherChain = await BftOrderers.create({ batchTimeout: 5 })
    const host = orderers.host()
    const signature = await orderers.host(1).signVote(VOTE)
    expect(await host.verifyVote(2, VOTE, signature)).toBe(true)
    expect(await host.verifyVote(3, VOTE, signature)).toBe(false)
    expect(await host.verifyVote(9, VOTE, signature)).toBe(false)
    expect(await host.verifyVote(2, Buffer.from('prepare 1 1'), signature)).toBe(false)
    expect(await otherChain.host().verifyVote(2, VOTE, signature)).toBe(false)
    await reconfigure(orderers, (config) => setBatchTimeout(config, 7))
    expect(await host.verifyVote(2, VOTE, signature)).toBe(false)
  })

  it('never sign bytes that could end in a block header, whatever the plugin passes', async () => {
    const signed: Uint8Array[] = []
    const own = plainSigner('OrdererMSP', 'orderer', 'orderer0')
    const signer: Signer = {
      ...own,
      sign(message) {
        signed.push(message)
        return own.sign(message)
      },
    }
    await using orderers = await BftOrderers.create({}, { options: { signer } })
    await orderers.signed(await batchOf('a'), [0])
    await orderers.host().signVote(signed[0]!)
    expect(Buffer.from(signed[1]!).toString('latin1')).toMatch(/^[ -~]+$/)
  })

  it('of a revoked consenter do not verify', async () => {
    await using orderers = await BftOrderers.create()
    await reconfigure(orderers, (config) => revokeCertificates(config, 'OrdererMSP', 'orderer1'))
    expect(await orderers.host().verifyVote(2, VOTE, await orderers.host(1).signVote(VOTE))).toBe(false)
    expect(await orderers.host().verifyVote(3, VOTE, await orderers.host(2).signVote(VOTE))).toBe(true)
  })

  it('cannot be signed by a follower', async () => {
    await using follower = await testOrderer({ name: 'orderer4', definition: bftDefinition() })
    await expect(follower.consensus.host.signVote(VOTE)).rejects.toEqual(code('ORDER_UNAVAILABLE'))
  })
})

describe('decide on a BFT channel', () => {
  it('stores a block that peers accept, without verifying a signature twice', async () => {
    await using orderers = await BftOrderers.create()
    const host = orderers.host()
    const decision = await orderers.signed(await batchOf('a'), [0, 1, 2])
    const draft = host.draft(host.tip, decision.batch, decision.consenterMetadata)
    for (const each of decision.signatures) expect(await host.verifyBlockSignature(draft, each)).toBe(true)
    await host.decide({ ...decision, signatures: structuredClone(decision.signatures) }).durable
    expect(orderers.verifications).toBe(2)
    const { store } = orderers.first
    await checkBlockSignatures(store.blocks[1]!, orderers.first.host.config, plainProvider)
    await using restarted = await testOrderer({ store: new HeldStore(store.blocks) })
    expect([...restarted.consensus.host.tip.consenterMetadata]).toEqual([0xff, 7])
  })

  it.each([
    ['no signatures', []],
    ['two signers', [1, 2]],
    ['two signers, one of them twice', [1, 2, 2]],
  ])('rejects %s and leaves the tip unchanged', async (_, signers) => {
    await using orderers = await BftOrderers.create()
    const decision = await orderers.signed(await batchOf('a'), signers)
    expect(() => orderers.host().decide(decision)).toThrow(code('ORDER_BAD_DECISION'))
    expect(orderers.host().tip.number).toBe(0)
  })

  it('does not fall back to its own signature', async () => {
    await using orderers = await BftOrderers.create()
    const decision = { batch: await batchOf('a'), consenterMetadata: new Uint8Array(0) }
    expect(() => orderers.host().decide(decision)).toThrow(code('ORDER_BAD_DECISION'))
  })

  it.each(['batch', 'consenterMetadata'] as const)('halts if verified signatures cover a different %s', async (field) => {
    await using orderers = await BftOrderers.create()
    const host = orderers.host()
    const decision = await orderers.signed(await batchOf('a'))
    const draft = host.draft(host.tip, decision.batch, decision.consenterMetadata)
    for (const each of decision.signatures) await host.verifyBlockSignature(draft, each)
    const other = { batch: await batchOf('b'), consenterMetadata: Uint8Array.of(1) }
    await expect(host.decide({ ...decision, [field]: other[field] }).durable).rejects.toEqual(code('ORDER_BAD_DECISION'))
    await expect(orderers.first.host.failed).rejects.toEqual(code('ORDER_BAD_DECISION'))
    expect(orderers.first.store.height).toBe(1)
  })

  it('rejects a batch that has the same data hash but other envelope boundaries, or a wrong config flag', async () => {
    await using orderers = await BftOrderers.create()
    const host = orderers.host()
    const envelopes = [await envelope('a'), await envelope('b')]
    const decision = await orderers.signed({ envelopes, isConfig: false })
    const joined = { envelopes: [Buffer.concat(envelopes)], isConfig: false }
    expect(() => host.decide({ ...decision, batch: joined })).toThrow(code('ORDER_BAD_DECISION'))
    const hidden = { envelopes: [await envelope('a', { type: HeaderType.CONFIG })], isConfig: false }
    expect(() => host.draft(host.tip, hidden, decision.consenterMetadata)).toThrow(code('ORDER_BAD_DECISION'))
  })

  it('drafts the block of a proposed config without loading that config, which nobody has verified yet', async () => {
    await using orderers = await BftOrderers.create()
    const { config } = orderers.first.host
    const update = await updateTo(config, setBatchTimeout(config.config, 700), ordererAdmin)
    const batch = { envelopes: [await orderers.wrapped(update)], isConfig: true }
    using loads = vi.spyOn(plainProvider, 'createMembership')
    const host = orderers.host()
    const draft = host.draft(host.tip, batch, Uint8Array.of(1))
    expect(loads).not.toHaveBeenCalled()
    expect(draft.metadata).toEqual(host.draft(host.tip, { ...draft.header, isConfig: true }, Uint8Array.of(1)).metadata)
  })

  it('drops a forged signature if a quorum remains', async () => {
    await using orderers = await BftOrderers.create()
    const decision = await orderers.signed(await batchOf('a'))
    const forged = { ...decision.signatures[0]!, consenter: 1 }
    await orderers.host().decide({ ...decision, signatures: [forged, ...decision.signatures] }).durable
    expect(Metadata.decode(orderers.first.store.blocks[1]!.metadataAt(SIGNATURES)).signatures).toHaveLength(3)
  })

  it('applies a new quorum from the block after the config block', async () => {
    await using orderers = await BftOrderers.create()
    await reconfigure(orderers, (config) => addConsenter(config, bftNode(4)))
    const batch = await batchOf('a')
    const ofThree = await orderers.signed(batch)
    expect(() => orderers.host().decide(ofThree)).toThrow(code('ORDER_BAD_DECISION'))
    await orderers.host().decide(await orderers.signed(batch, [0, 1, 2, 3])).durable
  })

  it('ignores the same block under an old number, and halts on a different one', async () => {
    await using orderers = await BftOrderers.create()
    const host = orderers.host()
    const [first, fork] = [await orderers.signed(await batchOf('a')), await orderers.signed(await batchOf('b'))]
    host.decide(first)
    await host.decide(first).durable
    await expect(host.decide(fork).durable).rejects.toEqual(code('ORDER_CONFLICTING_DECISION'))
    await expect(orderers.first.host.failed).rejects.toEqual(code('ORDER_CONFLICTING_DECISION'))
  })
})

it('does not adopt a block whose signed metadata was moved into the signature headers', async () => {
  await using orderers = await BftOrderers.create()
  const decision = await orderers.signed(await batchOf('a'))
  await orderers.host(2).decide(decision).durable
  const good = orderers.all[2]!.store.blocks[1]!
  const { value, signatures } = Metadata.decode(good.metadataAt(SIGNATURES))
  const kept = OrdererBlockMetadata.encode({ lastConfig: { index: 0 } })
  const moved = signatures.map((each) => ({
    ...each,
    identifierHeader: Buffer.concat([value.subarray(kept.length), each.identifierHeader]),
  }))
  const tampered = good.withMetadata({ [SIGNATURES]: Metadata.encode({ value: kept, signatures: moved }) })
  await expect(checkBlockSignatures(tampered, orderers.first.host.config, plainProvider)).rejects.toEqual(
    code('BLOCK_BAD_METADATA'),
  )
  const store = new HeldStore([orderers.first.store.blocks[0]!, tampered])
  await using _liar = await testOrderer({ name: 'orderer1', store, wire: orderers.wire })
  await orderers.host().pull(1, 1, new AbortController().signal)
  expect([...orderers.host().tip.consenterMetadata]).toEqual([0xff, 7])
})

it("hides the quorum's consenter metadata from the plugin that takes over", async () => {
  await using orderers = await BftOrderers.create()
  await reconfigure(orderers, (config) => setConsensusType(setConsenterMapping(config, []), 'solo', new Uint8Array(0)))
  await using successor = await testOrderer({ store: new HeldStore(orderers.first.store.blocks) })
  expect(successor.consensus.host.tip).toMatchObject({ number: 1, consenterMetadata: { length: 0 } })
})

it("finds a consenter's node by its key, its certificate's name or its host name", async () => {
  const { certificate } = enroll(rootAuthority())
  const remote = presentedCertificate(certificate).commonName
  const moved = { ...bftNode(2), identity: serializeIdentity('OrdererMSP', certificate), address: { host: 'old', port: 1 } }
  const consenters = consenterMapping([bftNode(0), bftNode(1), moved, bftNode(3), bftNode(4)])
  const identityOf = (member: string) => (member === 'renamed' ? bftNode(1).identity : undefined)
  const members = ['orderer0', 'renamed', remote, 'orderer3']
  await using orderer = await testOrderer({ definition: bftDefinition(5, { consenters }), members, options: { identityOf } })
  const { host } = orderer.consensus
  expect(host.config.consenters.map((each) => host.nodeOf(each))).toEqual([...members, undefined])
})
