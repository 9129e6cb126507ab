import { seededRandom } from '@heddle/api/utilities'
import {
  type DetachedConsenter,
  orderingFromQuorum,
  quorumWire,
  UNSIGNED,
  type Value,
  type Vote,
} from '@heddle/consensus-kit/quorum'
import { describe, expect, it } from 'vitest'
import { type Lock, Qbft, STEPS, type Step } from './qbft.ts'

const protocol = orderingFromQuorum<Step, Lock>({ steps: STEPS, join: (host) => new Qbft(host) })
const named = (digit: string, proposer: number): Value =>
  quorumWire.toValue({ digest: digit.repeat(64), proposer, isConfig: false })
/** Consenter 1 leads round 0, consenter 2 round 1, and so on. A leader's own new block is `f`. */
const [A, B, C] = [named('a', 1), named('b', 2), named('c', 3)]

type Claim = Pick<Vote, 'step' | 'round'> & Partial<Pick<Vote, 'value' | 'lockRound'>> & { readonly proof?: readonly Vote[] }
const signed = (signers: number[], { step, round, value, lockRound }: Claim): Vote[] =>
  signers.map((signer) => ({ signer, step, round, value, lockRound, signature: UNSIGNED }))
const prepare = (value: Value, round = 0): Claim => ({ step: 'prepare', round, value })
const commit = (value: Value, round = 0): Claim => ({ step: 'commit', round, value })
const complaint = (round: number): Claim => ({ step: 'complaint', round })
const report = (round: number, value?: Value, lockRound?: number): Claim => ({ step: 'round-change', round, value, lockRound })

/** One consenter on the real host. Each method returns what it sends for the first time. */
class Node {
  /** Whether a batch that it asks for arrives. */
  getsBatches = true
  private readonly consenter: DetachedConsenter
  private readonly seen = new Set<string>()
  private sent: string[] = []

  constructor(self: number, size = 4) {
    this.consenter = protocol.detach({
      height: 1,
      self,
      consenters: Array.from({ length: size }, (_, i) => i + 1),
      previousProposer: undefined,
      random: seededRandom(''),
      newBlock: () => named('f', self),
      halt: (error) => expect.fail(error.message),
      send: (message, to) => {
        if (message.type === 'seal') this.note(`seal ${message.value[0]}`)
        if (message.type !== 'vote' || message.step === 'decision') return
        const { step, round, value, lockRound } = message
        this.note(
          [step, `r${round}`, value?.[0], lockRound !== undefined && `of r${lockRound}`, to && `to ${to}`]
            .filter(Boolean)
            .join(' '),
        )
      },
    })
    this.consenter.start()
  }

  receive(senders: number | number[], claim: Claim): string[] {
    const message = { value: undefined, lockRound: undefined, proof: [], ...claim, height: 1, signature: UNSIGNED, ids: [] }
    for (const from of [senders].flat()) this.consenter.receive(from, { ...message, type: 'vote' })
    const [missing] = this.consenter.missing
    if (missing !== undefined && this.getsBatches)
      this.consenter.receive(1, { type: 'batch', height: 1, value: missing, ids: [] })
    return this.sent.splice(0)
  }

  /** Lets time pass until the consenter sends something new, and returns that with the round timeouts that it took. */
  wait(): [string, number] {
    let ticks = 0
    for (; this.sent.length === 0; ticks++) this.consenter.tick(false)
    return [this.sent.splice(0).join(), Math.floor(ticks / this.consenter.timeoutTicks)]
  }

  restart(): string[] {
    this.seen.clear()
    this.consenter.start()
    return this.sent.splice(0)
  }

  private note(line: string): void {
    if (this.seen.size < this.seen.add(line).size) this.sent.push(line)
  }
}

/** Returns consenter 4, locked on A in round 0. */
function locked(): Node {
  const node = new Node(4)
  node.receive(1, { step: 'proposal', round: 0, value: A })
  node.receive([1, 2], prepare(A))
  return node
}

describe('a round without faults', () => {
  it('prepares, commits and seals', () => {
    const node = new Node(4)
    expect(node.receive(1, { step: 'proposal', round: 0, value: A })).toEqual(['prepare r0 a'])
    expect(node.receive(1, prepare(A))).toEqual([])
    expect(node.receive(2, prepare(A))).toEqual(['commit r0 a'])
    expect(node.receive(1, commit(A))).toEqual([])
    expect(node.receive(2, commit(A))).toEqual(['seal a'])
  })

  it('takes four prepare votes of five consenters, not 2f + 1', () => {
    const node = new Node(5, 5)
    node.receive(1, { step: 'proposal', round: 0, value: A })
    expect([node.receive([1, 2], prepare(A)), node.receive(3, prepare(A))]).toEqual([[], ['commit r0 a']])
  })

  it('commits only a batch that it has', () => {
    const node = new Node(4)
    expect(node.receive([1, 2, 3], prepare(A))).toEqual([])
    expect(node.receive(1, { step: 'proposal', round: 0, value: A })).toEqual(['prepare r0 a', 'commit r0 a'])
  })

  it('does not add up commit votes of different rounds', () => {
    expect([...locked().receive(1, commit(A)), ...locked().receive(2, commit(A, 1))]).toEqual([])
  })
})

