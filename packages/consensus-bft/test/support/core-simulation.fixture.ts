import { type Random, seededRandom } from '@heddle/api/utilities'
import { type Outgoing as AnyOutgoing, Committee, UNSIGNED } from '@heddle/consensus-kit/quorum'
import type { Certificate, Report, Value, VoteRecord } from '../../src/types.ts'
import { type ChainEnd, type Core, createCore, type Message } from './qbft.fixture.ts'

type Outgoing = AnyOutgoing<Message>

const TIMEOUT_TICKS = 3
const BATCH = [new Uint8Array(1)]
const keyOf = ({ digest, proposer }: Value): string => `${digest}/${proposer}`

interface Node {
  readonly id: number
  core: Core
  tip: ChainEnd
  readonly synced: VoteRecord[]
  /** Records and the votes that wait for them. A crash loses both. */
  unsynced: { records: VoteRecord[]; votes: Outgoing[] }[]
}

export interface Coverage {
  laterRounds: number
  reproposals: number
  crashes: number
  equivocations: number
}

/**
 * Runs cores against f liars on a network that loses, repeats, reorders and partitions messages. The liars have no
 * core: they see all traffic, and send any message that their own keys and the observed signatures allow. `run` throws
 * if two correct consenters seal different values, if one is accused, or if the chain stalls once the network is reliable.
 */
export class CoreSimulation {
  readonly coverage: Coverage = { laterRounds: 0, reproposals: 0, crashes: 0, equivocations: 0 }
  private readonly random: Random
  private readonly committee: Committee
  private readonly liars: readonly number[]
  private readonly nodes: Node[]
  private inFlight: { from: number; to: Node; message: Message }[] = []
  /** The messages of correct consenters, by height. */
  private readonly observed = new Map<number, { from: number; message: Message }[]>()
  /** The only value that may be sealed at each height, and the correct consenters that sealed it. */
  private readonly seals = new Map<number, { value: Value; signers: Set<number> }>()
  private isolated: Node | undefined
  private proposals = 0

  constructor(seed: number, size: number) {
    this.random = seededRandom(String(seed))
    const ids = Array.from({ length: size }, (_, i) => 2 * i + 1)
    this.committee = new Committee(ids)
    const first = this.below(size)
    this.liars = Array.from({ length: this.committee.faults }, (_, i) => this.committee.after(ids[first], i))
    const tip = { number: 0, proposer: undefined }
    this.nodes = ids
      .filter((id) => !this.liars.includes(id))
      .map((id) => ({ id, tip, core: this.core(id, tip, []), synced: [], unsynced: [] }))
  }

  run(steps: number): void {
    const loss = this.pick([0, 0.05, 0.2])
    for (let i = 0; i < steps; i++) {
      const [roll, node] = [this.random.float(), this.pick(this.nodes)]
      if (roll < 0.6) for (let j = 0; j < 3; j++) this.deliver(loss)
      else if (roll < 0.75) this.sync(node)
      else if (roll < 0.83) this.tick(node)
      else if (roll < 0.88) this.lie(node)
      else if (roll < 0.98) this.lead(node)
      else if (roll < 0.988) this.crash(node)
      else if (roll < 0.992) this.fetch(node)
      else this.isolated = this.random.float() < 0.5 ? node : undefined
    }
    this.isolated = undefined
    const goal = Math.max(...this.nodes.map(({ tip }) => tip.number)) + 2
    for (let tick = 0; this.nodes.some(({ tip }) => tip.number < goal); tick++) {
      if (tick > 2000) throw new Error(`the chain stalled before block ${goal}`)
      for (const node of this.nodes) {
        for (const other of this.nodes) node.core.heard(other.id)
        this.fetch(node)
        this.tick(node)
      }
      for (let hop = 0; hop < 4; hop++) {
        for (const node of this.nodes) while (node.unsynced.length > 0) this.sync(node)
        for (const { from, to, message } of this.inFlight.splice(0)) this.step(to, from, message)
      }
    }
  }

  private core(self: number, tip: ChainEnd, records: readonly VoteRecord[]): Core {
    return createCore({ self, consenters: this.committee.ids, timeoutTicks: TIMEOUT_TICKS, tip, records })
  }

