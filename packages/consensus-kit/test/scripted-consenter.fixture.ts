import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { Committee } from '../src/quorum/agreement/committee.ts'
import { OpenHeights } from '../src/quorum/agreement/open-heights.ts'
import type { Validation } from '../src/quorum/agreement/types.ts'
import { type Link, valueOfLink } from '../src/quorum/format/links.ts'
import { type HeightMessage, UNSIGNED, type VoteMessage } from '../src/quorum/format/messages.ts'
import type { VoteRecord } from '../src/quorum/format/records.ts'
import { fromValue, toValue } from '../src/quorum/format/values.ts'
import type { ChainHost, Value } from '../src/quorum/protocol/ports.ts'

const IDS = ['id']

export const blockOf = (number: number, isConfig = false, proposer = 1): Value =>
  toValue({ digest: number.toString(16).padStart(64, '0'), proposer, isConfig })

/** A link with its value. */
export type Named = Link & { readonly value: Value }

export function linkOn(parent: Named | undefined, round: number, changes: Partial<Link> = {}): Named {
  const number = changes.number ?? (parent?.number ?? 0) + 1
  const link = { parent: parent?.value, round, proposer: 1, block: blockOf(number), number, ...changes }
  return { ...link, value: valueOfLink(link) }
}

interface Options {
  readonly self?: number
  readonly isChained?: boolean
  readonly tip?: number
  readonly lastConfig?: number
  readonly records?: readonly VoteRecord[]
}

/** One of four consenters, with an immediate disk. The first consenter leads every round, and the test plays the protocol. */
export class ScriptedConsenter {
  readonly core: OpenHeights
  readonly records: VoteRecord[]
  /** All that it has sent. */
  readonly sent: HeightMessage[] = []
  readonly validations: Validation[] = []
  /** The steps and rounds of the votes that the protocol has received. */
  readonly received: string[] = []
  /** That of the newest span. */
  host!: ChainHost
  private readonly self: number
  private task: (() => unknown) | undefined
  private wakes = 0

  constructor({ self = 4, isChained = true, tip = 0, lastConfig = 0, records = [] }: Options = {}) {
    this.self = self
    this.records = [...records]
    const join = (host: ChainHost) => {
      this.host = host
      const receive = ({ step, round }: { step: string; round: number }): void => {
        if (step.startsWith('wake')) this.task?.()
        else this.received.push(`${step} r${round}`)
      }
      return { leaderOf: () => 1, start() {}, receive, leaderFailed: () => void this.received.push('leader failed') }
    }
    const setup = {
      steps: ['yes', ...Array.from({ length: 99 }, (_, i) => `wake${i}`)],
      isChained,
      consentersPerFault: 3,
      join,
      halt() {},
      environment: { logger: silentLogger, random: seededRandom('') },
    }
    const [committee, end] = [new Committee([1, 2, 3, 4]), { number: tip, lastConfig, proposer: undefined }]
    this.core = new OpenHeights({ self, committee, timeoutTicks: 4, tickMs: 100, tip: end, records, setup })
    this.drain()
  }

  /** The heights of its seals. */
  get sealed(): number[] {
    return [...new Set(this.sent.flatMap(({ type, height }) => (type === 'seal' ? height : [])))]
  }

  /** Runs a task as the protocol of the newest span. */
  act(task: (host: ChainHost) => unknown): void {
    const { host } = this
    this.task = () => task(host)
    this.vote([3], { step: `wake${this.wakes++}` })
    this.task = undefined
  }

  vote(senders: readonly number[], fields: Partial<VoteMessage>): (string | undefined)[] {
    const empty = { round: 0, value: undefined, lockRound: undefined, signature: UNSIGNED, proof: [], ids: [] }
    return senders.map((from) => this.receive(from, { type: 'vote', height: this.host.height, step: 'yes', ...empty, ...fields }))
  }

  propose({ value, ...link }: Named): string | undefined {
    return this.vote([1], { step: 'proposal', round: link.round, value, ids: IDS, links: [link] })[0]
  }

  /** Gives it the votes of the three others. */
  certify({ value, round }: Pick<Named, 'value' | 'round'>): void {
    this.vote(
      [1, 2, 3, 4].filter((id) => id !== this.self),
      { value, round },
    )
  }

  /** Gives it the proposals of some links, each with a certificate. */
  learn(...links: readonly Named[]): void {
    for (const link of links) {
      this.certify(link)
      this.propose(link)
    }
  }

  decide({ round }: Pick<Named, 'round'>, ancestor?: Named): void {
    this.act((host) => host.decide(host.certificate('yes', round)!, ancestor?.value))
  }

  /** Answers its request for the first link, with that link's ancestors. */
  answer(...chain: readonly Named[]): string | undefined {
    const links = chain.map(({ value: _, ...link }) => link)
    return this.receive(2, { type: 'batch', height: this.host.height, value: chain[0]!.value, ids: IDS, links })
  }

  /** Returns the values that it asks for in one period. */
  tick(hasWork = true): Value[] {
    const before = this.sent.length
    this.core.tick({ hasWork, isTransferring: false })
    this.drain()
    return [...new Set(this.sent.slice(before).flatMap((each) => (each.type === 'batch-request' ? each.value : [])))]
  }

  advance(number: number): void {
    this.core.advance({ number, lastConfig: 0, proposer: 1 })
    this.drain()
  }

  receive(from: number, message: HeightMessage): string | undefined {
    const dropped = this.core.step(from, message)
    this.drain()
    return dropped
  }

  drain(): void {
    const { records, votes, messages, validations } = this.core.takeOutput()
    this.records.push(...records)
    this.sent.push(...[...votes, ...messages].map(({ message }) => message))
    this.validations.push(...validations)
    for (const { message } of votes) this.core.step(this.self, message)
    for (const each of validations)
      this.core.validated(each, { envelopes: [], ids: IDS, isConfig: fromValue(each.value).isConfig })
    if (votes.length + validations.length > 0) this.drain()
  }
}
