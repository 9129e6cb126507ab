import type { Block } from '@heddle/api/ledger'
import type { Config } from '@heddle/api/model'
import { addConsenter, readConsenterMapping, removeConsenter, setConsenterIdentity } from '@heddle/sdk/testing'
import type { World } from '../hooks.ts'
import { faultCounter } from '../names.ts'
import type { SimNode } from '../sim-node.ts'
import { toleratedFaults } from './plan.ts'

/** Fewer consenters tolerate no faulty one. */
const MIN_CONSENTERS = 4

/** Returns a node's consenter id. In a simulation, the host of a consenter is the name of its node. */
function idOf(config: Config, { name }: SimNode): number | undefined {
  return readConsenterMapping(config).find(({ host }) => host === name)?.id
}

/** Returns whether a node is a consenter at the end of the agreed chain. */
export function isConsenter({ checker }: World, { name }: SimNode): boolean {
  return checker.config.ordering.consenters.some(({ host }) => host === name)
}

function isCorrupt({ plan }: World, { index }: SimNode): boolean {
  return plan.byzantine!.faulty.includes(index) || plan.byzantine!.forgetful.includes(index)
}

/** Returns whether these consenters tolerate the faulty nodes among them. */
function areSafe(world: World, consenters: readonly SimNode[]): boolean {
  const corrupt = consenters.filter((node) => isCorrupt(world, node))
  return (
    consenters.length >= MIN_CONSENTERS &&
    corrupt.length <= toleratedFaults(consenters.length, world.plan.byzantine!.consentersPerFault)
  )
}

/** Removes a consenter, unless the others would then have more faulty nodes among them than they tolerate. */
export function remove(world: World, node: SimNode): void {
  world.administrator.change((config) => {
    const id = idOf(config, node)
    const rest = world.nodes.filter((each) => each !== node && idOf(config, each) !== undefined)
    return id !== undefined && areSafe(world, rest) && !world.healed ? removeConsenter(config, id) : undefined
  })
}

/** Removes consenters, adds them back and replaces their keys, as an operator would. */
export class Reconfiguration {
  private readonly world: World
  private sequence = 0

  constructor(world: World) {
    this.world = world
  }

  /** Whether every node is a consenter again. */
  get settled(): boolean {
    return this.absent() === undefined
  }

  /** Submits one change. `number` selects it. */
  change(number: number): void {
    const world = this.world
    const rng = world.rng.fork(`reconfiguration ${number}`)
    const absent = this.absent()
    const leader = world.node(world.hooks.leader?.() ?? '')
    const node = (rng.chance(0.5) ? leader : undefined) ?? rng.pick(world.nodes)
    if (absent !== undefined && rng.chance(0.7)) this.add(absent)
    else if (node.faulty || (world.nodes.length > MIN_CONSENTERS && rng.chance(0.6))) remove(world, node)
    else {
      const identity = node.nextIdentity
      world.administrator.change((config) => {
        const id = idOf(config, node)
        const isCurrent = Buffer.compare(identity, node.nextIdentity) === 0
        return id !== undefined && isCurrent ? setConsenterIdentity(config, id, identity) : undefined
      })
    }
  }

  /** Adds removed consenters back, including any whose removal is still in flight. */
  heal(): void {
    const { administrator, scheduler } = this.world
    const absent = this.absent()
    if (absent !== undefined && administrator.open === 0) this.add(absent)
    scheduler.after(this.world.plan.byzantine!.timeoutMs / 2, undefined, () => this.heal())
  }

  /** Counts the changes in a new config block, and restarts a node with the key that the config now names. */
  stored({ number }: Block): void {
    const world = this.world
    const [before, after] = [world.checker.configBefore(number), world.checker.configBefore(number + 1)]
    if (before === undefined || after === undefined || after.sequence <= this.sequence) return
    this.sequence = after.sequence
    const growth = after.ordering.consenters.length - before.ordering.consenters.length
    if (growth !== 0) world.count(growth > 0 ? 'consenters added' : 'consenters removed')
    if (growth !== 0) world.count(faultCounter('reconfigure'))
    for (const { host, identity } of after.ordering.consenters) {
      const node = world.node(host)!
      if (Buffer.compare(identity, node.nextIdentity) !== 0) continue
      world.count('certificates rotated')
      world.count(faultCounter('reconfigure'))
      world.scheduler.after(0, undefined, () => {
        world.trace.record(node.name, 'gets its new certificate')
        const isRunning = node.incarnation !== undefined
        node.end(false)
        node.renew()
        if (isRunning) node.start()
      })
    }
  }

  /** The honest nodes return first, because a smaller committee may not tolerate another faulty one. */
  private absent(): SimNode | undefined {
    const absent = this.world.nodes.filter((node) => !isConsenter(this.world, node))
    return absent.find((node) => !isCorrupt(this.world, node)) ?? absent[0]
  }

  private add(node: SimNode): void {
    const { world } = this
    world.administrator.change((config) => {
      const all = world.nodes.filter((each) => each === node || idOf(config, each) !== undefined)
      return idOf(config, node) === undefined && areSafe(world, all)
        ? addConsenter(config, { name: node.name, mspId: 'OrdererMSP', identity: node.identity })
        : undefined
    })
  }
}
