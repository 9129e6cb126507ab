import { LEDGERS } from '../names.ts'
import type { SimNode } from '../sim-node.ts'
import type { SimWorld } from '../world.ts'
import { clip, type Describer } from './describer.ts'
import type { DiagramEvent, NodeSnapshot } from './diagram.ts'

/** The fields of a status that follow the load rather than the protocol. A change of only these is routine. */
const GAUGES = new Set(['blocks', 'unanswered', 'waiting', 'pending', 'proposed', 'forwarded', 'buffered', 'members'])
/** How many of the last records of a log count as a node's saved state. */
const SAVED_RECORDS = 6

/** Returns the last records, without those that a later one of the same kind has replaced. */
function latest(records: readonly string[]): string[] {
  const byKind = new Map(records.map((record, index) => [record.split(' ', 1)[0], index]))
  return records.filter((record, index) => byKind.get(record.split(' ', 1)[0]) === index).slice(-SAVED_RECORDS)
}

/** Watches one node, and reports the changes of its state and of its durable files. */
export class Lane {
  readonly node: SimNode
  private readonly world: SimWorld
  private readonly describer: Describer
  private condition = ''
  private fields = new Map<string, string>()
  private files = new Map<string, { readonly inode: object; readonly size: number; readonly records: string[] }>()
  private saved = ''
  private lives = 1

  constructor(world: SimWorld, node: SimNode, describer: Describer) {
    this.world = world
    this.node = node
    this.describer = describer
  }

  /** Returns the change of state since the last call, if any. Without `hasRun`, only a fault can have changed it. */
  state(hasRun: boolean): DiagramEvent | undefined {
    const { node, world } = this
    const time = world.scheduler.now
    const process = (node.incarnation?.pausedUntil ?? 0) > time ? 'paused' : node.state
    const faults = this.faults()
    const condition = `${process} ${faults}`
    const isNewCondition = condition !== this.condition
    if (!hasRun && !isNewCondition) return undefined
    this.condition = condition
    const fields = this.status()
    const keys = new Set([...fields.keys(), ...(fields.size > 0 ? this.fields.keys() : [])])
    const changed = [...keys].filter((key) => fields.get(key) !== this.fields.get(key))
    if (changed.length === 0 && !isNewCondition) return undefined
    this.fields = fields
    const show = (some: string[]): string => clip(some.map((key) => `${key}=${fields.get(key) ?? 'none'}`).join(' '))
    const news = changed.filter((key) => !GAUGES.has(key))
    // The kit reports term 0 until a protocol has told it its own.
    const period = ['term', 'view', 'round'].find((key) => fields.has(key) && `${key} ${fields.get(key)}` !== 'term 0')
    const snapshot: NodeSnapshot = {
      process,
      faults,
      ...(fields.has('role') && { role: fields.get('role')! }),
      ...(period !== undefined && { period: `${period} ${fields.get(period)}` }),
      notReadyReason: fields.get('notReady'),
      status: show([...fields.keys()].filter((key) => key !== 'notReady').sort((a, b) => +GAUGES.has(a) - +GAUGES.has(b))),
    }
    const text = changed.length > 0 ? show(news.length > 0 ? news : changed) : [process, ...faults].join(', ')
    return { time, actor: node.address, type: 'state', text, snapshot, isRoutine: news.length === 0 }
  }

  /** Returns what has become durable in the plugin's files since the last call, or what a restarted node finds there. */
  save(): DiagramEvent | undefined {
    const { node, files: before } = this
    const added: string[] = []
    this.files = new Map()
    for (const [path, inode] of node.disk.durableFiles) {
      // `writeAtomic` leaves a file with this suffix if it is interrupted.
      if (path.startsWith(LEDGERS) || path.endsWith('.new')) continue
      const known = before.get(path)
      const { size, records } = known?.inode === inode && known.size <= inode.durable ? known : { size: 0, records: [] }
      const fresh = size < inode.durable ? this.describer.saved(path, inode.bytes.subarray(size, inode.durable)) : []
      // A file that was truncated is read again, but has nothing new.
      if (known?.inode !== inode || size > 0 || known.size === 0) added.push(...fresh)
      this.files.set(path, { inode, size: inode.durable, records: latest([...records, ...fresh]) })
    }
    const hasRestarted = node.incarnations > this.lives
    if (added.length === 0 && !hasRestarted) return undefined
    this.lives = node.incarnations
    const all = [...this.files.values()].flatMap(({ records }) => records)
    const saved = clip(latest(all).join('; ')) || 'nothing'
    const isRoutine = !hasRestarted && saved === this.saved
    this.saved = saved
    const text = hasRestarted ? `restarts with ${saved}` : `has saved ${clip(added.join('; '))}`
    return { time: this.world.scheduler.now, actor: node.address, type: 'save', text, saved, isRoutine }
  }

  private faults(): string[] {
    const { address, disk } = this.node
    const { network, names } = this.world
    const unreachable = names.filter((name) => network.isCut(address, name))
    const unheard = names.filter((name) => network.isCut(name, address))
    return [
      unreachable.length > 0 && `cannot reach ${unreachable.join(' ')}`,
      unheard.length > 0 && `cannot hear ${unheard.join(' ')}`,
      disk.slowness > 1 && 'slow disk',
      disk.full && 'full disk',
    ].filter((fault) => fault !== false)
  }

  private status(): Map<string, string> {
    const { state, host } = this.node
    if (state !== 'up' || host === undefined) return new Map()
    let values: object
    try {
      const { consensus, tip, height, inFlight, notReadyReason, recovery } = host.status()
      values = { ...consensus, decided: tip, blocks: height, unanswered: inFlight.envelopes, notReady: notReadyReason, recovery }
    } catch (error) {
      values = { statusError: error instanceof Error ? error.message : error }
    }
    const format = (value: unknown): string =>
      typeof value === 'object' ? this.describer.data(() => [value]).replace(/^\[|\]$/g, '') : this.describer.data(() => value)
    return new Map(Object.entries(values).flatMap(([key, value]) => (value === undefined ? [] : [[key, format(value)]])))
  }
}
