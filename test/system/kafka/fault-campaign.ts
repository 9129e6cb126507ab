import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { KafkaOptions } from '@heddle/consensus-kafka'
import { Child } from '../../../packages/testkit/src/child.ts'
import type { ClusterAdmin } from './cluster-admin.ts'
import type { KafkaCluster } from './kafka-cluster.ts'
import { CHANNEL, type OrdererSetup, transaction } from './orderer.ts'
import type { AgreedBlock, Command, Report } from './orderer-child.ts'

const CHILD = new URL('./orderer-child.ts', import.meta.url)
const NAMES = ['orderer0', 'orderer1', 'orderer2']
const ENVELOPE_BYTES = 700
/** The number of transactions in flight per orderer. */
const CONCURRENCY = 12
/** The number of acknowledgments required between two faults. */
const ACKS_BETWEEN_FAULTS = 40

/** The results of a campaign. */
export interface CampaignReport {
  readonly acknowledged: number
  readonly blocks: number
  readonly brokerKills: Readonly<Record<string, number>>
  readonly ordererKills: number
  readonly configUpdates: number
  /** Repeated transactions in the chain, which a client resubmitted or a producer retried. */
  readonly duplicates: number
  readonly unknownOutcomes: number
}

export interface CampaignOptions {
  readonly cluster: KafkaCluster
  readonly admin: ClusterAdmin
  readonly kills: number
  readonly options: KafkaOptions
  readonly log: (line: string) => void
}

/** A transaction that is not acknowledged yet. */
interface Pending {
  readonly id: string
  readonly envelope: Uint8Array
}

/** An orderer in a child process, which can be killed and restarted from its disk. */
class OrdererProcess {
  readonly name: string
  private readonly setup: OrdererSetup
  private child: Child | undefined
  private serial = 0
  halted: string | undefined

  constructor(setup: OrdererSetup) {
    this.name = setup.name
    this.setup = setup
  }

  async start(): Promise<void> {
    const child = Child.node(this.name, CHILD, [JSON.stringify(this.setup)], { ipc: 'advanced', stderr: 'inherit' })
    child.onMessage((report: Report) => {
      if ('halted' in report) this.halted = report.halted
    })
    await child.waitForMessage((report: Report) => 'started' in report, Infinity)
    this.child = child
  }

  async kill(): Promise<void> {
    await this.child?.kill()
  }

  /** Resolves with undefined if the process is down or dies before it replies. */
  async request(command: (id: number) => Command): Promise<Report | undefined> {
    const id = ++this.serial
    const isReply = (report: Report): boolean =>
      id ===
      ('ordered' in report ? report.ordered : 'refused' in report ? report.refused : 'blocks' in report ? report.blocks : -1)
    return this.child?.request(command(id), isReply, Infinity).catch(() => undefined)
  }
}

/**
 * Runs three orderers under load on three brokers and kills orderers and brokers with -9, including the topic's leader
 * and the active controller. Each transaction is resubmitted until it is acknowledged.
 *
 * @throws AssertionError if an acknowledged transaction is lost or the orderers' chains differ
 */
export class Campaign {
  private readonly given: CampaignOptions
  private readonly folder = mkdtempSync(join(tmpdir(), 'heddle-orderers-'))
  private readonly orderers: OrdererProcess[]
  private readonly acknowledged = new Map<string, number>()
  private readonly progress = new Set<() => void>()
  private readonly tag: string
  private running = true
  private nextId = 0
  private unknownOutcomes = 0
  private configUpdates = 0
  private ordererKills = 0
  private readonly brokerKills: Record<string, number> = { leader: 0, controller: 0, other: 0 }
  private readonly seen: Record<string, number> = {}

  constructor(given: CampaignOptions) {
    this.given = given
    this.tag = `faults ${process.pid} ${Date.now()}`
    this.orderers = NAMES.map(
      (name) =>
        new OrdererProcess({
          name,
          members: NAMES,
          folder: join(this.folder, name),
          tag: this.tag,
          maxMessageCount: 50,
          options: { ...given.options, brokers: given.cluster.addresses, topics: { [CHANNEL]: this.topic } },
        }),
    )
  }

  get topic(): string {
    return `faults-${process.pid}`
  }

  async run(): Promise<CampaignReport> {
    const { kills, log } = this.given
    try {
      await Promise.all(this.orderers.map((orderer) => orderer.start()))
      const clients = this.orderers.flatMap((_, i) => Array.from({ length: CONCURRENCY }, () => this.runClient(i)))
      await this.waitForAcks(ACKS_BETWEEN_FAULTS)
      for (let round = 0; round < kills; round++) {
        await this.round(round)
        log(`${round + 1} of ${kills} rounds, ${this.acknowledged.size} acknowledged`)
      }
      this.running = false
      await Promise.all(clients)
      return await this.compare()
    } finally {
      this.running = false
      for (const orderer of this.orderers) await orderer.kill()
      rmSync(this.folder, { recursive: true, force: true })
    }
  }

