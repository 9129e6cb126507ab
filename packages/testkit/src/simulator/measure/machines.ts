import type { IdentityProvider, Signer } from '@heddle/api/identity'
import type { Transport } from '@heddle/api/transport'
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

/** The framing of a message in TLS and TCP. */
const HEADER_BYTES = 80

/** A core or a link, which serves one job at a time, in the order of arrival. */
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
  readonly uplink: Resource
  /** A factor on its CPU time. */
  slowness: number
  /** Changes what the node sends to another. The message is the network's own copy. */
  tamper?: (to: string, message: Uint8Array) => void
}

/** Makes orderers wait for their cores and their uplinks, and counts their work. The counters have the names in `Work`. */
export class Machines implements Interposer {
  private readonly machines = new Map<SimNode, Machine>()
  private readonly world: SimContext
  private readonly experiment: Experiment

  constructor(world: SimContext, experiment: Experiment) {
    this.world = world
    this.experiment = experiment
  }

  of(node: SimNode): Machine {
    if (!this.machines.has(node))
      this.machines.set(node, { main: new Resource(), verifier: new Resource(), uplink: new Resource(), slowness: 1 })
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
    const sent = async (message: Uint8Array) => this.wait(node, this.send(node, message), message)
    const received = async (message: Uint8Array) => this.wait(node, this.compute(node, costOf(message)), message)
    // The caller counts both directions, because the other end may be a model of a broker.
    const answered = (message: Uint8Array) => received(this.count(message))
    return override(inner, {
      send: (route, message) => {
        // The sender may reuse its buffer.
        const copy = Buffer.from(this.count(message))
        this.of(node).tamper?.(route.to, copy)
        this.at(node, this.send(node, copy, route.urgent), () => inner.send(route, copy))
      },
      onMessage: (service, channel, handler) =>
        inner.onMessage(service, channel, (from, message) =>
          this.at(node, this.compute(node, costOf(message)), () => handler(from, message)),
        ),
      request: async (route, message, signal) => answered(await inner.request(route, await sent(this.count(message)), signal)),
      onRequest: (service, channel, handler) =>
        inner.onRequest(service, channel, async (from, message, signal) =>
          sent(await handler(from, await received(message), signal)),
        ),
      stream: (route, message, signal) => map(inner.stream(route, this.count(message), signal), answered),
      onStream: (service, channel, handler) =>
        inner.onStream(service, channel, (from, message, signal) => map(handler(from, message, signal), sent)),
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

  /** Returns when the last bit of a message leaves its node. An urgent one overtakes those that wait for the uplink. */
  private send(node: SimNode, message: Uint8Array, isUrgent = false): number {
    const ready = this.compute(node, costOf(message))
    const duration = ((message.length + HEADER_BYTES) * 8) / (this.experiment.bandwidth * 1000)
    const end = this.of(node).uplink.reserve(ready, duration)
    return isUrgent ? ready + duration : end
  }

  private count(message: Uint8Array): Uint8Array {
    this.world.count('messages')
    this.world.count('bytes', message.length)
    return message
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
