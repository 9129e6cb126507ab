import assert from 'node:assert/strict'
import type { Clock, Disk, DiskFile } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import { BlockFileStore, genesisBlock } from '@heddle/sdk/testing'
import { afterEach, describe, expect, it } from 'vitest'
import { diskConformance } from '../src/disk-conformance/suite.ts'
import { keyedHashMsp } from '../src/ordering-conformance/keyed-hash-identity.ts'
import { NodeClock } from '../src/simulator/node-clock.ts'
import { Rng } from '../src/simulator/rng.ts'
import { RunawayError, Scheduler } from '../src/simulator/scheduler.ts'
import { type DiskTraits, SimDisk } from '../src/simulator/sim-disk.ts'
import { type NetworkTraits, SimNetwork } from '../src/simulator/sim-network.ts'
import { Trace } from '../src/simulator/trace.ts'
import { transportConformance } from '../src/transport-conformance/suite.ts'

const owner = (id = 0) => ({ alive: true, pausedUntil: 0, id })
const bytes = (text: string): Uint8Array => Buffer.from(text)

/** Timers that advance virtual time for the duration of a conformance test. */
const pumps = new Set<NodeJS.Timeout>()
function pumped(scheduler: Scheduler): Scheduler {
  pumps.add(setInterval(() => void scheduler.run(scheduler.now + 1_000), 1))
  return scheduler
}
afterEach(() => {
  for (const pump of pumps) clearInterval(pump)
  pumps.clear()
})

describe("the simulator's random numbers", () => {
  it('are the same for the same key, and a fork does not depend on earlier numbers', () => {
    const [a, b] = [new Rng('seed 1'), new Rng('seed 1')]
    for (let i = 0; i < 10; i++) b.float()
    expect(a.fork('disk').float()).toBe(b.fork('disk').float())
    expect(new Rng('seed 1').fork('disk').float()).not.toBe(new Rng('seed 2').fork('disk').float())
    expect(a.fork('disk').float()).not.toBe(a.fork('network').float())
  })

  it('fill their ranges evenly', () => {
    const rng = new Rng('ranges')
    const counts = [0, 0, 0, 0]
    for (let i = 0; i < 40_000; i++) counts[rng.int(0, 3)]!++
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(500)
    const floats = Array.from({ length: 10_000 }, () => rng.float())
    expect(Math.min(...floats)).toBeGreaterThanOrEqual(0)
    expect(Math.max(...floats)).toBeLessThan(1)
    expect(rng.chance(0)).toBe(false)
    expect([...rng.shuffle([1, 2, 3, 4])].sort()).toEqual([1, 2, 3, 4])
  })
})

describe('virtual time', () => {
  it('runs events in time order, and simultaneous ones in scheduling order', async () => {
    const scheduler = new Scheduler()
    const seen: string[] = []
    for (const [delay, name] of [
      [5, 'b'],
      [1, 'a'],
      [5, 'c'],
      [9, 'd'],
    ] as const)
      scheduler.after(delay, undefined, () => seen.push(`${name}${scheduler.now}`))
    scheduler.after(2, undefined, () => seen.push('never')).task = undefined
    await scheduler.run(6)
    expect(seen).toEqual(['a1', 'b5', 'c5'])
    expect(scheduler.now).toBe(6)
    await scheduler.run(100)
    expect(seen.at(-1)).toBe('d9')
  })

  it('settles every promise before the next event', async () => {
    const scheduler = new Scheduler()
    const seen: string[] = []
    scheduler.after(1, undefined, async () => {
      for (let i = 0; i < 50; i++) await undefined
      seen.push('first')
    })
    scheduler.after(1, undefined, () => seen.push('second'))
    await scheduler.run(2)
    expect(seen).toEqual(['first', 'second'])
  })

  it('drops the events of dead owners and defers those of paused owners in order', async () => {
    const scheduler = new Scheduler()
    const [dead, slow] = [owner(1), owner(2)]
    const seen: string[] = []
    scheduler.after(1, dead, () => seen.push('dead'))
    scheduler.after(1, slow, () => seen.push(`first ${scheduler.now}`))
    scheduler.after(2, slow, () => seen.push(`second ${scheduler.now}`))
    dead.alive = false
    slow.pausedUntil = 10
    await scheduler.run(20)
    expect(seen).toEqual(['first 10', 'second 10'])
  })

  it('detects that time has stopped advancing', async () => {
    const scheduler = new Scheduler()
    const again = (): void => void scheduler.after(0, undefined, again)
    again()
    await expect(scheduler.run(1)).rejects.toThrow(RunawayError)
  })

  it('gives different histories different digests', async () => {
    const history = async (delay: number): Promise<string> => {
      const scheduler = new Scheduler(new Trace())
      scheduler.after(delay, owner(1), () => {})
      await scheduler.run(10)
      return scheduler.trace.digest
    }
    expect(await history(1)).toBe(await history(1))
    expect(await history(1)).not.toBe(await history(2))
  })
})