  private deliver(loss: number): void {
    if (this.inFlight.length === 0) return
    // Recent messages come first, because a queue of retransmissions would leave no time for votes.
    const at = this.inFlight.length - 1 - this.below(Math.min(this.inFlight.length, 12))
    const { from, to, message } = this.inFlight[at]!
    if (this.random.float() > 0.05) this.inFlight.splice(at, 1)
    if (this.isWithheld(message)) return
    const isCut = to === this.isolated || from === this.isolated?.id
    if (!isCut && this.random.float() >= loss) this.step(to, from, message)
  }

  /** Losing the commit votes of two rounds in three makes later rounds inherit locks. */
  private isWithheld(message: Message): boolean {
    return message.type === 'commit' && (message.height + message.round) % 3 !== 0
  }

  private step(node: Node, from: number, message: Message): void {
    node.core.step(from, message)
    this.drain(node)
  }

  private tick(node: Node): void {
    for (const id of this.committee.ids) if (this.random.float() < 0.8) node.core.heard(id)
    node.core.tick(true)
    if (node.core.canPropose) node.core.propose(`block ${this.proposals++}`, false, BATCH)
    this.drain(node)
  }

  private drain(node: Node): void {
    const { records, votes, messages, validations, equivocations } = node.core.takeOutput()
    for (const { consenter } of equivocations) {
      if (!this.liars.includes(consenter)) throw new Error(`correct consenter ${consenter} was accused`)
      this.coverage.equivocations++
    }
    for (const record of records) {
      if (record.type === 'round') this.coverage.laterRounds++
      if (record.type === 'proposal' && record.certificate !== undefined) this.coverage.reproposals++
    }
    const waiting = votes.filter(({ message }) => message.type !== 'seal')
    if (records.length + waiting.length > 0) node.unsynced.push({ records, votes: waiting })
    for (const outgoing of messages) this.send(node, outgoing)
    for (const vote of votes) if (vote.message.type === 'seal') this.cast(node, vote)
    for (const proposal of validations) node.core.validated(proposal, true)
    const { sealed } = node.core
    if (sealed !== undefined) this.advance(node, sealed.value)
    else if (validations.length > 0) this.drain(node)
  }

  private sync(node: Node): void {
    const next = node.unsynced.shift()
    node.synced.push(...(next?.records ?? []))
    for (const vote of next?.votes ?? []) this.cast(node, vote)
  }

  private cast(node: Node, vote: Outgoing): void {
    const { message } = vote
    if (message.type === 'seal') {
      const seals = this.seals.get(message.height) ?? { value: message.value, signers: new Set() }
      if (keyOf(seals.value) !== keyOf(message.value)) throw new Error(`two values were sealed at height ${message.height}`)
      this.seals.set(message.height, { ...seals, signers: seals.signers.add(node.id) })
    }
    if (!this.observed.has(message.height)) this.observed.set(message.height, [])
    this.observed.get(message.height)!.push({ from: node.id, message })
    if (message.type === 'commit') this.checkCommits(message.height)
    this.send(node, vote)
    this.step(node, node.id, message)
  }

  /** Once the liars could complete a commit quorum, no other value may be committed in that round or a later one. */
  private checkCommits(height: number): void {
    const { quorum, faults } = this.committee
    const commits = this.observed
      .get(height)!
      .flatMap(({ from, message }) =>
        message.type === 'commit' ? [{ from, round: message.round, key: keyOf(message.value) }] : [],
      )
    for (const { round, key } of commits) {
      const voters = new Set(commits.filter((each) => each.round === round && each.key === key).map(({ from }) => from))
      if (voters.size + faults >= quorum && commits.some((each) => each.round >= round && each.key !== key))
        throw new Error(`a value was committed after another could be decided at height ${height}`)
    }
  }

  private send(node: Node, { message, to }: Outgoing): void {
    for (const other of this.nodes) {
      if (other !== node && (to ?? other.id) === other.id) this.inFlight.push({ from: node.id, to: other, message })
    }
    if (this.inFlight.length > 40 * this.nodes.length ** 2) this.inFlight.shift()
  }

  private advance(node: Node, value: Value): void {
    node.tip = { number: node.tip.number + 1, proposer: value.proposer }
    node.core.advance(node.tip)
    this.drain(node)
  }