describe('leader change', () => {
  it('complains after a timeout and keeps voting, and doubles the timeout only if it has expired', () => {
    const node = new Node(4)
    expect(node.wait()).toEqual(['complaint r1', 1])
    expect(node.receive(1, { step: 'proposal', round: 0, value: A })).toEqual(['prepare r0 a'])
    node.receive([2, 3], complaint(1))
    node.receive([2, 3], complaint(2))
    expect(node.wait()).toEqual(['complaint r3', 2])
  })

  it('ignores f complaints, joins f + 1, and reports its lock to the next leader', () => {
    const node = locked()
    expect(node.receive(2, complaint(1))).toEqual([])
    expect(node.receive(3, complaint(1))).toEqual(['complaint r1', 'round-change r1 a of r0 to 2'])
  })

  it('lets the new leader propose its own batch once a quorum reports no lock', () => {
    const node = new Node(2)
    node.receive([3, 4], complaint(1))
    expect([node.receive(3, report(1)), node.receive(4, report(1))]).toEqual([[], ['proposal r1 f', 'prepare r1 f']])
  })

  it('does not keep the new leader waiting for the batch of a claimed lock, once a quorum reports none', () => {
    const node = Object.assign(new Node(2), { getsBatches: false })
    node.receive([3, 4], complaint(1))
    node.receive(1, { ...report(1, A, 0), proof: signed([1, 4], prepare(A)) })
    expect([node.receive(3, report(1)), node.receive(4, report(1))]).toEqual([[], ['proposal r1 f', 'prepare r1 f']])
  })

  it('makes the new leader propose the highest lock, and pass over one without proof', () => {
    const node = new Node(3)
    node.receive([1, 2], complaint(2))
    node.receive(4, report(2, C, 1))
    expect(node.receive(1, { ...report(2, A, 0), proof: signed([1, 2, 4], prepare(A)) })).toEqual([])
    expect(node.receive(2, { ...report(2, B, 1), proof: signed([1, 2, 4], prepare(B, 1)) })).toEqual([
      'proposal r2 b of r1',
      'prepare r2 b',
    ])
  })
})

describe('a proposal in round 2', () => {
  const free = (...signers: number[]): Vote[] => signed(signers, report(2))
  const [lockA, lockB] = [signed([1], report(2, A, 0)), signed([2], report(2, B, 1))]
  const [forA, forB] = [signed([1, 2], prepare(A)), signed([1, 2], prepare(B, 1))]
  const prepares = (value: Value, lockRound: number | undefined, ...proof: Vote[][]): boolean =>
    new Node(4)
      .receive(3, { step: 'proposal', round: 2, value, lockRound, proof: proof.flat() })
      .includes(`prepare r2 ${value[0]}`)

  it.each<[string, Parameters<typeof prepares>]>([
    ['a new value without locks', [C, undefined, free(1, 2, 3)]],
    ['the highest lock', [B, 1, lockA, lockB, free(3), forB]],
  ])('is prepared for %s', (_, proposal) => expect(prepares(...proposal)).toBe(true))

  it.each<[string, Parameters<typeof prepares>]>([
    ['too few reports', [C, undefined, free(1, 3)]],
    ['reports of another round', [C, undefined, free(3), signed([1, 2], report(1))]],
    ['a new value despite a lock', [C, undefined, lockA, free(2, 3)]],
    ['a lower lock', [A, 0, lockA, lockB, free(3), forA]],
    ['another value of the round of a lock', [C, 1, lockB, free(1, 3), signed([1, 3], prepare(C, 1))]],
    ['a lock that only f have prepared', [C, 1, lockA, free(2, 3), signed([3], prepare(C, 1))]],
    ['prepare votes of another round', [A, 1, lockA, free(2, 3), forA]],
    ['a lock of its own round', [C, 2, lockA, free(2, 3), signed([1, 3], prepare(C, 2))]],
  ])('is refused for %s', (_, proposal) => expect(prepares(...proposal)).toBe(false))
})

it('a restart repeats the votes, and keeps the lock', () => {
  const node = locked()
  expect(node.restart()).toEqual(['prepare r0 a', 'commit r0 a'])
  expect(node.receive(1, { step: 'proposal', round: 0, value: named('b', 1) })).toEqual([])
  expect(node.receive([2, 3], complaint(1))).toContain('round-change r1 a of r0 to 2')
})