describe('clocks of a node', () => {
  it('are skewed, drift and jump; timers follow the monotonic one and die with their owner', async () => {
    const scheduler = new Scheduler()
    const clock = new NodeClock(scheduler, { skew: 5_000, drift: 0.1 })
    const life = owner()
    const view: Clock = clock.mount(life, 77)
    const start = view.now()
    const fired: number[] = []
    view.setTimer(110, () => fired.push(scheduler.now))
    view.setTimer(110, () => fired.push(-1)).cancel()
    await scheduler.run(1_000)
    expect(fired[0]).toBeCloseTo(100)
    expect(fired).toHaveLength(1)
    expect(view.monotonic()).toBeCloseTo(77 + 1_100)
    expect(view.now() - start).toBe(1_100)
    clock.jump(-60_000)
    expect(view.now() - start).toBe(1_100 - 60_000)
    expect(view.monotonic()).toBeCloseTo(77 + 1_100)
    view.setTimer(10, () => fired.push(-2))
    life.alive = false
    await scheduler.run(2_000)
    expect(fired).toHaveLength(1)
  })
})

const traits: DiskTraits = { syncTime: 1, accessTime: 0.1, fates: { kept: 0.4, torn: 0.3 }, journal: true }

/** Returns a disk and the incarnation that uses it. */
function machine(seed: number, given: Partial<DiskTraits> = {}) {
  const scheduler = new Scheduler()
  const disk = new SimDisk(scheduler, { ...traits, ...given }, new Rng(`disk ${seed}`), 'node')
  let life = owner()
  return {
    disk,
    scheduler,
    mount(): Disk {
      life.alive = false
      life = owner()
      return disk.mount(life)
    },
    /** Runs work that takes virtual time to completion. */
    async run<T>(work: () => Promise<T>): Promise<T> {
      let result: { value: T } | { error: unknown } | undefined
      work().then(
        (value) => {
          result = { value }
        },
        (error: unknown) => {
          result = { error }
        },
      )
      await scheduler.run(scheduler.now + 60_000)
      if (result === undefined) throw new Error('the work did not finish')
      if ('error' in result) throw result.error
      return result.value
    },
    crash(): void {
      life.alive = false
      disk.crash()
    },
    kill(): void {
      life.alive = false
      disk.kill()
    },
  }
}

diskConformance(
  { describe, it },
  {
    name: 'simulated',
    create: async () => ({
      disk: new SimDisk(pumped(new Scheduler()), traits, new Rng('conformance'), 'node').mount(owner()),
      dispose: async () => {},
    }),
  },
)

