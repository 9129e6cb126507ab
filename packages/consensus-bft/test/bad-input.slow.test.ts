import { EnvelopeView } from '@heddle/api/ledger'
import { seededRandom } from '@heddle/api/utilities'
import { UNSIGNED } from '@heddle/consensus-kit/quorum'
import { until } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { INBOX_MESSAGES } from '../../consensus-kit/src/quorum/limits.ts'
import type { Scope } from '../../consensus-kit/src/quorum/replica/wire.ts'
import { codec, type WireMessage } from '../sim/wire.ts'
import type { Proposal, Value } from '../src/types.ts'
import { BftNetwork, type Probe, STEADY, WAIT_TIMEOUT_MS } from './support/network.fixture.ts'
import { type Message, signerOf } from './support/qbft.fixture.ts'

const X: Value = { digest: '11'.repeat(32), proposer: 1, isConfig: false }
const Y: Value = { ...X, digest: '22'.repeat(32) }
const ABSOLUTE_MAX_BYTES = 1 << 20

let bft: BftNetwork
/** Consenters 1 to 4. The first leads, and the last is the victim. */
let nodes: [Probe, Probe, Probe, Probe]
let height: number

beforeEach(async () => {
  const batch = { absoluteMaxBytes: ABSOLUTE_MAX_BYTES, preferredMaxBytes: ABSOLUTE_MAX_BYTES }
  bft = await BftNetwork.start(STEADY, { channels: { main: { batch } } })
  height = await bft.leveled()
  nodes = bft.names.map((name) => bft.probe(name)) as typeof nodes
})

afterEach(async () => {
  await using running = bft
  expect(await running.count(), 'the channel still orders').toBe(1)
})

const prepare = (value: Value, at = height, round = 0): Message => ({
  type: 'prepare',
  height: at,
  round,
  value,
  signature: UNSIGNED,
})
const signed = ({ host }: Probe, message: Message): Promise<Message> => signerOf(host).sign(host.tip, message)
const dropped = (reason: string): number =>
  nodes[3].metrics.value('heddle_bft_dropped_messages_total', { channel: 'main', reason }) ?? 0

function deliver({ host }: Probe, message: WireMessage | Uint8Array, scope: Partial<Scope> = {}): void {
  const { genesisHash, config } = host
  const bytes =
    message instanceof Uint8Array ? message : codec.encodeMessage({ genesisHash, sequence: config.sequence, ...scope }, message)
  nodes[3].service.receive(host.node, bytes, host.identity)
}

async function expectDrop(reason: string, send: () => void): Promise<void> {
  const before = dropped(reason)
  send()
  await until(WAIT_TIMEOUT_MS, () => dropped(reason) > before, `a message to be dropped as ${reason}`)
}

function proposalOf(batch: Uint8Array[], rest: Partial<Proposal> = {}): Proposal {
  const { host } = nodes[0]
  const viewed = { envelopes: batch.map((bytes) => new EnvelopeView(bytes)), isConfig: false }
  const value = { ...X, digest: signerOf(host).prepareBatch(host.tip, viewed).digest }
  return { type: 'proposal', height, round: 0, value, batch, reports: [], certificate: undefined, signature: UNSIGNED, ...rest }
}

