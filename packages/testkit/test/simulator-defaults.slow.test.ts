import solo from '@heddle/consensus-solo'
import { describe, expect, it } from 'vitest'
import { completeSubject } from '../src/simulator/complete-subject.ts'
import { neverFired } from '../src/simulator/never-fired.ts'
import type { PlanLimits } from '../src/simulator/plan.ts'
import { planOf, simulate } from '../src/simulator/simulate.ts'
import type { OrderingSubject } from '../src/simulator/subject.ts'
import { viewstamped } from './viewstamped.fixture.ts'

const plugin = viewstamped('nothing')

const plansOf = (subject: OrderingSubject) => Array.from({ length: 40 }, (_, seed) => planOf(subject, seed))
const kindsOf = (subject: OrderingSubject): string[] => [
  ...new Set(plansOf(subject).flatMap(({ faults }) => faults.map(({ kind }) => kind))),
]

describe('a subject', () => {
  it('keeps the faults of its plugin when it adds its own, except those that it excludes', () => {
    const own = kindsOf({ plugin, plan: () => ({ actions: { mine: 3 }, without: ['pause'] }) })
    const expected = [...kindsOf({ plugin }).filter((kind) => kind !== 'pause'), 'subject']
    expect(own.sort()).toEqual(expected.sort())
    expect(own).toEqual(expect.arrayContaining(['succession', 'new-disk']))
  })

  it('loses disks only within the fault model, and corrupts them only on request', () => {
    const intolerant = { ...plugin, name: 'intolerant', capabilities: { ...plugin.capabilities, faultModel: 'none' as const } }
    expect(kindsOf({ plugin: intolerant })).not.toContain('new-disk')
    expect(kindsOf({ plugin })).not.toContain('damage')
    expect(kindsOf({ plugin, plan: () => ({ lostDisks: 1 }) })).toContain('damage')
  })

  it('gets a lasting fault only in seeds that lose no disk', () => {
    const lasting = plansOf({ plugin }).filter((plan) => plan.lasting !== undefined)
    expect(lasting.length).toBeGreaterThan(0)
    expect(lasting.flatMap(({ faults }) => faults.filter(({ kind }) => kind === 'new-disk'))).toEqual([])
  })

  it('adds its minimums to the default ones', () => {
    const { minimum } = completeSubject({ plugin, minimum: (seeds) => ({ mine: seeds }) })
    expect(minimum(100)).toMatchObject({ mine: 100, crashes: 50 })
  })

  it('runs its hooks and probes beside the default ones', async () => {
    const subject: OrderingSubject = {
      plugin,
      plan: () => ({ nodes: 3 }),
      prepare(world) {
        for (const name of ['first', 'second'])
          world.network.addProbe({ sent: () => name, delivered: (_to, token) => world.count(`${name} gets ${token}`) })
        return { started: () => world.count('starts') }
      },
    }
    const faults = [
      { at: 9_000, kind: 'power-failure-on-promise', node: 0, of: 'any', down: 100 },
      { at: 15_000, kind: 'kill-leader', down: 100 },
    ] as const
    const network = { latency: 1, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 0, breaks: 0 }
    const plan = { ...planOf(subject, 0), network, faults, duration: 20_000, envelopes: 20, lasting: undefined }
    const { counts, violations } = await simulate(subject, { ...plan, load: { ...plan.load, shape: 'steady' } })
    expect(violations).toEqual([])
    expect(Object.keys(counts)).toEqual(
      expect.arrayContaining([
        'starts',
        'first gets first',
        'second gets second',
        'faults: kill-leader',
        'faults: power-failure-on-promise',
      ]),
    )
  })
})

describe('slow links', () => {
  /** Runs only the burst. Each envelope that a node is given makes it send `waste` needless copies to another node. */
  async function burst(waste: number, limits: Partial<PlanLimits> = {}) {
    const subject: OrderingSubject = {
      plugin,
      plan: () => ({ nodes: 3, ...limits }),
      prepare: () => ({
        started({ host, incarnation, index }) {
          const broadcast = host!.broadcast.bind(host)
          const route = { to: `orderer${(index + 1) % 3}`, service: 'waste', channel: '' }
          host!.broadcast = (bytes, signal) => {
            for (let i = 0; i < waste; i++) incarnation!.transport.send(route, bytes as Uint8Array)
            return broadcast(bytes, signal)
          }
        },
      }),
    }
    const plan = planOf(subject, 0, { faults: ['slow links'] })
    const slowLinks = { ...plan.slowLinks!, underFaults: false, envelopes: 10, size: 20_000, firstSize: 0, bandwidth: 100 }
    return simulate(subject, { ...plan, slowLinks, faults: [], lasting: undefined, duration: 5_000, envelopes: 1 })
  }

  it('are in some plans with several nodes, unless the subject declines them', () => {
    const count = (limits: Partial<PlanLimits>) => plansOf({ plugin, plan: () => limits }).filter((plan) => plan.slowLinks).length
    expect(count({ nodes: 3 })).toSatisfy((seeds: number) => seeds > 0 && seeds < 10)
    expect([count({ nodes: 1 }), count({ nodes: 3, toleratesSlowLinks: false })]).toEqual([0, 0])
  })

  it('pass a plugin that sends each envelope about once', async () => {
    expect(await burst(0)).toMatchObject({ violations: [], counts: { 'bursts with bounded traffic': 1 } })
  })

  it('expose needless copies, beyond the number that the subject allows', async () => {
    expect((await burst(5)).violations).toMatchObject([{ checker: 'bounded traffic' }])
    expect((await burst(5, { trafficFactor: 100 })).violations).toEqual([])
  })

  it('expose a channel that does not recover while they stay slow', async () => {
    const { violations } = await burst(200, { trafficFactor: 1e6 })
    expect(violations).toMatchObject([{ checker: 'liveness', message: expect.stringMatching(/slow links/) }])
  })
})

it('a fault that is planned but has no effect has never fired', async () => {
  const subject: OrderingSubject = { plugin: solo, prepare: () => ({ act: (action) => action === 'useful' }) }
  const faults = [
    { at: 1_000, kind: 'kill', node: 0, down: 1_000 },
    // The node is down.
    { at: 1_500, kind: 'pause', node: 0, time: 100 },
    { at: 3_000, kind: 'subject', action: 'useful', number: 0 },
    { at: 3_000, kind: 'subject', action: 'useless', number: 0 },
  ] as const
  const { counts } = await simulate(subject, { ...planOf(subject, 0), faults, duration: 5_000, envelopes: 5 })
  const never = neverFired(completeSubject(subject), ['useful', 'useless'], counts)
  expect(['kill', 'pause', 'useful', 'useless'].filter((kind) => never.includes(kind))).toEqual(['pause', 'useless'])
})