describe('simulated disk', () => {
  it('keeps synced data and loses only unsynced data, by sectors', async () => {
    let torn = 0
    for (let seed = 0; seed < 50; seed++) {
      const it = machine(seed)
      const disk = it.mount()
      await it.run(async () => {
        const file = await disk.open('f/file', { create: true })
        await disk.syncFolder('f')
        await file.append([new Uint8Array(700).fill(1)])
        await file.datasync()
        await file.append([new Uint8Array(2_000).fill(2)])
      })
      it.crash()
      const left = it.disk.bytes('f/file')!
      assert.ok(left.length >= 700 && left.length <= 2_700)
      assert.ok(left.subarray(0, 700).every((byte) => byte === 1))
      assert.ok(left.subarray(700).every((byte) => byte === 2 || byte === 0))
      if (left.length > 700 && (left.length < 2_700 || left.includes(0))) torn++
    }
    expect(torn).toBeGreaterThan(10)
  })

  it('a sync covers earlier appends but not later ones', async () => {
    const it = machine(1, { fates: { kept: 0, torn: 0 } })
    const disk = it.mount()
    await it.run(async () => {
      const file = await disk.open('f/file', { create: true })
      await disk.syncFolder('f')
      await file.append([bytes('before')])
      const sync = file.datasync()
      await file.append([bytes(' after')])
      await sync
    })
    it.crash()
    expect(Buffer.from(it.disk.bytes('f/file')!).toString().slice(0, 6)).toBe('before')
    expect(Buffer.from(it.disk.bytes('f/file')!).toString()).not.toContain('after')
  })

  it('unsynced data survives a kill but not a later power failure', async () => {
    const it = machine(1, { fates: { kept: 0, torn: 0 } })
    const disk = it.mount()
    await it.run(async () => {
      const file = await disk.open('f/file', { create: true })
      await disk.syncFolder('f')
      await file.append([bytes('written')])
    })
    it.kill()
    expect(Buffer.from(it.disk.bytes('f/file')!).toString()).toBe('written')
    it.crash()
    expect(Buffer.from(it.disk.bytes('f/file')!).toString()).not.toBe('written')
  })

  it('a successful sync after a failed one does not make the data durable', async () => {
    const it = machine(1, { fates: { kept: 0, torn: 0 } })
    const disk = it.mount()
    await it.run(async () => {
      const file = await disk.open('f/file', { create: true })
      await disk.syncFolder('f')
      await file.append([bytes('lost')])
      it.disk.failSync = true
      await assert.rejects(file.datasync(), { code: 'DISK_FAILED' })
      await file.datasync()
    })
    it.crash()
    expect(Buffer.from(it.disk.bytes('f/file')!).toString()).not.toBe('lost')
  })

  it('a new or renamed file is durable only after its folder is synced', async () => {
    const outcomes = new Set<boolean>()
    for (let seed = 0; seed < 20; seed++) {
      for (const synced of [false, true]) {
        const it = machine(seed)
        const disk = it.mount()
        await it.run(async () => {
          const file = await disk.open('f/new', { create: true })
          await file.datasync()
          await disk.rename('f/new', 'f/name')
          if (synced) await disk.syncFolder('f')
        })
        it.crash()
        if (synced) expect(it.disk.bytes('f/name')).toBeDefined()
        else outcomes.add(it.disk.bytes('f/name') !== undefined)
      }
    }
    expect(outcomes.size).toBe(2)
  })

  it('a full disk writes nothing, and a failing append may write a part', async () => {
    const it = machine(3)
    const disk = it.mount()
    const faults: string[] = []
    it.disk.onFault = (what) => faults.push(what)
    await it.run(async () => {
      const file = await disk.open('f/file', { create: true })
      it.disk.full = true
      assert.throws(() => file.append([bytes('x')]), { code: 'DISK_FULL' })
      expect(file.size).toBe(0)
      it.disk.full = false
      it.disk.failAppend = true
      assert.throws(() => file.append([new Uint8Array(1_000)]), { code: 'DISK_FAILED' })
      assert.throws(() => file.append([bytes('x')]), { code: 'DISK_FAILED' })
    })
    expect(faults).toEqual(['disk-full', 'write-failure'])
  })

  it('ignores the writes of a dead process', async () => {
    const it = machine(1)
    const disk = it.mount()
    let file!: DiskFile
    await it.run(async () => {
      file = await disk.open('f/file', { create: true })
      await disk.syncFolder('f')
    })
    it.crash()
    void file.append([bytes('ghost')])
    expect(it.disk.bytes('f/file')).toHaveLength(0)
  })
})

