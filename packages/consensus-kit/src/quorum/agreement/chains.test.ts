import { describe, expect, it } from 'vitest'
import { blockOf, linkOn, type Named, ScriptedConsenter } from '../../../test/scripted-consenter.fixture.ts'
import type { VoteMessage } from '../format/messages.ts'
import { decodeRecords, encodeRecord } from '../format/records.ts'
import { CHAINED_SPAN_BLOCKS, PROMPT_EMPTY_LINKS } from '../limits.ts'
import type { ChainHost } from '../protocol/ports.ts'

const A = linkOn(undefined, 0)
const B = linkOn(A, 1)
const C = linkOn(B, 2)
/** It skips B. */
const RIVAL = linkOn(A, 3, { block: blockOf(99) })
const emptyOn = (parent: Named, round: number): Named => linkOn(parent, round, { block: undefined, number: parent.number })
const lastProposal = ({ sent }: ScriptedConsenter) =>
  sent.findLast((each): each is VoteMessage => each.type === 'vote' && each.step === 'proposal')?.links?.[0]

describe('a decision', () => {
  it('makes the ancestors final, whose blocks are sealed in order and two at a time', () => {
    const node = new ScriptedConsenter()
    node.learn(A, B, C)
    expect(node.sealed).toEqual([])
    node.decide(C)
    expect(node.sealed).toEqual([1, 2])
    node.advance(1)
    expect(node.sent.findLast(({ type }) => type === 'seal')).toMatchObject({ height: 3, value: C.block })
  })

  it('may name an ancestor of the certified value, and may be repeated for an older one', () => {
    const node = new ScriptedConsenter()
    node.learn(A, B, C)
    node.decide(C, A)
    expect(node.sealed).toEqual([1])
    node.decide(B)
    node.decide(A)
    expect(node.sealed).toEqual([1, 2])
  })

  it('yields no block for an empty link', () => {
    const [node, empty] = [new ScriptedConsenter(), emptyOn(A, 1)]
    node.learn(A, empty)
    node.decide(empty)
    expect(node.sealed).toEqual([1])
  })

  it('waits for the links and batches that the host fetches', () => {
    const node = new ScriptedConsenter()
    node.certify(B)
    node.decide(B)
    expect([node.sealed, node.tick()]).toEqual([[], [B.value]])
    node.answer(B, A)
    expect([node.sealed, node.tick()]).toEqual([[1], [A.value]])
    node.answer(A)
    expect(node.sealed).toEqual([1, 2])
  })
})

describe('a protocol is stopped before a block is signed, with its own line, if it', () => {
  const stopped = (rule: string) =>
    expect.objectContaining({ data: { rule }, message: expect.stringMatching(/, at .*chains\.test\.ts:\d+/) })
  const certificate = (host: ChainHost, { round }: Named) => host.certificate('yes', round)!

  it.each<[string, rule: string, (host: ChainHost) => unknown]>([
    ['decides two branches', 'quorum-decides', (host) => [B, RIVAL].map((link) => host.decide(certificate(host, link)))],
    ['decides a value beside its certificate', 'quorum-decides', (host) => host.decide(certificate(host, RIVAL), B.value)],
    ['decides a descendant of its certificate', 'quorum-decides', (host) => host.decide(certificate(host, A), B.value)],
    ['names an unknown parent', 'genuine', (host) => host.propose({ parent: C.value })],
    ['names a vote as the parent', 'genuine', (host) => host.propose({ parent: certificate(host, A) as never })],
    ['extends a link of its own round', 'well-formed', (host) => [host.enterRound(3), host.propose({ parent: RIVAL.value })]],
    ['proposes a value again', 'well-formed', (host) => host.propose({ value: A.value } as never)],
  ])('%s', (_, rule, task) => {
    const node = new ScriptedConsenter({ self: 1 })
    for (const link of [A, B, RIVAL]) node.certify(link)
    for (const chain of [[A], [B, A], [RIVAL, A]]) node.answer(...chain)
    node.act((host) => host.enterRound(2))
    expect(() => node.act(task)).toThrow(stopped(rule))
    expect(node.sealed).toEqual([])
  })

  it('decides a second branch whose links arrive only later', () => {
    const node = new ScriptedConsenter()
    node.learn(A, B)
    node.decide(B)
    node.certify(RIVAL)
    node.act((host) => host.decide(certificate(host, RIVAL)))
    expect(() => node.answer(RIVAL)).toThrow(stopped('quorum-decides'))
  })

  it('names a parent without being chained', () => {
    const node = new ScriptedConsenter({ self: 1, isChained: false })
    expect(() => node.act((host) => host.propose({ parent: A.value }))).toThrow(stopped('well-formed'))
  })
})

