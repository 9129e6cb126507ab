import { until } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import { RECOVERY_WARNING_TIMEOUTS } from '../src/limits.ts'
import { Cluster, type ClusterNode, consenterOf, QUICK, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

let cluster: Cluster

async function started(seed = 'cluster'): Promise<Cluster> {
  cluster = new Cluster(3, { seed })
  await cluster.start()
  await cluster.leader()
  return cluster
}

/** Orders a few envelopes and stops the nodes. Returns a function that restores their earlier Raft folders. */
async function backedUp(client: ClusterNode, nodes: readonly ClusterNode[]): Promise<() => Promise<void>> {
  const order = async (text: string) => {
    await cluster.start()
    await cluster.submit(client, text)
    await cluster.agree()
    for (const node of nodes) await node.stop()
  }
  await order('before')
  const folders = new Map<ClusterNode, [string, Uint8Array][]>()
  for (const node of nodes) {
    const files: [string, Uint8Array][] = []
    for (const name of await node.disk.list('raft')) {
      const file = await node.disk.open(`raft/${name}`)
      files.push([name, Uint8Array.from(await file.read(0, file.size))])
      await file.close()
    }
    folders.set(node, files)
  }
  for (let i = 0; i < 5; i++) await order(`tx${i}`)
  return async () => {
    for (const [{ disk }, files] of folders) {
      for (const name of await disk.list('raft')) await disk.remove(`raft/${name}`)
      for (const [name, bytes] of files) {
        const file = await disk.open(`raft/${name}`, { create: true })
        await file.append([bytes])
        await file.datasync()
        await file.close()
      }
    }
  }
}

/** The documented recovery: remove the consenter and add it again under a new id. */
async function rejoin(node: ClusterNode): Promise<void> {
  const helper = cluster.up.find((each) => each !== node)!
  await cluster.change(helper, (consenters) => consenters.filter(({ host }) => host !== node.name))
  await cluster.change(helper, (consenters) => [...consenters, consenterOf(node.name)])
  await until(
    WAIT_TIMEOUT_MS,
    () => node.raft.node === 4,
    () => `${node.name} to rejoin: ${cluster.describe()}`,
  )
  await cluster.submit(node, 'back')
  await until(
    WAIT_TIMEOUT_MS,
    () => cluster.up.some(({ raft }) => raft.role === 'leader' && raft.members.some(({ id, votes }) => id === 4 && votes)),
    'its vote',
  )
}

afterEach(async () => {
  await cluster.stop()
})

describe('a lost disk', () => {
  it('a consenter that lost its disk does not participate under its old id and rejoins under a new one', async () => {
    await started()
    const victim = await cluster.follower()
    await cluster.submit(victim, 'before')
    await victim.kill()
    victim.wipe()
    await victim.start()
    await until(
      WAIT_TIMEOUT_MS,
      () => victim.raft.silent === 'disowned',
      () => `the loss to be detected: ${cluster.describe()}`,
    )
    expect((await cluster.attempt(victim, 'refused')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await cluster.submit(await cluster.leader(), 'meanwhile')
    await rejoin(victim)
    expect(await cluster.agree()).toEqual(['before', 'meanwhile', 'back'])
    // All nodes are voters again, so another one may fail.
    const other = cluster.up.find((node) => node !== victim)!
    await other.kill()
    await cluster.submit(victim, 'without the other')
  })

  it('a consenter that lost only its Raft folder counts as restored, and keeps its id', async () => {
    await started()
    const victim = await cluster.follower()
    await cluster.submit(victim, 'before')
    await victim.stop()
    for (const name of await victim.disk.list('raft')) await victim.disk.remove(`raft/${name}`)
    const leader = await cluster.leader()
    await leader.stop()
    // The second start finds the blank log that the first has created.
    for (let i = 0; i < 2; i++) {
      await victim.stop()
      await victim.start()
      expect(victim.raft).toMatchObject({ silent: 'recovering', role: 'none' })
    }
    await leader.start()
    await until(WAIT_TIMEOUT_MS, () => victim.raft.leader !== 0, 'the consenter to rejoin')
    expect(victim.raft.node).toBe(Number(victim.name.at(-1)) + 1)
    await leader.stop()
    await cluster.submit(victim, 'back')
    expect(await cluster.agree()).toEqual(['before', 'back'])
  })

  it('a consenter that was added later also counts as restored without its Raft folder', async () => {
    await started()
    const victim = await cluster.follower()
    await rejoin(victim)
    await victim.stop()
    await victim.disk.remove('raft')
    await victim.start()
    expect(victim.raft.silent).toBe('recovering')
    await until(WAIT_TIMEOUT_MS, () => victim.raft.leader !== 0, 'the consenter to rejoin')
    await cluster.submit(victim, 'again')
    expect(victim.raft.node).toBe(4)
  })

  it('a leader that lost its disk does not become leader again', async () => {
    await started()
    const victim = await cluster.leader()
    await cluster.submit(victim, 'before')
    await victim.kill()
    victim.wipe()
    await victim.start()
    const next = await cluster.leader(cluster.up.filter((node) => node !== victim))
    await cluster.submit(next, 'after')
    await until(WAIT_TIMEOUT_MS, () => victim.raft.silent === 'disowned', 'the loss to be detected')
    expect(await cluster.agree()).toEqual(['before', 'after'])
  })

  it('a consenter that was initially alone does not bootstrap the channel again', async () => {
    cluster = new Cluster(1)
    await cluster.start()
    const initialNode = await cluster.leader()
    await cluster.submit(initialNode, 'before')
    for (const [i, name] of ['orderer1', 'orderer2'].entries()) {
      const fresh = cluster.node(name)
      await cluster.change(initialNode, (consenters) => [...consenters, consenterOf(name)])
      await fresh.start()
      await until(
        WAIT_TIMEOUT_MS,
        () =>
          cluster.up.some(({ raft }) => raft.role === 'leader' && raft.members.some(({ id, votes }) => id === i + 2 && votes)),
        () => `${name} to vote: ${cluster.describe()}`,
      )
    }
    // After the restart, no member remembers its incarnation.
    const others = cluster.up.filter((node) => node !== initialNode)
    for (const node of [initialNode, ...others]) await node.kill()
    initialNode.wipe()
    await initialNode.start()
    for (const node of others) await node.start()
    await cluster.submit(await cluster.leader(others), 'after')
    await until(
      WAIT_TIMEOUT_MS,
      () => initialNode.raft.silent !== 'no',
      () => `the loss to be detected: ${cluster.describe()}`,
    )
    expect((await cluster.attempt(initialNode, 'refused')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    expect(await cluster.agree()).toEqual(['before', 'after'])
  })

  it('a sole initial consenter does not wait indefinitely for unresponsive orderers', async () => {
    cluster = new Cluster(1)
    cluster.node('orderer1')
    const initialNode = cluster.nodes.get('orderer0')!
    await initialNode.start()
    await cluster.submit(initialNode, 'first')
    expect(initialNode.raft).toMatchObject({ role: 'leader', node: 1 })
  })

  it('rebuilds a lost block store from the log and the other orderers', async () => {
    await started()
    const victim = await cluster.follower()
    for (let i = 0; i < 5; i++) await cluster.submit(victim, `tx${i}`)
    await victim.stop()
    const folder = 'ledgers/fleet/blocks'
    for (const name of await victim.disk.list(folder)) await victim.disk.remove(`${folder}/${name}`)
    await victim.start()
    await cluster.submit(victim, 'after')
    expect(await cluster.agree()).toHaveLength(6)
  })

  it('a log that ends before the chain counts as lost only after there was time to elect a leader', async () => {
    cluster = new Cluster(3)
    const nodes = [...cluster.nodes.values()]
    await (await backedUp(nodes[0]!, nodes))()
    const before = performance.now()
    await nodes[0]!.start()
    await until(WAIT_TIMEOUT_MS, () => nodes[0]!.raft.hasLostState, 'the loss to be reported')
    // A slow machine can only make this later.
    expect(performance.now() - before).toBeGreaterThan(RECOVERY_WARNING_TIMEOUTS * QUICK.electionTimeout!)
  })

  it('a single orderer reports a log that is older than its blocks', async () => {
    cluster = new Cluster(1)
    const node = cluster.nodes.get('orderer0')!
    const restore = await backedUp(node, [node])
    await restore()
    await cluster.start()
    const failure = await node.host.failed.catch((error) => error)
    expect(failure.cause).toMatchObject({ code: 'RAFT_LOG_BEHIND_CHAIN' })
  })

  it('restoring older logs on all orderers does not fork the chain', async () => {
    cluster = new Cluster(3, { options: { submitTimeout: 2000 } })
    const [first, second, late] = [...cluster.nodes.values()]
    const restore = await backedUp(first!, [first!, second!, late!])
    await restore()
    // A node whose blocks are as old as its log would become leader if the others voted for it.
    const folder = 'ledgers/fleet/blocks'
    for (const name of await late!.disk.list(folder)) await late!.disk.remove(`${folder}/${name}`)
    await cluster.start()
    expect((await cluster.attempt(late!, 'another history')).error).toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    expect(cluster.up.map(({ raft }) => raft.role)).not.toContain('leader')
  })

  it('a consenter restored to an older log is detected and rejoins under a new id', async () => {
    await started()
    const victim = await cluster.follower()
    const restore = await backedUp(victim, [victim])
    await restore()
    await victim.start()
    await until(
      WAIT_TIMEOUT_MS,
      () => victim.raft.silent === 'disowned',
      () => `the loss to be detected: ${cluster.describe()}`,
    )
    await cluster.submit(await cluster.leader(), 'meanwhile')
    // Restarted members forget what it acknowledged, so the node itself must remember that its id is retired.
    for (const node of cluster.nodes.values()) await node.stop()
    await cluster.start()
    await cluster.submit(await cluster.leader(), 'again')
    expect(victim.raft).toMatchObject({ silent: 'lost-log', role: 'none' })
    await rejoin(victim)
  })

  it('a node does not start with the data folder of another node', async () => {
    await started()
    const [one, two] = [...cluster.nodes.values()]
    await cluster.submit(one!, 'before')
    await one!.stop()
    await two!.stop()
    one!.disk = two!.disk
    await expect(one!.start()).rejects.toMatchObject({ code: 'RAFT_LOG_FOREIGN' })
  })

  it('a node does not order with the Raft folder of another network', async () => {
    await started('first')
    await cluster.submit(await cluster.leader(), 'before')
    const { disk } = cluster.nodes.get('orderer0')!
    await cluster.stop()
    await started('second')
    const node = cluster.nodes.get('orderer0')!
    await node.stop()
    for (const name of await node.disk.list('raft')) await node.disk.remove(`raft/${name}`)
    for (const name of await disk.list('raft')) {
      const from = await disk.open(`raft/${name}`)
      const to = await node.disk.open(`raft/${name}`, { create: true })
      await to.append([await from.read(0, from.size)])
    }
    await expect(node.start()).rejects.toMatchObject({ code: 'RAFT_LOG_FOREIGN' })
  })
})