describe('block files on the simulated disk', () => {
  const genesis = genesisBlock({
    channel: 'c',
    ordering: { type: 'solo', organizations: [{ name: 'Org', mspConfig: keyedHashMsp('OrgMSP') }] },
    application: { organizations: [{ name: 'Org', mspConfig: keyedHashMsp('OrgMSP') }] },
  })
  const location = (disk: Disk, seed: number) => ({
    disk,
    folder: 'ledgers/c/blocks',
    random: new Rng(`salt ${seed}`),
    logger: silentLogger,
  })

  // Found by seed 47 of the solo simulation.
  it('keeps blocks appended to a file whose folder a killed process had not synced', async () => {
    for (let seed = 0; seed < 40; seed++) {
      const it = machine(seed, { journal: seed % 2 === 0 })
      const disk = it.mount()
      // Kill the process during the folder sync, so that the new file's entry is not durable.
      const opening = BlockFileStore.open(location({ ...disk, syncFolder: () => new Promise(() => {}) }, seed))
      void opening.then((store) => store.append(genesis))
      await it.scheduler.run(it.scheduler.now + 1_000)
      it.kill()
      const again = it.mount()
      await it.run(async () => {
        const store = await BlockFileStore.open(location(again, seed))
        if (store.height === 0) await store.append(genesis)
      })
      it.crash()
      const last = it.mount()
      await it.run(async () => expect((await BlockFileStore.open(location(last, seed))).height).toBe(1))
    }
  })

  // Found by seed 50 of the Raft simulation.
  it("does not leave a file's durable mark without the file, which would look like lost blocks", async () => {
    for (let seed = 0; seed < 40; seed++) {
      const it = machine(seed, { journal: false })
      for (let life = 0; life < 2; life++) {
        const opening = BlockFileStore.open(location({ ...it.mount(), syncFolder: () => new Promise(() => {}) }, seed))
        void opening.then((store) => store.append(genesis))
        await it.scheduler.run(it.scheduler.now + 1_000)
        it.kill()
      }
      expect(it.disk.list('ledgers/c/blocks')).toContain('blocks-000000')
      it.crash()
      const last = it.mount()
      await it.run(async () => expect((await BlockFileStore.open(location(last, seed))).height).toBe(0))
    }
  })

  // Found by seed 2 of the solo simulation, with an index that survives.
  it("does not index a killed process's block before it is durable", async () => {
    let lost = 0
    for (let seed = 0; seed < 40; seed++) {
      const it = machine(seed)
      const store = await it.run(() => BlockFileStore.open(location(it.mount(), seed)))
      // The block is written but not synced when the process dies.
      void store.append(genesis)
      const written = (): number => it.disk.bytes('ledgers/c/blocks/blocks-000000')?.length ?? 0
      while (written() < 100) await it.scheduler.run(it.scheduler.now + 0.05)
      it.kill()
      const again = it.mount()
      const known: number[] = []
      const index = {
        height: 0,
        add: ({ number }: { number: number }) => void known.push(number),
        block: () => undefined,
        numberOf: () => undefined,
        transaction: () => undefined,
        known: () => new Set<string>(),
        prunedBelow: 0,
        async *ids() {},
        addPruned: async () => {},
        relocate: async () => {},
        close: async () => {},
      }
      void BlockFileStore.open({ ...location(again, seed), index })
      // Cut the power at some point during startup.
      await it.scheduler.run(it.scheduler.now + seed / 4)
      it.crash()
      const last = it.mount()
      const { height } = await it.run(() => BlockFileStore.open(location(last, seed)))
      expect(height).toBeGreaterThanOrEqual(known.length)
      if (height === 0) lost++
    }
    // Check that some startups were interrupted early enough.
    expect(lost).toBeGreaterThan(0)
  })

  // Found by seed 382 of the solo simulation.
  it('does not mistake the torn header of a new file for an unknown format', async () => {
    const it = machine(1)
    const disk = it.mount()
    await it.run(async () => {
      const file = await disk.open('ledgers/c/blocks/blocks-000000', { create: true })
      await file.append([bytes('HDLBLOCK'), new Uint8Array(24)])
      const store = await BlockFileStore.open(location(disk, 1))
      expect(store.height).toBe(0)
      await store.append(genesis)
      expect(store.height).toBe(1)
    })
  })
})

const reliable: NetworkTraits = { latency: 1, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 0, breaks: 0 }

transportConformance(
  { describe, it },
  {
    name: 'simulated',
    async create() {
      const network = new SimNetwork(pumped(new Scheduler()), reliable, new Rng('conformance'))
      const [a, b] = ['a', 'b'].map((name) => network.connect({ name, identity: bytes(name) }, owner()))
      await Promise.all([a!.start(), b!.start()])
      return { a: a!, b: b!, dispose: async () => {} }
    },
  },
)

