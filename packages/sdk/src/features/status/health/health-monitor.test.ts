import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import type { Logger } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import type { NetworkStatus } from '../../../network/network.ts'
import { MemoryMetrics } from '../../../observability/metrics.ts'
import { HEALTH_CHECK_INTERVAL_MS, PROBLEM_REMINDER_MS } from '../limits.ts'
import { HealthMonitor, type HealthMonitorDeps } from './health-monitor.ts'

function monitored(awaitsOrderers = false) {
  const clock = new ManualClock()
  const metrics = new MemoryMetrics()
  const lines: string[] = []
  const log = (level: string) => (fields: { problem?: string }) => void lines.push(`${level} ${fields.problem}`)
  const logger = { child: () => logger, warn: log('warn'), error: log('error') } as unknown as Logger
  const world = {
    notReadyReason: undefined as string | undefined,
    notBefore: 0,
    notAfter: Number.MAX_SAFE_INTEGER,
    orderers: { a: 'up', b: 'up' } as Record<string, 'up' | 'down' | 'silent'>,
    height: 0,
    halted: undefined as { code: string; message: string } | undefined,
    asked: [] as string[],
    observers: [] as ReturnType<HealthMonitorDeps['observers']>,
  }
  const endpoint = (name: string) =>
    ({
      name,
      height() {
        world.asked.push(name)
        if (world.orderers[name] === 'down') throw new Error('refused')
        return world.orderers[name] === 'up' ? 1 : new Promise(() => {})
      },
    }) as unknown as DeliverEndpoint
  const channel = { node: 'peer', channel: 'main', orderers: () => Object.keys(world.orderers).map(endpoint) }
  const orderer = () => ({ name: 'a', running: true, channels: [{ channel: 'main', notReadyReason: world.notReadyReason }] })
  const monitor = new HealthMonitor({
    clock,
    metrics,
    logger,
    status: () =>
      ({
        peers: [{ name: 'peer', running: true, channels: [{ channel: 'main', height: world.height, halted: world.halted }] }],
        authorities: [],
        orderers: [orderer()],
      }) as unknown as NetworkStatus,
    activities: new Set(),
    awaitsOrderers,
    peerChannels: () => [channel],
    observers: () => world.observers,
    certificates: () => [{ node: 'peer', kind: 'tls', notBefore: world.notBefore, notAfter: world.notAfter }],
  })
  monitor.start()
  async function rounds(count: number, ms = HEALTH_CHECK_INTERVAL_MS): Promise<void> {
    for (let i = 0; i < count; i++) {
      clock.advance(ms)
      await new Promise(setImmediate)
    }
  }
  const gauge = (problem: string, node: string, channel = 'main') =>
    metrics.value('heddle_node_problem', { node, channel, problem })
  return { clock, world, lines, monitor, rounds, gauge }
}

describe('HealthMonitor', () => {
  it('does not take a halted channel for one that is still starting', () => {
    const { world, monitor } = monitored(true)
    expect(monitor.check()).toMatchObject([{ kind: 'starting' }])
    world.halted = { code: 'PEER_BLOCK_FATAL', message: 'died' }
    expect(monitor.check()).toMatchObject([{ kind: 'halted', survivesRestart: true }])
  })

  it('logs a lost quorum, repeats it rarely and logs its end, but does not log an election', async () => {
    const { world, lines, rounds, gauge } = monitored()
    world.notReadyReason = 'there is no leader'
    await rounds(2)
    expect(gauge('cannot_order', 'a')).toBe(1)
    world.notReadyReason = undefined
    await rounds(1)
    expect([lines, gauge('cannot_order', 'a')]).toEqual([[], 0])

    world.notReadyReason = 'there is no leader'
    await rounds(10)
    expect(lines).toEqual(['error cannot_order'])
    await rounds(2, PROBLEM_REMINDER_MS)
    world.notReadyReason = undefined
    await rounds(1)
    expect(lines).toEqual(['error cannot_order', 'error cannot_order', 'warn cannot_order'])
  })

  it('reports a peer as cut off only while every orderer refuses or is silent', async () => {
    const { world, lines, monitor, rounds, gauge } = monitored()
    await rounds(3)
    expect(world.asked).toEqual(['a', 'b', 'b', 'b'])
    world.orderers.b = 'silent'
    await rounds(5)
    expect(lines).toEqual([])

    world.orderers.a = 'down'
    await rounds(3)
    expect(monitor.check()).toMatchObject([{ kind: 'no_orderer', node: 'peer', channel: 'main' }])
    expect(gauge('no_orderer', 'peer')).toBe(1)
    world.orderers.b = 'up'
    await rounds(2)
    expect([monitor.check(), gauge('no_orderer', 'peer')]).toEqual([[], 0])
    expect(lines).toEqual(['error no_orderer', 'warn no_orderer'])
  })

  it('reports an expired certificate until it is replaced, and nothing else after a jump of the clock', async () => {
    const { clock, world, lines, monitor, rounds, gauge } = monitored()
    const year = 365 * 86_400_000
    world.notAfter = clock.now() + year
    await rounds(1, year + 1)
    expect(monitor.check()).toMatchObject([{ reason: 'the tls certificate of peer expired at 2026-01-01T00:00:00.000Z' }])
    expect(gauge('certificate_expired', 'peer', '')).toBe(1)
    world.notAfter = clock.now() + year
    await rounds(1)
    expect(lines).toEqual(['error certificate_expired', 'warn certificate_expired'])
  })

  it('reports a certificate that is not valid yet', () => {
    const { world, lines, monitor, gauge } = monitored()
    world.notBefore = Date.UTC(2040, 0)
    expect(monitor.check()).toMatchObject([
      { reason: 'the tls certificate of peer is not valid before 2040-01-01T00:00:00.000Z' },
    ])
    expect(gauge('certificate_expired', 'peer', '')).toBe(1)
    expect(lines).toEqual(['error certificate_expired'])
  })

  it('probes no more after it has stopped', async () => {
    const { world, monitor, rounds } = monitored()
    monitor.stop()
    await rounds(2)
    expect(world.asked).toEqual([])
  })
})

it('does not take orderers that refuse a peer in maintenance mode for silent', async () => {
  const { monitor, world, rounds } = monitored()
  const findings = [{ kind: 'maintenance', remedy: 'end it' }]
  const status = { observer: 'peer', channel: 'main', canCommit: false, nodes: [], findings, ownFindings: [] }
  world.orderers = { a: 'down' }
  await rounds(10)
  expect(monitor.check()).toMatchObject([{ reason: 'no orderer of channel main responds' }])
  world.observers = [{ node: 'peer', channel: 'main', status: async () => status as never }]
  await rounds(2)
  expect(monitor.check()).toMatchObject([{ reason: expect.stringContaining('maintenance mode; end it') }])
})

it('a peer in a process of its own is starting until it has had the height of an orderer', async () => {
  const { monitor, world, rounds } = monitored(true)
  const kindsAt = (height: number) => {
    world.height = height
    return monitor.check().map(({ kind }) => kind)
  }
  expect(kindsAt(1)).toEqual(['starting'])
  await rounds(1)
  expect([kindsAt(0), kindsAt(1)]).toEqual([['starting'], []])
})