describe('a consenter drops and counts', () => {
  it('forged votes, seals, batches and justifications', async () => {
    const [first, second, third] = nodes
    const vote = await signed(second, prepare(X))
    const seal = await signed(second, { type: 'seal', height, value: X, nonce: UNSIGNED, signature: UNSIGNED })
    const [a, b] = [await bft.envelope('a'), await bft.envelope('b')]
    const proposal = await signed(first, proposalOf([a, b]))
    const { signature } = vote as Proposal
    const reports = [1, 2, 3].map((signer) => ({ signer, lock: undefined, signature }))
    const usurping = await signed(
      second,
      proposalOf([a], { round: 1, reports, value: { ...proposalOf([a]).value, proposer: 2 } }),
    )
    const certificate = { round: 0, value: proposalOf([a]).value, prepares: reports }
    const change = await signed(second, {
      type: 'round-change',
      height,
      round: 3,
      prepared: { certificate, batch: [a] },
      signature,
    })
    for (const [sender, message] of [
      [third, vote],
      [second, { ...vote, round: 1 }],
      [second, { ...vote, value: Y }],
      [third, seal],
      [second, { ...seal, value: { ...X, proposer: 2 } }],
      [second, { ...seal, signature }],
      [first, { ...proposal, batch: [b, a] }],
      [first, { ...proposal, batch: [Buffer.concat([a, b])] }],
      [second, usurping],
      [second, change],
    ] as [Probe, Message][])
      await expectDrop('forged', () => deliver(sender, message))
  })

  it('replayed, foreign, malformed and oversized messages', async () => {
    const [, second] = nodes
    const vote = await signed(second, prepare(X, height, 1))
    deliver(second, vote)
    await expectDrop('duplicate', () => deliver(second, vote))
    await expectDrop('late', () => deliver(second, prepare(X, height - 1)))
    await expectDrop('wrong-chain', () => deliver(second, vote, { genesisHash: new Uint8Array(32) }))
    await expectDrop('wrong-config', () => deliver(second, vote, { sequence: 99 }))
    await expectDrop('oversized', () => deliver(second, new Uint8Array(3 * ABSOLUTE_MAX_BYTES)))
    const { identity } = bft.network.organization('Org1').identity('client')
    await expectDrop('not-consenter', () =>
      deliver({ ...second, host: Object.create(second.host, { identity: { value: identity } }) }, vote),
    )

    const valid = codec.encodeMessage(
      { genesisHash: second.host.genesisHash, sequence: 0 },
      proposalOf([await bft.envelope('a')]),
    )
    for (let length = 0; length < valid.length; length++) deliver(second, valid.subarray(0, length))
    expect(dropped('malformed')).toBe(valid.length)
    const random = seededRandom('mutations')
    for (let i = 0; i < 2000; i++)
      deliver(second, Uint8Array.from(valid).with(Math.floor(random.float() * 128), random.bytes(1)[0]!))
  })

  it('floods of future messages, in bounded memory', async () => {
    const [, second] = nodes
    for (let i = 0; i < 1000; i++) deliver(second, prepare(X, height + 1000 + i))
    for (let i = 0; i < 1000; i++) deliver(second, prepare(X, height, 1000 + i))
    expect(dropped('far-future')).toBe(2000)
    for (let i = 0; i < 1000; i++) deliver(second, prepare(X, height + 10, i))
    expect(dropped('overflow')).toBeGreaterThanOrEqual(1000 - INBOX_MESSAGES)
    const large = {
      ...proposalOf([await bft.envelope('a')], { height: height + 10 }),
      batch: [new Uint8Array(ABSOLUTE_MAX_BYTES)],
    }
    for (let i = 0; i < 50; i++) deliver(second, large)
    const { messages, bytes } = bft.status(nodes[3].host.node).buffered
    expect(messages).toBeLessThan(25)
    expect(bytes).toBeLessThan(18 << 20)
  })

  it('forwarded envelopes that are invalid or already ordered', async () => {
    const [first, second] = nodes
    const ordered = await bft.envelope('ordered')
    await bft.broadcast(first.host.node, ordered)
    await bft.leveled()
    await expectDrop('duplicate', () => deliver(second, { type: 'forward', envelopes: [ordered] }))
    const tampered = Uint8Array.from(await bft.envelope('tampered'))
    tampered[tampered.length - 1]! ^= 1
    for (const envelope of [tampered, Uint8Array.of(1, 2, 3)])
      await expectDrop('invalid-envelope', () => deliver(second, { type: 'forward', envelopes: [envelope] }))
    expect(bft.status(nodes[3].host.node).pending).toBe(0)
  })
})

it('does not prepare a batch that repeats an ordered envelope', async () => {
  const [first, , , victim] = nodes
  const ordered = await bft.envelope('ordered')
  await bft.broadcast(first.host.node, ordered)
  height = await bft.leveled()
  const sent = new Set<string>()
  bft.isLost = (from, _, message) =>
    from === victim.host.node && 'round' in message && message.height === height && sent.add(message.type).size < 0
  deliver(first, await signed(first, proposalOf([ordered])))
  await until(WAIT_TIMEOUT_MS, () => sent.size > 0, 'a reaction')
  expect([...sent]).toEqual(['complaint'])
  expect(victim.metrics.value('heddle_bft_rejected_proposals_total', { channel: 'main' })).toBe(1)
})

it('logs an equivocation with evidence that another consenter can verify', async () => {
  const [, second, third, victim] = nodes
  for (const value of [X, Y]) deliver(second, await signed(second, prepare(value)))
  await until(WAIT_TIMEOUT_MS, () => victim.errors.length > 0, 'the log line')
  const { consenter, evidence } = victim.errors[0]!.fields as { consenter: number; evidence: { from: number; message: string }[] }
  expect(consenter).toBe(2)
  const digests: string[] = []
  for (const { from, message } of evidence) {
    const decoded = codec.decodeMessage(third.host.genesisHash, Buffer.from(message, 'base64')) as { message: Proposal }
    expect(await signerOf(third.host).isAuthentic(third.host.tip, from, decoded.message)).toBe(true)
    digests.push(decoded.message.value.digest)
  }
  expect(digests.sort()).toEqual([X.digest, Y.digest])
  expect(victim.metrics.value('heddle_bft_equivocations_total', { channel: 'main', consenter: '2' })).toBe(1)
})
