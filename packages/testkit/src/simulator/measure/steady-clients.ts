import { HeddleError } from '@heddle/api/utilities'
import type { EnvelopeRecord } from '../envelope.ts'
import type { Rng } from '../rng.ts'
import type { SimNode } from '../sim-node.ts'
import type { SimWorld } from '../world.ts'
import { CPU_COSTS, type Machines } from './machines.ts'

/** How long a client waits before it sends a refused transaction again. */
const RETRY_MS = 100

interface Transaction {
  readonly record: EnvelopeRecord
  readonly sentAt: number
  /** The orderer beside the client, whose answer counts. */
  home: SimNode
  latency: number | null
}

/**
 * Clients that send at a given rate, each to the orderer beside it. On a BFT channel they also send to all others, as Heddle's and
 * Fabric's gateways do.
 */
export class SteadyClients {
  /** Those of the load. */
  readonly transactions: Transaction[] = []
  readonly waiting = new Set<Transaction>()
  private readonly world: SimWorld
  private readonly machines: Machines
  private readonly size: number
  private readonly rng: Rng
  private homes: readonly SimNode[]

  constructor(world: SimWorld, machines: Machines, size: number) {
    this.world = world
    this.machines = machines
    this.size = size
    this.rng = world.rng.fork('steady clients')
    this.homes = world.nodes
  }

  /** Sends `load` transactions per second, as a Poisson process. Every plugin gets the same arrivals. */
  run(load: number, duration: number): void {
    const { scheduler, rng } = this.world
    const [arrivals, end] = [rng.fork('arrivals'), scheduler.now + duration]
    const next = (): void => {
      this.transactions.push(this.send(arrivals.pick(this.homes)))
      const gap = arrivals.exponential(1000 / load)
      if (scheduler.now + gap < end) scheduler.after(gap, undefined, next)
    }
    scheduler.after(0, undefined, next)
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
      transaction.home = this.rng.pick(others)
      this.attempt(transaction)
    }
  }

  private attempt(transaction: Transaction): void {
    const { nodes, network, scheduler, plan } = this.world
    const { home } = transaction
    this.submit(transaction, home)
    if (plan.byzantine === undefined) return
    for (const node of nodes)
      if (node !== home && !network.isCut(home.name, node.name))
        scheduler.after(network.delay(home.name, node.name), undefined, () => this.submit(transaction, node))
  }

  private submit(transaction: Transaction, node: SimNode): void {
    const { world, machines } = this
    const { record } = transaction
    const counts = (): boolean => node === transaction.home && this.waiting.has(transaction)
    const retry = (): void => void world.scheduler.after(RETRY_MS, undefined, () => counts() && this.submit(transaction, node))
    if (node.state !== 'up') {
      retry()
      return
    }
    machines.at(
      node,
      machines.compute(node, CPU_COSTS.submission),
      () =>
        void node.host!.broadcast(record.bytes).then(
          ({ blockNumber }) => {
            world.checker.acknowledged(node.name, record, blockNumber)
            if (!counts()) return
            transaction.latency = world.scheduler.now - transaction.sentAt
            this.waiting.delete(transaction)
          },
          (error: unknown) => {
            if (error instanceof HeddleError && error.duty !== 'fix-input') retry()
            else world.violate('duties', `${node.name} refused ${record.name}, which is good: ${String(error)}`)
          },
        ),
    )
  }
}
