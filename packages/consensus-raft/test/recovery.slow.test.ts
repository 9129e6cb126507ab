import { until } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import { Cluster, type ClusterNode, consenterOf, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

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