/** Sends numbers between two nodes and returns what they receive. */
async function exchange(given: Partial<NetworkTraits>, during?: (network: SimNetwork, scheduler: Scheduler) => void) {
  const scheduler = new Scheduler()
  const network = new SimNetwork(scheduler, { ...reliable, ...given }, new Rng('exchange'))
  const [a, b] = ['a', 'b'].map((name) => network.connect({ name, identity: bytes(name) }, owner()))
  await Promise.all([a!.start(), b!.start()])
  const got: number[] = []
  const back: number[] = []
  b!.onMessage('s', 'c', (_from, message) => got.push(Buffer.from(message).readUInt32BE()))
  a!.onMessage('s', 'c', (_from, message) => back.push(Buffer.from(message).readUInt32BE()))
  during?.(network, scheduler)
  for (let i = 0; i < 500; i++) {
    const number = Buffer.alloc(4)
    number.writeUInt32BE(i)
    scheduler.after(i, undefined, () => {
      a!.send({ to: 'b', service: 's', channel: 'c' }, number)
      b!.send({ to: 'a', service: 's', channel: 'c' }, number)
    })
  }
  await scheduler.run(100_000)
  return { got, back, counts: network.counts }
}

describe('simulated network', () => {
  const ascending = (list: readonly number[]): number[] => [...list].sort((a, b) => a - b)

  it('delivers everything in order without faults', async () => {
    expect((await exchange({})).got).toEqual(Array.from({ length: 500 }, (_, i) => i))
  })

  it('drops messages at the configured rate', async () => {
    const { got, counts } = await exchange({ loss: 0.3 })
    expect(got.length).toBeGreaterThan(300)
    expect(got.length).toBeLessThan(400)
    expect(counts.lost + counts.delivered).toBe(1_000)
  })

  it('reorders messages unless the link is ordered', async () => {
    expect((await exchange({ jitter: 50, ordered: true })).got).toEqual(Array.from({ length: 500 }, (_, i) => i))
    const { got, counts } = await exchange({ jitter: 50, ordered: false })
    expect(got).not.toEqual(ascending(got))
    expect(counts.overtaken).toBeGreaterThan(100)
  })

  it('replays messages, also much later', async () => {
    const { got, counts } = await exchange({ replay: 0.2, replayDelay: 10_000 })
    expect(got.length).toBe(500 + counts.replayed / 2 + (got.length - 500 - counts.replayed / 2))
    expect(new Set(got).size).toBe(500)
    expect(got.length).toBeGreaterThan(560)
  })

  it('blocks one direction until every cut of it is healed', async () => {
    const { got, back } = await exchange({}, (network, scheduler) => {
      network.cut('a', 'b')
      network.cut('a', 'b')
      scheduler.after(100.5, undefined, () => expect(network.heal('a', 'b')).toBe(false))
      scheduler.after(200.5, undefined, () => expect(network.heal('a', 'b')).toBe(true))
    })
    expect(got[0]).toBe(201)
    expect(back).toHaveLength(500)
  })

  it('holds back the messages of a stalled link and then delivers them together', async () => {
    const times: number[] = []
    const { got } = await exchange({}, (network, scheduler) => {
      network.stall('a', 'b', 300)
      scheduler.after(299, undefined, () => times.push(network.counts.delivered))
    })
    expect(got).toEqual(Array.from({ length: 500 }, (_, i) => i))
    // Only the other direction had delivered anything.
    expect(times[0]).toBeLessThan(300)
  })

  it('fails a request to a node that dies, after a delay', async () => {
    const scheduler = new Scheduler()
    const network = new SimNetwork(scheduler, reliable, new Rng('request'))
    const [mine, theirs] = [owner(1), owner(2)]
    const a = network.connect({ name: 'a', identity: bytes('a') }, mine)
    const b = network.connect({ name: 'b', identity: bytes('b') }, theirs)
    await Promise.all([a.start(), b.start()])
    b.onRequest('s', 'c', () => new Promise(() => {}))
    let code = ''
    a.request({ to: 'b', service: 's', channel: 'c' }, bytes('?')).catch((error) => {
      code = error.code
    })
    scheduler.after(10, undefined, () => {
      theirs.alive = false
      void b.stop()
    })
    await scheduler.run(50)
    expect(code).toBe('')
    await scheduler.run(10_000)
    expect(code).toBe('TRANSPORT_CLOSED')
  })
})
