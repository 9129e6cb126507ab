// @module-tag extended

import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { until } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import { WriteAheadLog } from '../src/log/write-ahead-log.ts'
import type { WireMessage } from '../src/messages/message.ts'
import { CHANNEL, Cluster, type ClusterNode, consenterOf, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

let cluster: Cluster

/** Starts a cluster, orders `before`, and returns the nodes with the leader first. */
async function started(count: number): Promise<[ClusterNode, ClusterNode, ClusterNode, ...ClusterNode[]]> {
  cluster = new Cluster(count)
  await cluster.start()
  await cluster.submit(await cluster.leader(), 'before')
  await cluster.agree()
  const leader = await cluster.leader()
  return [leader, ...cluster.up.filter((node) => node !== leader)] as never
}

const waitFor = (condition: () => boolean): Promise<void> =>
  until(WAIT_TIMEOUT_MS, condition, () => `${condition}: ${cluster.describe()}`)
const isWaitingFor = (node: ClusterNode, other: ClusterNode) => node.host.status().notReadyReason?.includes(other.name) === true

/** Restarts a node as `heddle restore` leaves it: without a Raft log, and here with only the genesis block. */
async function restore(node: ClusterNode): Promise<void> {
  await node.kill()
  node.wipe()
  node.recovery = { isRestored: true, lost: undefined }
  await node.start()
}

/** Restarts a node as `heddle channel recover` leaves it. */
async function recover(node: ClusterNode, ...lost: ClusterNode[]): Promise<void> {
  await node.stop()
  node.recovery = { isRestored: node.recovery?.isRestored ?? false, lost: lost.map(({ name }) => name) }
  await node.start()
}

afterEach(() => cluster.stop())

describe('a restored consenter', () => {
  it('does not help elect a leader that lacks what it had acknowledged', async () => {
    const [leader, victim, lagging] = await started(3)
    await lagging.stop()
    await cluster.submit(leader, 'acknowledged')
    await leader.kill()
    await restore(victim)
    await lagging.start()
    expect((await cluster.attempt(lagging, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await waitFor(() => isWaitingFor(victim, leader))
    await leader.start()
    await waitFor(() => victim.raft.leader !== 0)
    expect(victim.raft.node).toBe(Number(victim.name.at(-1)) + 1)
    await leader.kill()
    await cluster.submit(victim, 'after')
    expect(await cluster.agree()).toEqual(['before', 'acknowledged', 'after'])
  })

  it('waits for all other consenters, although a quorum responds', async () => {
    const [leader, victim, absent] = await started(5)
    await absent.kill()
    await restore(victim)
    await cluster.submit(leader, 'meanwhile')
    await waitFor(() => isWaitingFor(victim, absent))
    await cluster.change(leader, (consenters) => consenters.filter(({ host }) => host !== absent.name))
    await waitFor(() => victim.raft.leader !== 0)
    await cluster.submit(victim, 'after')
    expect(await cluster.agree()).toEqual(['before', 'meanwhile', 'after'])
  })

  it('waits for another restored consenter until that one is removed and added again', async () => {
    const [leader, first, second] = await started(5)
    await second.kill()
    for (const node of [first, second]) await restore(node)
    await waitFor(() => isWaitingFor(first, second) && isWaitingFor(second, first))
    await cluster.change(leader, (consenters) => consenters.filter(({ host }) => host !== second.name))
    await waitFor(() => first.raft.leader !== 0)
    await cluster.change(leader, (consenters) => [...consenters, consenterOf(second.name)])
    await waitFor(() => second.raft.members.some(({ host, votes }) => host === second.name && votes))
    await cluster.submit(second, 'after')
    expect(await cluster.agree()).toEqual(['before', 'after'])
  })

  it('rejoins a cluster of two, which cannot commit without it', async () => {
    const [leader, victim] = await started(2)
    await victim.kill()
    const pending = cluster.attempt(leader, 'uncommitted')
    await restore(victim)
    await waitFor(() => victim.raft.leader !== 0)
    await pending
    await cluster.submit(victim, 'after')
    expect((await cluster.agree()).filter((text) => text !== 'uncommitted')).toEqual(['before', 'after'])
  })
})

describe('a consenter that was moved while it was behind', () => {
  it('asks the others again once it knows that another such consenter does not lead', async () => {
    const [leader, first, second] = await started(5)
    for (const node of [first, second]) {
      node.recovery = { isRestored: false, lost: undefined, copiedHeight: node.host.height }
      await node.kill()
    }
    await cluster.submit(leader, 'meanwhile')
    const nonces = new Set<number>()
    first.loses = (message) => {
      if (message.kind === 'state-request') nonces.add(message.nonce)
      return false
    }
    // Without requests of its own, the second never finishes.
    second.loses = ({ kind }) => kind === 'state-request'
    await first.start()
    await waitFor(() => first.raft.silent === 'recovering' && isWaitingFor(first, second))
    await second.start()
    await waitFor(() => first.raft.leader !== 0)
    expect([nonces.size, second.raft.silent]).toEqual([2, 'recovering'])
    await cluster.submit(first, 'after')
    expect(await cluster.agree()).toEqual(['before', 'meanwhile', 'after'])
  })
})

describe('recovery from a lost majority', () => {
  it('continues from the longest chain once all survivors have confirmed it', async () => {
    const [leader, ahead, behind, ...others] = await started(5)
    await behind.stop()
    await cluster.submit(ahead, 'acknowledged')
    const lost = [leader, ...others]
    for (const node of lost) await node.kill()
    await waitFor(() => ahead.raft.leader === 0)
    await recover(behind, ...lost)
    await waitFor(() => behind.host.status().notReadyReason?.includes(`${ahead.name} to start the same recovery`) === true)
    await recover(ahead, ...lost)
    await cluster.leader()
    // The new ids must survive a restart before any block has them.
    for (const node of [ahead, behind]) await node.kill()
    for (const node of [ahead, behind]) await node.start()
    await cluster.submit(behind, 'after')
    expect(await cluster.agree()).toEqual(['before', 'acknowledged', 'after'])
    expect(ahead.recovery).toBeUndefined()
  })

  it('keeps out a majority that returns with its disks, until its members are added again', async () => {
    const [first, second, survivor] = await started(3)
    for (const node of [first, second]) await node.kill()
    await recover(survivor, first, second)
    await cluster.leader()
    await cluster.start()
    await waitFor(() => [first, second].every(({ raft }) => raft.silent === 'excluded'))
    // They remember it without the survivor.
    await cluster.stop()
    for (const node of [first, second]) await node.start()
    expect([first.raft.role, second.raft.role]).toEqual(['none', 'none'])
    expect((await cluster.attempt(first, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await survivor.start()
    await cluster.submit(survivor, 'after')
    await cluster.change(survivor, (consenters) => consenters.filter(({ host }) => host !== first.name))
    await cluster.change(survivor, (consenters) => [...consenters, consenterOf(first.name)])
    await waitFor(() => survivor.raft.members.some(({ host, votes }) => host === first.name && votes))
    await cluster.submit(first, 'back')
    expect(await cluster.agree()).toEqual(['before', 'after', 'back'])
    expect(second.host.status().notReadyReason).toMatch(/was excluded by a recovery/)
  })

  it('stops a returning orderer from serving blocks that the new chain lacks', async () => {
    const [first, second, survivor] = await started(3)
    await survivor.stop()
    await cluster.submit(first, 'lost')
    for (const node of [first, second]) await node.kill()
    await recover(survivor, first, second)
    await cluster.submit(await cluster.leader(), 'after')
    await first.start()
    await expect(first.host.failed).rejects.toMatchObject({ code: 'ORDER_CHAIN_DIVERGED' })
    await expect(first.blocks(2)).rejects.toMatchObject({ code: 'ORDER_CHAIN_DIVERGED' })
  })

  it('is canceled if the channel has a leader', async () => {
    cluster = new Cluster(3, { options: { electionTimeout: 1000 } })
    await cluster.start()
    const [leader, mistaken] = [await cluster.leader(), await cluster.follower()]
    await recover(mistaken, ...cluster.up.filter((node) => node !== mistaken))
    await waitFor(() => mistaken.raft.leader !== 0)
    await cluster.submit(mistaken, 'after')
    expect(await cluster.agree()).toEqual(['after'])
    expect([mistaken.raft.members, leader.raft.silent]).toMatchObject([[{ id: 1 }, { id: 2 }, { id: 3 }], 'no'])
  })

  it('brings back a majority that was restored', async () => {
    const [intact, ...restored] = await started(3)
    for (const node of restored) await node.kill()
    for (const node of restored) await restore(node)
    await waitFor(() => isWaitingFor(restored[0], restored[1]) && intact.raft.leader === 0)
    for (const node of cluster.up) await recover(node)
    await cluster.leader()
    await cluster.submit(restored[0], 'after')
    expect(await cluster.agree()).toEqual(['before', 'after'])
  })
})

describe('a recovery by consenters that an earlier one has excluded', () => {
  /** Returns a sole survivor that has ordered `alone`, and the two excluded nodes, which have followed it. */
  async function excluded(): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
    const [a, b, c] = await started(3)
    await cluster.stop()
    await recover(a, b, c)
    await cluster.submit(await cluster.leader(), 'alone')
    await cluster.start()
    await cluster.agree()
    return [a, b, c]
  }

  it('continues without the earlier survivor, and keeps it out', async () => {
    const [a, b, c] = await excluded()
    await a.kill()
    await recover(b, a)
    await waitFor(() => isWaitingFor(b, c) || b.recovery === undefined)
    expect(b.host.status().notReadyReason).toContain(`${c.name} to start the same recovery`)
    await recover(c, a)
    await cluster.leader()
    await a.start()
    expect((await cluster.attempt(a, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await cluster.submit(b, 'after')
    expect(await cluster.agree()).toEqual(['before', 'alone', 'after'])
  })

  it('does not wait for an excluded consenter that is named as lost', async () => {
    const [a, b, c] = await excluded()
    for (const node of [a, c]) await node.kill()
    await recover(b, a, c)
    await waitFor(() => b.recovery === undefined)
    await cluster.submit(b, 'after')
    expect(await cluster.agree()).toEqual(['before', 'alone', 'after'])
  })

  it('is canceled if the earlier survivor still leads', async () => {
    const [a, b, c] = await excluded()
    await recover(b, a, c)
    await waitFor(() => b.recovery === undefined)
    expect((await cluster.attempt(b, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await cluster.submit(a, 'after')
    expect(await cluster.agree()).toEqual(['before', 'alone', 'after'])
  })
})

describe('a recovery that follows another before any block', () => {
  const isProbeResult = (message: WireMessage) => message.kind === 'raft' && message.message.type === 'bootstrap-probe-result'
  const isAgreement = (message: WireMessage) => message.kind === 'state' && message.fingerprint !== 0
  const idsOf = ({ raft }: ClusterNode) => raft.members.map(({ id }) => id)

  /** Orders `before` on three nodes and stops them. */
  async function stopped(): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
    await started(3)
    await cluster.stop()
    return [...cluster.nodes.values()] as never
  }

  async function recoverAll(survivors: readonly ClusterNode[]): Promise<void> {
    await cluster.stop()
    const lost = [...cluster.nodes.values()].filter((node) => !survivors.includes(node))
    for (const node of survivors) await recover(node, ...lost)
  }

  async function expectToOrder(): Promise<void> {
    await cluster.submit(await cluster.leader(), 'after')
    expect(await cluster.agree()).toEqual(['before', 'after'])
  }

  it('succeeds if only one survivor had finished its probe', async () => {
    const [a, b] = await stopped()
    a.loses = isProbeResult
    await recoverAll([a, b])
    await waitFor(() => a.raft.node > 0 && a.raft.silent === 'no' && b.raft.silent === 'survey')
    a.loses = () => false
    await recoverAll([a, b])
    await expectToOrder()
  })

  it('is not needed if the survivors restart when only one has finished its probe', async () => {
    const [a, b] = await stopped()
    a.loses = isProbeResult
    await recoverAll([a, b])
    await waitFor(() => a.raft.node > 0 && a.raft.silent === 'no' && b.raft.silent === 'survey')
    await cluster.stop()
    a.loses = () => false
    for (const node of [a, b]) await node.start()
    await expectToOrder()
  })

  it('succeeds if some survivors have lost their disks since', async () => {
    const [a, b, c] = await stopped()
    await recoverAll([a, b, c])
    await cluster.leader()
    await cluster.stop()
    for (const node of [b, c]) node.wipe()
    await recoverAll([a, b, c])
    await expectToOrder()
  })

  it.each([
    ['has finished its probe', () => false, 'no'],
    ['is still probing, and knows its earlier log', isProbeResult, 'survey'],
  ])('keeps the log of a survivor while the other one %s', async (_, loses, silent) => {
    const [a, b, c] = await stopped()
    let probes = 0
    b.loses = (message) => {
      if (isProbeResult(message)) probes++
      return false
    }
    a.loses = loses
    await recoverAll([a, b])
    await waitFor(() => probes > 0 && b.raft.silent === silent)
    await a.stop()
    await waitFor(() => b.raft.leader === 0)
    await recover(a, c)
    await waitFor(() => a.host.status().notReadyReason?.includes(`${b.name} to start the same recovery`) === true)
    a.loses = () => false
    await recover(b, c)
    await expectToOrder()
  })

  it.each([[[]], [['meanwhile']]])('keeps out the survivor of the earlier one, with %j ordered since', async (texts) => {
    const [a, b] = await stopped()
    for (const node of [a, b]) {
      await recoverAll([node])
      await cluster.leader()
    }
    for (const text of texts) await cluster.submit(b, text)
    await a.start()
    expect((await cluster.attempt(a, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    expect([a.raft.silent, idsOf(b)]).toEqual(['excluded', [0, 5, 0]])
    await cluster.submit(b, 'after')
    expect(await cluster.agree()).toEqual(['before', ...texts, 'after'])
  })

  it.each([
    ['their first ids', false],
    ['the ids of an earlier recovery', true],
  ])('is void if the others have since ordered under %s', async (_, hasEarlier) => {
    const [a, b, c] = await stopped()
    for (const survivors of hasEarlier ? [[a, b, c], [a]] : [[a]]) {
      await recoverAll(survivors)
      await cluster.leader()
      await waitFor(() => survivors.every(({ raft }) => raft.leader !== 0))
    }
    await a.stop()
    for (const node of [b, c]) await node.start()
    await cluster.submit(await cluster.leader(), 'meanwhile')
    await a.start()
    await waitFor(() => cluster.up.some(({ raft }) => raft.silent === 'excluded'))
    expect([a, b, c].map(({ raft }) => raft.silent)).toEqual(['excluded', 'no', 'no'])
    await cluster.submit(b, 'after')
    expect(await cluster.agree()).toEqual(['before', 'meanwhile', 'after'])
    expect(a.raft).toMatchObject({ role: 'none', needsReadmission: true })
    await cluster.change(b, (consenters) => consenters.filter(({ host }) => host !== a.name))
    await cluster.change(b, (consenters) => [...consenters, consenterOf(a.name)])
    await waitFor(() => a.raft.leader !== 0)
  })

  it('does not let an excluded survivor take the log that it has removed for a lost one', async () => {
    const [a] = await stopped()
    await recoverAll([a])
    await cluster.submit(await cluster.leader(), 'alone')
    await a.stop()
    const environment = { disk: a.disk, random: seededRandom(0), clock: cluster.clock, logger: silentLogger, metrics: a.metrics }
    const log = await WriteAheadLog.open({ environment, folder: 'raft', owner: a.name })
    await log.remove(CHANNEL)
    await log.close()
    await a.start()
    expect(a.raft.silent).not.toBe('recovering')
    expect((await cluster.attempt(a, 'fork')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
  })

  it('does not let the survivors of both lead if they start together', async () => {
    const [a, b] = await stopped()
    for (const node of [a, b]) {
      await recoverAll([node])
      await cluster.leader()
    }
    await b.stop()
    await Promise.all([a.start(), b.start()])
    const outcomes = await Promise.all([a, b].map((node) => cluster.attempt(node, node.name)))
    expect(outcomes.map(({ error }) => error?.code)).toContain('ORDER_UNAVAILABLE')
  })

  it('lets a consenter be added again whose recovery the others have canceled', async () => {
    const [a, b, c] = await stopped()
    c.loses = isAgreement
    await recoverAll([a, b, c])
    await waitFor(() => c.raft.silent === 'survey')
    for (const node of [a, b]) await node.stop()
    c.loses = () => false
    for (const node of [a, b]) node.recovery = undefined
    await cluster.start()
    await cluster.submit(await cluster.leader(), 'after')
    await waitFor(() => c.raft.silent === 'disowned')
    await cluster.change(a, (consenters) => consenters.filter(({ host }) => host !== c.name))
    await cluster.change(a, (consenters) => [...consenters, consenterOf(c.name)])
    await waitFor(() => a.raft.members.some(({ host, votes }) => host === c.name && votes))
    expect(await cluster.agree()).toEqual(['before', 'after'])
  })

  it.each([0, 1, 2, 3, 4, 5, 6, 7])(
    'succeeds after any complete and partial recoveries and lost disks (seed %i)',
    async (seed) => {
      const random = seededRandom(`recoveries ${seed}`)
      const nodes = await stopped()
      const pick = () => nodes[Math.floor(random.float() * nodes.length)]!
      // One disk stays, because there is no peer to fetch the chain from.
      const intact = pick()
      const draw = () => nodes.filter((node) => node === intact || random.float() < 0.6)
      for (let round = 0; round < 3; round++) {
        const survivors = draw()
        const hindered = pick()
        // Where a node loses these messages, only it gets a new log, or only it finishes its probe.
        hindered.loses = [() => false, isAgreement, isProbeResult][Math.floor(random.float() * 3)]!
        await recoverAll(survivors)
        const ahead = survivors.includes(hindered) ? hindered : intact
        await waitFor(() => ahead.raft.node > 0 && (ahead.loses === isAgreement || ahead.raft.silent === 'no'))
        expect(idsOf(ahead)).toEqual(nodes.map((node, position) => (survivors.includes(node) ? 4 + position : 0)))
        await cluster.stop()
        hindered.loses = () => false
        for (const node of nodes) if (node !== intact && random.float() < 0.3) node.wipe()
      }
      await recoverAll(draw())
      await expectToOrder()
    },
  )
})