  /** Fetches the next block if another correct consenter has it. */
  private fetch(node: Node): void {
    if (this.nodes.some(({ tip }) => tip.number > node.tip.number)) this.advance(node, this.seals.get(node.tip.number + 1)!.value)
  }

  private crash(node: Node): void {
    this.coverage.crashes++
    node.unsynced = []
    node.core = this.core(node.id, node.tip, node.synced)
    this.drain(node)
  }

  /** If a liar leads the victim's round, proposes a new value regardless of locks, to all or to each half, and votes for it. */
  private lead({ core: { height, round, leader } }: Node): void {
    if (!this.liars.includes(leader)) return
    const reports = round > 0 ? this.reports(this.observed.get(height) ?? [], round, undefined) : []
    const halves = this.pick([1, 2])
    for (const [i, node] of this.nodes.entries()) {
      const value = { digest: `lie ${round} ${i % halves}`, proposer: leader, isConfig: false }
      const vote = { height, round, value, signature: UNSIGNED }
      this.step(node, leader, { ...vote, type: 'proposal', batch: BATCH, reports, certificate: undefined })
      for (const liar of this.liars) this.step(node, liar, { ...vote, type: 'prepare' })
    }
  }

  /** Has all liars send the victim a message that suits its state, without regard to what they sent to others. */
  private lie(victim: Node): void {
    const height = this.pick([victim.tip.number + 1, victim.core.height])
    const observed = this.observed.get(height) ?? []
    const round = Math.max(0, victim.core.round + this.pick([0, 0, 0, 1, -1]))
    const values = observed.flatMap(({ message }) => ('value' in message ? [message.value] : []))
    const own = (proposer: number): Value => ({ digest: `lie ${this.below(2)}`, proposer, isConfig: false })
    const value = values.length > 0 && this.random.float() < 0.8 ? this.pick(values.slice(-4)) : own(this.liars[0]!)
    const certificate =
      this.random.float() < 0.5 && values.length > 0 ? this.certificate(observed, this.pick(values), round) : undefined
    const type = this.pick(['proposal', 'proposal', 'prepare', 'prepare', 'commit', 'seal', 'complaint', 'round-change'] as const)
    for (const liar of this.liars) {
      const message = {
        type,
        height,
        round: type === 'complaint' ? round + 1 : round,
        value: type === 'proposal' ? (certificate?.value ?? own(liar)) : value,
        batch: BATCH,
        certificate,
        prepared: certificate && { certificate, batch: BATCH },
        reports: type === 'proposal' && round > 0 ? this.reports(observed, round, certificate) : [],
        nonce: UNSIGNED,
        signature: UNSIGNED,
      }
      this.step(victim, liar, message)
    }
  }

  /** Returns the liars' best attempt at a certificate. It may have too few signers or repeat one. */
  private certificate(observed: readonly { from: number; message: Message }[], value: Value, before: number): Certificate {
    const round = this.below(before + 1)
    const voters = observed.filter(
      ({ message }) =>
        (message.type === 'prepare' || message.type === 'proposal') &&
        message.round === round &&
        keyOf(message.value) === keyOf(value),
    )
    const signers = [...new Set(voters.map(({ from }) => from)), ...this.liars]
    if (this.random.float() < 0.2) while (signers.length < this.committee.quorum) signers.push(this.liars[0]!)
    return { round, value, prepares: signers.map((signer) => ({ signer, signature: UNSIGNED })) }
  }

  /** Returns the liars' reports and some of the real ones, preferring those without a lock. */
  private reports(
    observed: readonly { from: number; message: Message }[],
    round: number,
    lock: Certificate | undefined,
  ): Report[] {
    const real = new Map<number, Report>()
    for (const { from, message } of observed) {
      if (message.type === 'round-change' && message.round === round)
        real.set(from, { signer: from, lock: message.prepared?.certificate, signature: UNSIGNED })
    }
    const sorted = [...real.values()].sort((a, b) => (a.lock?.round ?? -1) - (b.lock?.round ?? -1))
    const own = this.liars.map((signer) => ({ signer, lock, signature: UNSIGNED }))
    return [...own, ...sorted].slice(0, this.committee.quorum - this.pick([0, 0, 1]))
  }

  private below(bound: number): number {
    return Math.floor(this.random.float() * bound)
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!
  }
}
