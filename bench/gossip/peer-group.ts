import { Child } from '../../packages/testkit/src/child.ts'
import { type Participant, type Start, sharedNow, startParticipant } from './participant.ts'

interface Member {
  readonly address: string
  mesh(): Promise<number>
  publish(bytes: number): Promise<{ number: number; at: number }>
  counts(): Promise<{ received: number; duplicates: number }>
  stop(): Promise<void>
}

/** The latencies of blocks that were sent one at a time. */
export interface Spread {
  /** For each block, the time from its creation until the last peer had it, in milliseconds. */
  readonly times: readonly number[]
  /** The same, measured from when the publisher had verified it. Baseline messages are not verified. */
  readonly checked: readonly number[]
}

/** The numbers of useful and duplicate messages so far. */
export interface Counts {
  readonly received: number
  readonly duplicates: number
}

/** The time after which no copy of a block is still in flight. Peers may forward it for a while after the last one has it. */
const DRAIN_MS = 600

interface Arrivals {
  count: number
  last: number
  /** The time at which the publisher had verified the block. */
  checked: number | undefined
  all: () => void
}

/** A set of peers of one kind, in child processes or in this one. It measures how long blocks take to reach all of them. */
export class PeerGroup {
  private readonly members: Member[] = []
  private readonly kind: Start['kind']
  private readonly arrivals = new Map<number, Arrivals>()

  private constructor(kind: Start['kind']) {
    this.kind = kind
  }

  static async start(kind: Start['kind'], peers: number, where: 'processes' | 'in-process'): Promise<PeerGroup> {
    const group = new PeerGroup(kind)
    const addresses: string[] = []
    for (let index = 0; index < peers; index++) {
      // Each peer dials some earlier ones. The topology is the same for both kinds.
      const dial = addresses.filter((_, j) => peers <= 12 || (index * 7 + j * 13) % index < 8)
      const start: Start = { kind, index, transport: where === 'processes' ? 'tcp' : 'memory', dial }
      const arrived = (number: number, at: number): void => group.arrived(index, number, at)
      const member = where === 'processes' ? await inChildProcess(start, arrived) : local(await startParticipant(start, arrived))
      group.members.push(member)
      addresses.push(member.address)
    }
    const wanted = Math.min(peers - 1, 4)
    const end = performance.now() + 60_000
    for (;;) {
      const meshes = await Promise.all(group.members.map((member) => member.mesh()))
      if (meshes.every((mesh) => mesh >= wanted)) break
      if (performance.now() > end) throw new Error(`no mesh within a minute: ${meshes.join(', ')}`)
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
    return group
  }

  /** Sends blocks one at a time, each after all peers have the previous one. */
  async spread(bytes: number, blocks: number): Promise<Spread> {
    const times: number[] = []
    const checked: number[] = []
    // Let the other kind's duplicates drain first.
    await quiet()
    for (let i = 0; i < blocks; i++) {
      const { number, at } = await this.members[0]!.publish(bytes)
      const arrivals = await this.all(number)
      times.push(arrivals.last - at)
      checked.push(arrivals.last - (arrivals.checked ?? at))
    }
    return { times, checked }
  }

  /** Returns the time that a burst of blocks takes to reach all peers, in milliseconds. */
  async burst(bytes: number, blocks: number): Promise<number> {
    await quiet()
    const started = sharedNow()
    const waits: Promise<number>[] = []
    for (let i = 0; i < blocks; i++) {
      const { number } = await this.members[0]!.publish(bytes)
      waits.push(this.all(number).then(({ last }) => last))
      // A leader has about this many in flight. More would only measure buffering.
      if (waits.length >= 32) await waits[waits.length - 32]
    }
    return Math.max(...(await Promise.all(waits))) - started
  }

  /** Returns the mean mesh size. */
  async mesh(): Promise<number> {
    const meshes = await Promise.all(this.members.map((member) => member.mesh()))
    return meshes.reduce((sum, mesh) => sum + mesh, 0) / meshes.length
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()))
  }

  private all(number: number): Promise<Arrivals> {
    return new Promise((resolve, reject) => {
      const entry = this.entry(number)
      const late = (): void =>
        reject(new Error(`block ${number} reached ${entry.count} of ${this.members.length - 1} ${this.kind} peers in a minute`))
      const timer = setTimeout(late, 60_000)
      entry.all = () => {
        clearTimeout(timer)
        this.arrivals.delete(number)
        resolve(entry)
      }
      if (this.isComplete(entry)) entry.all()
    })
  }

  private arrived(index: number, number: number, at: number): void {
    const entry = this.entry(number)
    if (index === 0) entry.checked = at
    else {
      entry.count++
      entry.last = Math.max(entry.last, at)
    }
    if (this.isComplete(entry)) entry.all()
  }

  private isComplete({ count, checked }: Arrivals): boolean {
    return count === this.members.length - 1 && (this.kind === 'bare' || checked !== undefined)
  }

  private entry(number: number): Arrivals {
    const known = this.arrivals.get(number)
    if (known !== undefined) return known
    const entry = { count: 0, last: 0, checked: undefined, all: () => {} }
    this.arrivals.set(number, entry)
    return entry
  }

  async counts(): Promise<Counts> {
    await quiet()
    const all = await Promise.all(this.members.slice(1).map((member) => member.counts()))
    return {
      received: all.reduce((sum, { received }) => sum + received, 0),
      duplicates: all.reduce((sum, { duplicates }) => sum + duplicates, 0),
    }
  }
}

function quiet(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, DRAIN_MS))
}

function local(peer: Participant): Member {
  return {
    address: peer.address,
    mesh: async () => peer.mesh(),
    publish: (bytes) => peer.publish(bytes),
    counts: async () => peer.counts(),
    stop: () => peer.stop(),
  }
}

async function inChildProcess(start: Start, arrived: (number: number, at: number) => void): Promise<Member> {
  const child = Child.node(`peer ${start.index}`, new URL('peer-process.ts', import.meta.url), [], {
    execArgv: process.execArgv,
    ipc: 'json',
    stderr: 'inherit',
  })
  let ids = 0
  child.onMessage((message: { arrived?: number; at?: number }) => {
    if (message.arrived !== undefined) arrived(message.arrived, message.at!)
  })
  const request = async <T>(command: object): Promise<T> => {
    const id = ++ids
    const reply = await child.request<{ id?: number; answer: T; error?: string }>({ ...command, id }, (each) => each.id === id)
    if (reply.error !== undefined) throw new Error(reply.error)
    return reply.answer
  }
  const { address } = await request<{ address: string }>({ do: 'start', start })
  return {
    address,
    mesh: async () => (await request<{ mesh: number }>({ do: 'mesh' })).mesh,
    publish: (bytes) => request({ do: 'publish', bytes }),
    counts: () => request({ do: 'counts' }),
    async stop() {
      await request({ do: 'stop' }).catch(() => {})
      await child.kill()
    },
  }
}
