import { blockDataHash } from '@heddle/api/model'
import { seededRandom } from '@heddle/api/utilities'
import { type QuorumMessage, quorumWire, type Seal, UNSIGNED, type Value, type VoteMessage } from '@heddle/consensus-kit/quorum'
import { until } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { INBOX_MESSAGES } from '../../consensus-kit/src/quorum/limits.ts'
import { MessageSigner } from '../../consensus-kit/src/quorum/replica/message-signer.ts'
import { BftNetwork, type Probe, STEADY, WAIT_TIMEOUT_MS } from './support/network.fixture.ts'

const named = (digest: string, proposer = 1): Value => quorumWire.toValue({ digest, proposer, isConfig: false })
const [X, Y] = [named('11'.repeat(32)), named('22'.repeat(32))]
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

const prepare = (value: Value, at = height, round = 0): VoteMessage => ({
  type: 'vote',
  step: 'prepare',
  height: at,
  round,
  value,
  lockRound: undefined,
  signature: UNSIGNED,
  proof: [],
  ids: [],
})
const signed = <T extends VoteMessage | Seal>({ host }: Probe, message: T) =>
  new MessageSigner(host).sign(host.tip, message) as Promise<T>
const dropped = (reason: string): number =>
  nodes[3].metrics.value('heddle_bft_dropped_messages_total', { channel: 'main', reason }) ?? 0

function deliver(
  { host }: Probe,
  message: QuorumMessage | Uint8Array,
  { genesisHash = host.genesisHash, sequence = host.config.sequence } = {},
): void {
  const bytes = message instanceof Uint8Array ? message : quorumWire.encode(genesisHash, sequence, message)
  nodes[3].service.receive(host.node, bytes, host.identity)
}

async function expectDrop(reason: string, send: () => void): Promise<void> {
  const before = dropped(reason)
  send()
  await until(WAIT_TIMEOUT_MS, () => dropped(reason) > before, `a message to be dropped as ${reason}`)
}

function proposalOf(batch: Uint8Array[]): VoteMessage {
  return {
    ...prepare(named(Buffer.from(blockDataHash(batch)).toString('hex'))),
    step: 'proposal',
    ids: batch.map(quorumWire.idOf),
  }
}

/** Answers the victim's requests for these envelopes in the name of a consenter, and returns the steps and types of all else that it sends. */
function supply(from: Probe, envelopes: readonly Uint8Array[], alter = (bytes: Uint8Array) => bytes): Set<string> {
  const sent = new Set<string>()
  bft.isLost = (sender, _, { type, message }) => {
    if (sender !== nodes[3].host.node) return false
    const requests = message.type === 'piece-request' ? message.requests : []
    const pieces = requests.flatMap(({ id, offset, length }) =>
      envelopes
        .filter((each) => quorumWire.idOf(each) === id)
        .map((each) => ({ id, offset, bytes: alter(each.slice(offset, offset + length)) })),
    )
    if (pieces.length > 0) setImmediate(() => deliver(from, { type: 'pieces', pieces }))
    else sent.add(type)
    return pieces.length > 0
  }
  return sent
}