describe('a proposal', () => {
  it('is validated after its ancestors, against their batches, in whatever order they arrive', () => {
    const node = new ScriptedConsenter()
    node.act((host) => host.enterRound(2))
    for (const link of [C, B, A]) node.propose(link)
    expect(node.validations.map(({ height, after }) => [height, after.length])).toEqual([1, 2, 3].map((n) => [n, n - 1]))
    expect(node.host.proposal(2)).toMatchObject({ value: C.value, parent: B.value })
  })

  it('needs no batches of the blocks that the chain has', () => {
    const node = new ScriptedConsenter({ tip: 2 })
    node.act((host) => host.enterRound(2))
    node.propose(C)
    expect(node.tick()).toEqual([B.value])
    node.answer(B, A)
    expect([node.validations.map(({ height }) => height), node.host.proposal(2)?.value]).toEqual([[3], C.value])
  })

  it('begins a new chain after a recovery, in which the certificates of the old one count for nothing', () => {
    const node = new ScriptedConsenter({ tip: 1, records: [{ type: 'round', height: 2, round: 0 }] })
    expect(node.vote([1, 2, 3], { height: 1, round: B.round, value: B.value })).toEqual(['late', 'late', 'late'])
    const first = linkOn(undefined, 0, { number: 2, block: blockOf(99) })
    node.learn(first)
    node.decide(first)
    expect([node.host.height, node.host.proposal(0)?.value, node.sealed]).toEqual([2, first.value, [2]])
  })

  const config = linkOn(undefined, 0, { block: blockOf(1, true) })
  it.each<[string, tip: number, ...Named[]]>([
    ['leaves a gap in the numbers', 0, A, linkOn(A, 1, { number: 3 })],
    ['begins in the middle of a span', 5, linkOn(undefined, 1, { number: 6 })],
    ['begins beyond the tip', 0, linkOn(undefined, 1, { number: 2 })],
    ['has a block that the chain has passed', 1, linkOn(undefined, 1)],
    ["has a block in another's name", 0, linkOn(undefined, 1, { block: blockOf(1, false, 2) })],
    ['adds a block after a config block', 0, config, linkOn(config, 1)],
  ])('never reaches the protocol if it %s', (_, tip, ...links) => {
    const node = new ScriptedConsenter({ tip })
    node.learn(...links)
    expect(node.host.proposal(1)).toBeUndefined()
  })

  it('never reaches the protocol if it adds a block after the last one of the span', () => {
    const node = new ScriptedConsenter({ tip: CHAINED_SPAN_BLOCKS - 1, lastConfig: CHAINED_SPAN_BLOCKS - 1 })
    const last = linkOn(undefined, 0, { number: CHAINED_SPAN_BLOCKS })
    node.learn(last, linkOn(last, 1))
    expect([0, 1].map((round) => node.host.proposal(round)?.value)).toEqual([last.value, undefined])
  })

  it('is dropped unless it has its own link, of its own round and leader', () => {
    const node = new ScriptedConsenter()
    const { value, ...link } = A
    const proposal = { step: 'proposal', value, links: [link] }
    const changes = [{ links: [] }, { value: B.value }, { round: 1 }, { step: 'yes' }]
    expect(changes.flatMap((change) => node.vote([1], { ...proposal, ...change }))).toEqual(Array(4).fill('unjustified'))
    expect(new ScriptedConsenter({ isChained: false }).vote([1], proposal)).toEqual(['unjustified'])
  })

  it('cannot make a consenter fetch invented ancestors without end', () => {
    const node = new ScriptedConsenter()
    const invented = emptyOn(emptyOn(A, 0), 1)
    node.propose(emptyOn(invented, 1))
    expect(node.tick()).toEqual([invented.value])
    expect([node.answer(invented, A), node.answer(invented), node.tick()]).toEqual(['unjustified', undefined, []])
  })
})

