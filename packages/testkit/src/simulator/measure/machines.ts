import type { IdentityProvider, Signer } from '@heddle/api/identity'
import type { Route, Transport } from '@heddle/api/transport'
import { override } from '../../overlay.ts'
import type { SimContext } from '../context.ts'
import type { Interposer, SimNode } from '../sim-node.ts'
import type { Experiment } from './experiment.ts'

/**
 * The CPU time that a measurement charges, in microseconds. The figures for signatures are those of ECDSA on P-256 in Node's OpenSSL, on a
 * cloud VM. The others are estimates for a busy node; `npm run bench -- model` shows their error. The time of a plugin's own code is not charged, because the
 * figures would then differ from run to run.
 */
export const CPU_COSTS = {
  /** To send a message, and again to receive it. */
  message: 40,
  kilobyte: 2,
  /** To receive a client's transaction and to answer it. */
  submission: 120,
  /** To assemble and write a block, and for each of its transactions. */
  block: 300,
  transaction: 30,
  signature: 50,
  /** Verifications run on a second core. */
  verification: 90,
} as const

/** A core, which serves one job at a time, in the order of arrival. */
class Resource {
  private busyUntil = 0

  /** Returns when a job ends that arrives at `from` and takes `duration`. */
  reserve(from: number, duration: number): number {
    this.busyUntil = Math.max(this.busyUntil, from) + duration
    return this.busyUntil
  }
}

interface Machine {
  readonly main: Resource
  readonly verifier: Resource
  /** A factor on its CPU time. */
  slowness: number
  /** Changes what the node sends to another. The message is the network's own copy. */
  tamper?: (to: string, message: Uint8Array) => void
}

/** Makes orderers wait for their cores, and counts their signatures and verifications. The counters have the names in `Work`. */
export class Machines implements Interposer {
  private readonly machines = new Map<SimNode, Machine>()
  private readonly world: SimContext
  private readonly experiment: Experiment

  constructor(world: SimContext, experiment: Experiment) {
    this.world = world
    this.experiment = experiment
  }

  of(node: SimNode): Machine {
    if (!this.machines.has(node)) this.machines.set(node, { main: new Resource(), verifier: new Resource(), slowness: 1 })
    return this.machines.get(node)!
  }

  /** Queues some microseconds of work on a core, and returns when it ends. */
  compute(node: SimNode, micros: number, core: 'main' | 'verifier' = 'main'): number {
    const machine = this.of(node)
    return machine[core].reserve(this.world.scheduler.now, (micros / 1000) * this.experiment.cpu * machine.slowness)
  }

  /** Runs a task at a time, unless the node has crashed by then. */
  at(node: SimNode, time: number, task: () => void): void {
    const { scheduler } = this.world
    if (node.incarnation !== undefined) scheduler.after(time - scheduler.now, node.incarnation, task)
  }

  transport(node: SimNode, inner: Transport): Transport {
    const handled = async (message: Uint8Array) => this.wait(node, this.compute(node, costOf(message)), message)
    // The bytes of each route's messages that wait for the core are part of its backlog.
    const waiting = new Map<string, number>()
    const addWaiting = ({ to, service }: Route, bytes: number): number => {
      const total = (waiting.get(`${to} ${service}`) ?? 0) + bytes
      waiting.set(`${to} ${service}`, total)
      return total
    }
    return override(inner, {
      send: (route, message) => {
        // The sender may reuse its buffer.
        const copy = Buffer.from(message)
        const bytes = route.urgent === true ? 0 : copy.length
        this.of(node).tamper?.(route.to, copy)
        addWaiting(route, bytes)
        this.at(node, this.compute(node, costOf(copy)), () => {
          addWaiting(route, -bytes)
          inner.send(route, copy)
        })
      },
      backlog: (route) => addWaiting(route, 0) + inner.backlog(route),
      onMessage: (service, channel, handler) =>
        inner.onMessage(service, channel, (from, message) =>
          this.at(node, this.compute(node, costOf(message)), () => handler(from, message)),
        ),
      request: async (route, message, signal) => handled(await inner.request(route, await handled(message), signal)),
      onRequest: (service, channel, handler) =>
        inner.onRequest(service, channel, async (from, message, signal) =>
          handled(await handler(from, await handled(message), signal)),
        ),
      stream: (...call) => map(inner.stream(...call), handled),
      onStream: (service, channel, handler) =>
        inner.onStream(service, channel, (from, message, signal) => map(handler(from, message, signal), handled)),
    })
  }

  signer(node: SimNode, inner: Signer): Signer {
    const sign = (message: Uint8Array) => {
      this.world.count('signatures')
      return this.wait(node, this.compute(node, CPU_COSTS.signature), inner.sign(message))
    }
    return { ...inner, sign }
  }

  provider(node: SimNode, inner: IdentityProvider): IdentityProvider {
    const verifyAll: IdentityProvider['verifyAll'] = (items) => {
      this.world.count('verifications', items.length)
      return this.wait(node, this.compute(node, items.length * CPU_COSTS.verification, 'verifier'), inner.verifyAll(items))
    }
    return { ...inner, verifyAll }
  }

  private wait<T>(node: SimNode, time: number, result: T | Promise<T>): Promise<T> {
    return new Promise((resolve) => this.at(node, time, () => resolve(result)))
  }
}

function costOf(message: Uint8Array): number {
  return CPU_COSTS.message + (CPU_COSTS.kilobyte * message.length) / 1000
}

async function* map<T>(items: AsyncIterable<T>, change: (item: T) => Promise<T>): AsyncIterable<T> {
  for await (const item of items) yield await change(item)
}