  /** Kills a broker and then an orderer while the others continue, and restarts both. */
  private async round(round: number): Promise<void> {
    const { cluster, admin } = this.given
    const [role, broker] = await this.victim(round)
    await cluster.kill(broker)
    this.brokerKills[role] = (this.brokerKills[role] ?? 0) + 1
    await this.waitForAcks(ACKS_BETWEEN_FAULTS)
    const orderer = this.orderers[round % this.orderers.length]!
    await orderer.kill()
    this.ordererKills++
    await this.waitForAcks(ACKS_BETWEEN_FAULTS)
    if (round % 3 === 1) await this.configure(40 + round)
    await Promise.all([orderer.start(), cluster.restart(broker)])
    await this.waitForAcks(ACKS_BETWEEN_FAULTS)
    // Wait for all replicas, or the next kill would make the brokers reject every append.
    while ((await admin.inSync(this.topic).catch(() => 0)) < cluster.ids.length) await sleep(100)
    for (const { halted, name } of this.orderers) assert.equal(halted, undefined, `${name} halted`)
  }

  private async victim(round: number): Promise<[string, number]> {
    const { cluster, admin } = this.given
    const [leader, controller] = [await admin.leaderOf(this.topic), await admin.controller()]
    const role = (['leader', 'controller', 'other'] as const)[round % 3]!
    if (role === 'leader') return [leader === controller ? 'leader and controller' : 'leader', leader]
    if (role === 'controller') return [leader === controller ? 'leader and controller' : 'controller', controller]
    return ['other', cluster.ids.find((id) => id !== leader && id !== controller) ?? leader]
  }

  private async configure(maxMessageCount: number): Promise<void> {
    for (let i = 0; ; i++) {
      const orderer = this.orderers[i % this.orderers.length]!
      const report = await orderer.request((configure) => ({ configure, maxMessageCount }))
      if (report !== undefined && 'ordered' in report) break
      // An earlier attempt may have been ordered, in which case the same update is rejected as empty.
      if (report !== undefined && 'refused' in report && report.duty === 'fix-input') break
      if (report === undefined) await sleep(50)
    }
    this.configUpdates++
  }

  /** Submits transactions sequentially, each until it is acknowledged. */
  private async runClient(first: number): Promise<void> {
    while (this.running) {
      const id = `tx-${this.nextId++}`
      await this.deliver({ id, envelope: transaction(`${id} ${this.tag}`, ENVELOPE_BYTES) }, first)
    }
  }

  private async deliver({ id, envelope }: Pending, first: number): Promise<void> {
    for (let attempt = first; ; attempt++) {
      const orderer = this.orderers[attempt % this.orderers.length]!
      const report = await orderer.request((submit) => ({ submit, envelope }))
      if (report !== undefined && 'ordered' in report) {
        this.acknowledged.set(id, report.block)
        for (const each of [...this.progress]) each()
        return
      }
      if (report !== undefined && 'refused' in report) {
        this.seen[report.code] = (this.seen[report.code] ?? 0) + 1
        assert.ok(['retry', 'ask-status'].includes(report.duty), `${id} was rejected with ${report.code}: ${report.message}`)
        if (report.duty === 'ask-status') this.unknownOutcomes++
      } else {
        this.unknownOutcomes++
        // The process is down, and the next one may be too.
        await sleep(20)
      }
    }
  }

  private waitForAcks(count: number): Promise<void> {
    const goal = this.acknowledged.size + count
    return new Promise((resolve) => {
      const check = (): void => {
        if (this.acknowledged.size < goal) return
        this.progress.delete(check)
        resolve()
      }
      this.progress.add(check)
      check()
    })
  }

  private async compare(): Promise<CampaignReport> {
    const last = Math.max(...this.acknowledged.values())
    const chains = await Promise.all(
      this.orderers.map(async (orderer) => {
        const report = await orderer.request((chain) => ({ chain, to: last }))
        assert.ok(report !== undefined && 'blocks' in report, `${orderer.name} returned no chain`)
        return report.chain
      }),
    )
    const [chain = []] = chains
    assert.equal(chain.length, last + 1)
    chains.forEach((other, i) => {
      assert.deepEqual(other, chain, `${NAMES[i]} has different blocks from ${NAMES[0]}`)
    })
    chain.forEach(({ previous }, number) => {
      if (number > 0) assert.equal(previous, chain[number - 1]!.hash, `block ${number} does not link to the previous block`)
    })
    return { ...this.checkTransactions(chain), acknowledged: this.acknowledged.size, blocks: chain.length }
  }

  private checkTransactions(chain: readonly AgreedBlock[]) {
    const blocksById = new Map<string, number[]>()
    chain.forEach(({ transactions }, number) => {
      for (const each of transactions) {
        const id = each.split(' ')[0]!
        blocksById.set(id, [...(blocksById.get(id) ?? []), number])
      }
    })
    const lost = [...this.acknowledged].filter(([id, block]) => blocksById.get(id)?.includes(block) !== true)
    assert.deepEqual(lost, [], 'these transactions are not in the blocks that their acknowledgments name')
    // Duplicates of acknowledged transactions are allowed, since validation flags them; unknown transactions are not.
    const unexpected = [...blocksById.keys()].filter((id) => !this.acknowledged.has(id))
    assert.deepEqual(unexpected, [], 'these transactions were never acknowledged, although each was resubmitted until it was')
    const { unknownOutcomes, configUpdates, ordererKills, brokerKills } = this
    const duplicates = [...blocksById.values()].reduce((sum, { length }) => sum + length - 1, 0)
    return { duplicates, unknownOutcomes, configUpdates, ordererKills, brokerKills }
  }
}

function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}