describe('a leader', () => {
  /** Returns a leader that has proposed the first block of a span, and is to extend it. */
  function extending(tip: number, isConfig: boolean): ScriptedConsenter {
    const node = new ScriptedConsenter({ self: 1, tip, lastConfig: tip })
    node.act((host) => host.propose())
    node.core.propose('a'.repeat(64), { envelopes: [], ids: ['id'], isConfig })
    node.drain()
    node.act((host) => [host.enterRound(1), host.propose({ parent: host.proposal(0)!.value })])
    return node
  }

  it('is offered the next height, with the batches that it must not repeat', () => {
    expect(extending(0, false).core.latest.opening).toMatchObject({ height: 2, after: [{ ids: ['id'] }], followsFailure: false })
  })

  it('slows down if empty links bring no decision, and stops when no envelope waits', () => {
    const node = extending(0, true)
    for (let round = 1; round <= PROMPT_EMPTY_LINKS; round++)
      node.act((host) => [host.enterRound(round + 1), host.propose({ parent: host.proposal(round)!.value })])
    const after = (hasWork: boolean) => [node.tick(hasWork), lastProposal(node)!.round][1]
    expect([false, true].map(after)).toEqual([PROMPT_EMPTY_LINKS, PROMPT_EMPTY_LINKS + 1])
  })

  it.each([
    ['a config block', 0, true],
    ['the last block of the span', CHAINED_SPAN_BLOCKS - 1, false],
  ])('proposes an empty link after %s', (_, tip, isConfig) => {
    const node = extending(tip, isConfig)
    expect([node.core.latest.opening, lastProposal(node)]).toMatchObject([
      undefined,
      { round: 1, block: undefined, number: tip + 1 },
    ])
  })
})

it('a restart keeps the links and batches of all that the consenter has voted for', () => {
  const before = new ScriptedConsenter()
  before.learn(A, B)
  before.act((host) => host.vote({ step: 'yes', round: 1, value: B.value }))
  const links = before.records.filter(({ type }) => type === 'link')
  expect(links.flatMap((record) => decodeRecords(encodeRecord(record)))).toEqual(links)
  const node = new ScriptedConsenter({ records: before.records })
  node.certify(B)
  node.decide(B)
  expect([node.host.linkOf(B.value), node.sealed]).toEqual([{ round: 1, parent: A.value }, [1, 2]])
})

it('the protocol hears of a certificate again when its link arrives', () => {
  const node = new ScriptedConsenter()
  node.certify(B)
  expect([node.host.linkOf(B.value), node.received.splice(0).length, node.tick()]).toEqual([undefined, 3, [B.value]])
  node.answer(B, A)
  expect(node.received).toEqual(['yes r1'])
})

it('an idle chain repeats nothing', () => {
  const node = new ScriptedConsenter()
  node.learn(A)
  node.act((host) => host.vote({ step: 'yes', value: A.value }))
  node.advance(1)
  const count = (hasWork: boolean): number => -node.sent.length + (node.tick(hasWork).length + node.sent.length)
  expect([false, false, true].map(count)).toEqual([0, 0, 1])
})

it('a leader that was suspected of censorship is accepted again within the span', () => {
  const node = new ScriptedConsenter()
  node.core.suspect(1)
  node.propose(A)
  node.core.suspect(undefined)
  node.propose(linkOn(undefined, 1))
  expect([0, 1].map((round) => node.host.proposal(round) !== undefined)).toEqual([false, true])
})

it('nobody waits for a restored leader until the span in which it votes again', () => {
  const failures = [1, 2].map((floor) => {
    const node = new ScriptedConsenter()
    node.core.abstains(1, floor)
    node.tick()
    return node.received
  })
  expect(failures).toEqual([[], ['leader failed']])
})
