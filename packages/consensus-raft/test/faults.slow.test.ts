import type { Clock, Timer } from '@heddle/api/utilities'
import { systemClock } from '@heddle/api/utilities'
import { until } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import { Cluster, type ClusterOptions, type Outcome, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

let cluster: Cluster

/** A clock that can slow down until election timeouts outlast the test, so that only a transfer starts an election. */
class SlowingClock implements Clock {
  readonly now = systemClock.now
  private slowSince = Number.POSITIVE_INFINITY

  slowDown(): void {
    this.slowSince = systemClock.monotonic()
  }

  monotonic(): number {
    const time = systemClock.monotonic()
    return Math.min(time, this.slowSince) + Math.max(0, time - this.slowSince) / 10_000
  }

  setTimer(delay: number, task: () => void, hold?: boolean): Timer {
    const isSlow = this.slowSince < Number.POSITIVE_INFINITY
    return systemClock.setTimer(isSlow ? Math.min(delay * 10_000, 2 ** 31 - 1) : delay, task, hold)
  }
}

async function started(count: number, options: ClusterOptions = {}): Promise<Cluster> {
  cluster = new Cluster(count, options)
  await cluster.start()
  await cluster.leader()
  return cluster
}

afterEach(async () => {
  cluster.hub.heal()
  await cluster.stop()
})

/** Checks that acknowledged envelopes are in the chain, envelopes rejected with `retry` are not, and none appears twice. */
function checkOutcomes(outcomes: readonly Outcome[], chain: readonly string[]): void {
  const counts = new Map<string, number>()
  for (const text of chain) counts.set(text, (counts.get(text) ?? 0) + 1)
  for (const { text, ordered, error } of outcomes) {
    if (ordered !== undefined) expect(counts.get(text), `${text} was acknowledged`).toBe(1)
    else if (error?.duty === 'retry') expect(counts.get(text), `${text} was rejected with ${error.code}`).toBeUndefined()
    else expect(error?.code, text).toBe('ORDER_OUTCOME_UNKNOWN')
  }
}

describe('faults', () => {
  it('killing the leader under load loses no acknowledged envelope and orders none twice', async () => {
    await started(3, { batchSize: { maxMessageCount: 10 } })
    const leader = await cluster.leader()
    const nodes = [...cluster.nodes.values()]
    const outcomes = Array.from({ length: 300 }, (_, i) => cluster.attempt(nodes[i % 3]!, `tx${i}`))
    await Promise.race(outcomes)
    await leader.kill()
    const answers = await Promise.all(outcomes)
    await leader.start()
    await cluster.submit(leader, 'after')
    checkOutcomes(answers, await cluster.agree())
    // Clients of the other nodes need not retry, because their envelopes went to the next leader.
    const others = answers.filter((_, i) => nodes[i % 3] !== leader)
    expect(others.filter(({ ordered }) => ordered === undefined)).toEqual([])
  })

  it('a stopping leader transfers leadership immediately', async () => {
    const clock = new SlowingClock()
    await started(3, { clock })
    const leader = await cluster.leader()
    await cluster.submit(leader, 'before')
    clock.slowDown()
    await leader.stop()
    await cluster.submit(cluster.up[0]!, 'after')
  })

  it('a stopping leader transfers leadership under load', async () => {
    const clock = new SlowingClock()
    await started(3, { clock, batchSize: { maxMessageCount: 5 } })
    const leader = await cluster.leader()
    const others = cluster.up.filter((node) => node !== leader)
    const outcomes = Array.from({ length: 400 }, (_, i) => cluster.attempt(others[i % 2]!, `tx${i}`, 200))
    await Promise.race(outcomes)
    clock.slowDown()
    await leader.stop()
    const answers = await Promise.all(outcomes)
    expect(answers.filter(({ ordered }) => ordered === undefined)).toEqual([])
  })

  it('a partitioned leader reports correct outcomes and catches up when it reconnects', async () => {
    await started(3, { batchSize: { maxMessageCount: 10 } })
    const leader = await cluster.leader()
    const others = cluster.up.filter((node) => node !== leader)
    const early = Array.from({ length: 50 }, (_, i) => cluster.attempt(leader, `early${i}`))
    await Promise.race(early)
    for (const other of others) cluster.hub.cut(leader.name, other.name)
    const late = Array.from({ length: 50 }, (_, i) => cluster.attempt(leader, `late${i}`))
    const elsewhere = Array.from({ length: 50 }, (_, i) => cluster.attempt(others[i % 2]!, `elsewhere${i}`))
    expect((await Promise.all(elsewhere)).filter(({ ordered }) => ordered === undefined)).toEqual([])
    cluster.hub.heal()
    const answers = await Promise.all([...early, ...late])
    checkOutcomes(answers, await cluster.agree())
    expect(answers.filter(({ ordered }) => ordered === undefined)).toEqual([])
  })

  it('a partitioned follower holds submissions for the leader or reports that they were not ordered', async () => {
    await started(3)
    const follower = await cluster.follower()
    for (const other of cluster.up) if (other !== follower) cluster.hub.cut(follower.name, other.name)
    const outcomes = Array.from({ length: 20 }, (_, i) => cluster.attempt(follower, `tx${i}`))
    const leader = await cluster.leader(cluster.up.filter((node) => node !== follower))
    await cluster.submit(leader, 'meanwhile')
    cluster.hub.heal()
    checkOutcomes(await Promise.all(outcomes), await cluster.agree())
  })

  it('without a quorum, a submission fails with retry in bounded time', async () => {
    await started(3, { options: { submitTimeout: 400, outcomeTimeout: 2000 } })
    const [one, two, three] = [...cluster.nodes.values()]
    await two!.kill()
    await three!.kill()
    await until(WAIT_TIMEOUT_MS, () => one!.raft.leader === 0, 'the last node to lose its leader')
    const { error } = await cluster.attempt(one!, 'alone')
    expect(error).toMatchObject({ code: 'ORDER_UNAVAILABLE', duty: 'retry' })
    await two!.start()
    await three!.start()
    await until(WAIT_TIMEOUT_MS, () => one!.raft.leader !== 0, 'a leader again')
    await cluster.submit(one!, 'again')
    expect(await cluster.agree()).toEqual(['again'])
  })

  for (const [what, code] of [
    ['fails', 'DISK_FAILED'],
    ['is full', 'DISK_FULL'],
  ] as const) {
    for (const operation of ['datasync', 'append'] as const) {
      it(`a log whose disk ${what} at ${operation} stops only its own node`, async () => {
        await started(3)
        const victim = await cluster.leader()
        await cluster.submit(victim, 'before')
        const path = (await victim.disk.list('raft')).map((name) => `raft/${name}`).at(-1)!
        victim.disk.failNext(operation, code, path)
        const others = cluster.up.filter((node) => node !== victim)
        const outcomes = [await cluster.attempt(victim, 'during')]
        await until(WAIT_TIMEOUT_MS, () => victim.host.status().halted !== undefined, 'the node to halt')
        expect(victim.host.status().halted).toMatchObject({ code: 'RAFT_NODE_FAILED' })
        expect((await cluster.attempt(victim, 'later')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
        await cluster.submit(others[0]!, 'after')
        await victim.kill()
        await victim.start()
        await cluster.submit(victim, 'back')
        checkOutcomes(outcomes, await cluster.agree())
      })
    }
  }

  it('a leader whose disk stalls does not block the other nodes', async () => {
    await started(3, { options: { maxInflightBlocks: 2 }, batchSize: { maxMessageCount: 1 } })
    const leader = await cluster.leader()
    const others = cluster.up.filter((node) => node !== leader)
    const disk = Promise.withResolvers<void>()
    leader.disk.syncGate = disk.promise
    const outcomes = Array.from({ length: 20 }, (_, i) => cluster.attempt(others[i % 2]!, `tx${i}`))
    expect((await Promise.all(outcomes)).filter(({ ordered }) => ordered === undefined)).toEqual([])
    leader.disk.syncGate = undefined
    disk.resolve()
    await cluster.submit(leader, 'after')
    expect(await cluster.agree()).toHaveLength(21)
  })

  it('compacts the log even if the node restarts before each snapshot interval is reached', async () => {
    await started(1, { options: { snapshotInterval: 8192 }, batchSize: { maxMessageCount: 1 } })
    const node = cluster.node('orderer0')
    for (let start = 0; start < 6; start++) {
      for (let i = 0; i < 4; i++) await cluster.submit(node, `tx${start} ${i}`, 500)
      expect(node.raft.lastIndex - node.raft.snapshotIndex).toBeLessThan(25)
      await node.stop()
      await node.start()
    }
    expect(node.raft.snapshotIndex).toBeGreaterThan(0)
  })

  it('pulled blocks do not make a node compact entries that it has not received', async () => {
    await started(3, { batchSize: { maxMessageCount: 1 } })
    const leader = await cluster.leader()
    const absent = await cluster.follower()
    for (let i = 0; i < 10; i++) await cluster.submit(absent, `early${i}`, 500)
    await absent.stop()
    // A snapshot is due immediately if the log is larger than this.
    await cluster.change(leader, (consenters) => consenters, { snapshotIntervalSize: 1024 })
    for (let i = 0; i < 40; i++) await cluster.submit(leader, `late${i}`, 500)
    expect(leader.raft.firstIndex).toBeGreaterThan(15)
    await absent.start()
    await cluster.submit(absent, 'after')
    expect(await cluster.agree()).toHaveLength(51)
  })

  it('a node that missed compacted entries pulls the blocks from other orderers', async () => {
    await started(3, { options: { snapshotInterval: 4096 }, batchSize: { maxMessageCount: 1 } })
    const absent = await cluster.follower()
    await absent.stop()
    const leader = await cluster.leader()
    for (let i = 0; i < 60; i++) await cluster.submit(leader, `tx${i}`, 500)
    // The entries that the stopped node lacks have been compacted everywhere.
    expect(leader.raft.firstIndex).toBeGreaterThan(10)
    await absent.start()
    await cluster.submit(absent, 'after')
    expect(absent.raft.snapshotIndex).toBeGreaterThan(10)
    expect(await cluster.agree()).toHaveLength(61)
    // It also continues from there after a restart.
    await absent.kill()
    await absent.start()
    await cluster.submit(absent, 'again')
    expect(await cluster.agree()).toHaveLength(62)
  })
})
