import type { Block } from '@heddle/api/ledger'
import { HeddleError } from '@heddle/api/utilities'
import type { EnvelopeRecord } from '../envelope.ts'
import type { Rng } from '../rng.ts'
import type { SimNode } from '../sim-node.ts'
import type { SimWorld } from '../world.ts'
import type { Experiment } from './experiment.ts'
import { CPU_COSTS, type Machines } from './machines.ts'

/**
 * The refused transactions of an orderer are sent again in turn: one in each interval, and some more for each commit. That keeps an
 * overloaded orderer busy, while the number of attempts grows only linearly with the load.
 */
const RETRY_MS = 100
const RETRIES_PER_COMMIT = 2

interface Transaction {
  readonly record: EnvelopeRecord
  readonly sentAt: number
  /** The orderer beside the client, whose answer counts. */
  home: SimNode
  latency: number | null
}

/**
 * Clients that send at a given rate, each to the orderer beside it. On a BFT channel they also send to all others, unless the
 * experiment says otherwise.
 */
export class SteadyClients {
  /** Those of the load. */
  readonly transactions: Transaction[] = []
  readonly waiting = new Set<Transaction>()
  lastCommitAt = 0
  refusals = 0
  unknownOutcomes = 0
  /** The transactions that wait to be sent again, by their orderer. An orderer has an entry while its timer runs. */
  private readonly refused = new Map<SimNode, Map<EnvelopeRecord, Transaction>>()
  private readonly sendsToAll: boolean
  private readonly world: SimWorld
  private readonly machines: Machines
  private readonly size: number
  private readonly rng: Rng
  private homes: readonly SimNode[]

  constructor(world: SimWorld, machines: Machines, { size, routing = 'all' }: Experiment) {
    this.world = world
    this.machines = machines
    this.size = size
    this.sendsToAll = world.plan.byzantine !== undefined && routing === 'all'
    this.rng = world.rng.fork('steady clients')
    this.homes = world.nodes
  }

  /** Sends `load` transactions per second, as a Poisson process. Every plugin gets the same arrivals. */
  run({ load, duration, transactions }: Experiment): void {
    const { scheduler, rng } = this.world
    const arrivals = rng.fork('arrivals')
    const times: number[] = []
    const homes: number[] = []
    let end = 0
    while (transactions === undefined ? end < duration : times.length < transactions) {
      times.push(end)
      homes.push(arrivals.between(0, 1))
      end += arrivals.exponential(1000 / load)
    }
    const stretch = transactions === undefined ? 1 : duration / end
    for (const [i, time] of times.entries())
      scheduler.after(time * stretch, undefined, () => {
        this.transactions.push(this.send(this.homes[Math.floor(homes[i]! * this.homes.length)]!))
      })
  }

  /** Sends one more transaction of the load. */
  sendOne(): void {
    this.transactions.push(this.send(this.rng.pick(this.homes)))
  }

  send(home: SimNode): Transaction {
    const transaction = { record: this.world.clients.create(this.size), sentAt: this.world.scheduler.now, home, latency: null }
    this.waiting.add(transaction)
    this.attempt(transaction)
    return transaction
  }

  /** Moves the clients of some orderers to the others at once, so that a pause is the protocol's and not a client's timeout. */
  avoid(nodes: readonly SimNode[]): void {
    const others = this.homes.filter((node) => !nodes.includes(node))
    if (others.length === 0) return
    this.homes = others
    for (const transaction of this.waiting) {
      if (others.includes(transaction.home)) continue
      this.refused.get(transaction.home)?.delete(transaction.record)
      transaction.home = this.rng.pick(others)
      this.attempt(transaction)
    }
  }

  /** A transaction that its orderer has refused may be ordered anyway, through another orderer or an earlier attempt. */
  stored(node: SimNode, blocks: readonly Block[]): void {
    const refused = this.refused.get(node)
    if (refused === undefined) return
    for (const bytes of blocks.flatMap(({ data }) => data)) {
      const transaction = refused.get(this.world.clients.find(bytes)!)
      if (transaction !== undefined) this.committed(transaction)
    }
  }

  private committed(transaction: Transaction): void {
    const { scheduler } = this.world
    const { home, record, sentAt } = transaction
    this.lastCommitAt = scheduler.now
    transaction.latency = scheduler.now - sentAt
    this.waiting.delete(transaction)
    // The retries wait until the rest of the block has been seen.
    if (this.refused.get(home) !== undefined) scheduler.after(0, undefined, () => this.retry(home, RETRIES_PER_COMMIT))
    this.refused.get(home)?.delete(record)
  }

  private retryLater(transaction: Transaction): void {
    const { home, record } = transaction
    const tick = (): void => {
      if (this.refused.get(home)!.size === 0) return void this.refused.delete(home)
      this.world.scheduler.after(RETRY_MS, undefined, tick)
      this.retry(home, 1)
    }
    if (!this.refused.has(home)) {
      this.refused.set(home, new Map())
      this.world.scheduler.after(RETRY_MS, undefined, tick)
    }
    this.refused.get(home)!.set(record, transaction)
  }

  private retry(home: SimNode, count: number): void {
    const refused = this.refused.get(home)
    for (const transaction of [...(refused?.values().take(count) ?? [])]) {
      refused!.delete(transaction.record)
      this.attempt(transaction)
    }
  }

  private attempt(transaction: Transaction): void {
    const { nodes, network, scheduler } = this.world
    const { home } = transaction
    this.submit(transaction, home)
    if (!this.sendsToAll) return
    for (const node of nodes)
      if (node !== home && !network.isCut(home.name, node.name))
        scheduler.after(network.delay(home.name, node.name), undefined, () => this.submit(transaction, node))
  }

  private submit(transaction: Transaction, node: SimNode): void {
    const { world, machines } = this
    const { record } = transaction
    const counts = (): boolean => node === transaction.home && this.waiting.has(transaction)
    if (node.state !== 'up') {
      if (counts()) this.retryLater(transaction)
      return
    }
    machines.at(
      node,
      machines.compute(node, CPU_COSTS.submission),
      () =>
        void node.host!.broadcast(record.bytes).then(
          ({ blockNumber }) => {
            world.checker.acknowledged(node.name, record, blockNumber)
            if (counts()) this.committed(transaction)
          },
          (error: unknown) => {
            if (!(error instanceof HeddleError) || error.duty === 'fix-input')
              return world.violate('duties', `${node.name} refused ${record.name}, which is good: ${String(error)}`)
            if (!counts()) return
            this[error.duty === 'retry' ? 'refusals' : 'unknownOutcomes']++
            this.retryLater(transaction)
          },
        ),
    )
  }
}