describe('a consenter drops and counts', () => {
  it('forged votes, seals and quotes', async () => {
    const [, second, third] = nodes
    const vote = await signed(second, prepare(X))
    const seal = await signed<Seal>(second, { type: 'seal', height, value: X, nonce: UNSIGNED, signature: UNSIGNED })
    for (const [sender, message] of [
      [third, vote],
      [second, { ...vote, round: 1 }],
      [second, { ...vote, value: Y }],
      [second, { ...vote, proof: [{ ...vote, signer: 3 }] }],
      [third, seal],
      [second, { ...seal, value: named('11'.repeat(32), 2) }],
      [second, { ...seal, signature: vote.signature }],
    ] as [Probe, QuorumMessage][])
      await expectDrop('forged', () => deliver(sender, message))
  })

  it('replayed, foreign, malformed and oversized messages', async () => {
    const [, second] = nodes
    const vote = await signed(second, prepare(X, height, 1))
    deliver(second, vote)
    await expectDrop('duplicate', () => deliver(second, vote))
    await expectDrop('late', () => deliver(second, prepare(X, height - 1)))
    await expectDrop('late', () =>
      deliver(second, { type: 'pieces', pieces: [{ id: quorumWire.idOf(UNSIGNED), offset: 0, bytes: UNSIGNED }] }),
    )
    await expectDrop('wrong-chain', () => deliver(second, vote, { genesisHash: new Uint8Array(32) }))
    await expectDrop('wrong-config', () => deliver(second, vote, { sequence: 99 }))
    await expectDrop('oversized', () => deliver(second, new Uint8Array(ABSOLUTE_MAX_BYTES)))
    await expectDrop('overflow', () => deliver(second, { type: 'have', isOwn: true, ids: ['f'.repeat(72)] }))
    const { identity } = bft.network.organization('Org1').identity('client')
    await expectDrop('not-consenter', () =>
      deliver({ ...second, host: Object.create(second.host, { identity: { value: identity } }) }, vote),
    )

    const valid = quorumWire.encode(second.host.genesisHash, 0, proposalOf([await bft.envelope('a')]))
    for (let length = 0; length < valid.length; length++) deliver(second, valid.subarray(0, length))
    expect(dropped('malformed')).toBe(valid.length)
    const random = seededRandom('mutations')
    for (let i = 0; i < 2000; i++)
      deliver(second, Uint8Array.from(valid).with(Math.floor(random.float() * valid.length), random.bytes(1)[0]!))
  })

  it('floods of future messages, in bounded memory', async () => {
    const [, second] = nodes
    for (let i = 0; i < 1000; i++) deliver(second, prepare(X, height + 1000 + i))
    expect(dropped('far-future')).toBe(1000)
    for (let i = 0; i < 1000; i++) deliver(second, prepare(X, height + 10, i))
    expect(dropped('overflow')).toBeGreaterThanOrEqual(1000 - INBOX_MESSAGES)
    const quote = { ...prepare(X), signer: 1, signature: new Uint8Array(1024) }
    for (let i = 0; i < 100; i++) deliver(second, { ...prepare(X, height + 10), proof: Array(400).fill(quote) })
    const { messages, bytes } = bft.status(nodes[3].host.node).buffered
    expect(messages).toBeLessThan(50)
    expect(bytes).toBeLessThan(18 << 20)
  })

  it('announced envelopes that are invalid, or are not those of their ids', async () => {
    const [, second] = nodes
    const announce = (envelope: Uint8Array) => () =>
      deliver(second, { type: 'have', isOwn: true, ids: [quorumWire.idOf(envelope)] })
    const valid = await bft.envelope('valid')
    const invalid = [Uint8Array.from(valid).with(-1, valid.at(-1)! ^ 1), Uint8Array.of(1, 2, 3)]
    supply(second, invalid)
    for (const envelope of invalid) await expectDrop('invalid-envelope', announce(envelope))
    supply(second, [valid], (bytes) => Uint8Array.from(bytes).reverse())
    await expectDrop('forged', announce(valid))
    expect(bft.status(nodes[3].host.node).pending).toBe(0)
  })
})

it.each(['repeats an ordered envelope', 'is not that of its value', 'is split at other offsets'])(
  'does not prepare a batch that %s',
  async (flaw) => {
    const [first, , , victim] = nodes
    const [ordered, a, b] = [await bft.envelope('ordered'), await bft.envelope('a'), await bft.envelope('b')]
    await bft.broadcast(first.host.node, ordered)
    height = await bft.leveled()
    const batch = flaw.startsWith('repeats') ? [ordered] : flaw.includes('split') ? [Buffer.concat([a, b])] : [b, a]
    const sent = supply(first, batch)
    const proposal = proposalOf(flaw.startsWith('repeats') ? batch : [a, b])
    deliver(first, await signed(first, { ...proposal, ids: batch.map(quorumWire.idOf) }))
    await until(WAIT_TIMEOUT_MS, () => sent.has('complaint') || sent.has('prepare'), 'a reaction')
    expect(sent).not.toContain('prepare')
    expect(victim.metrics.value('heddle_bft_rejected_proposals_total', { channel: 'main' })).toBe(1)
  },
)

it('logs an equivocation with evidence that another consenter can verify', async () => {
  const [, second, third, victim] = nodes
  for (const value of [X, Y]) deliver(second, await signed(second, prepare(value)))
  await until(WAIT_TIMEOUT_MS, () => victim.errors.length > 0, 'the log line')
  const { consenter, evidence } = victim.errors[0]!.fields as { consenter: number; evidence: { message: string }[] }
  expect(consenter).toBe(2)
  const votes = evidence.map(
    ({ message }) => quorumWire.decode(third.host.genesisHash, Buffer.from(message, 'base64')) as VoteMessage,
  )
  for (const vote of votes) expect(await new MessageSigner(third.host).isAuthentic(third.host.tip, consenter, vote)).toBe(true)
  expect(votes.map(({ value }) => value).sort()).toEqual([X, Y])
  expect(victim.metrics.value('heddle_bft_equivocations_total', { channel: 'main', consenter: '2' })).toBe(1)
})
