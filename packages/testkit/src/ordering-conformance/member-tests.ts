import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { OrderError } from '@heddle/consensus-kit'
import { graceOf } from '../faults/grace.ts'
import { RandomData } from '../random-data.ts'
import { NotApplicable, NotTested, needs, type Rules } from '../test-api.ts'
import { awaiting, progress } from '../wait.ts'
import { CHANNEL, type Cluster, type ClusterNode, genesisNodes } from './cluster.ts'
import { textsOf } from './plain-envelope.ts'

type Subject = { cluster(): Promise<Cluster> }

const RETRY_INTERVAL_MS = 20

/** Submits envelopes, and remembers what each outcome has promised. */
class Submissions {
  private readonly cluster: Cluster
  private readonly outcomes = new Map<string, Promise<number | OrderError>>()
  private count = 0

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** Resolves with the block number or the error. */
  async attempt(node: ClusterNode): Promise<number | OrderError> {
    const text = `tx${this.count++}`
    const outcome = this.cluster.envelope(text).then((envelope) => node.submit(envelope))
    this.outcomes.set(
      text,
      outcome.then(
        ({ blockNumber }) => blockNumber,
        (error) => error,
      ),
    )
    return this.outcomes.get(text)!
  }

  /** Submits new envelopes until one is ordered. */
  async order(node: ClusterNode): Promise<void> {
    for (let outcome = await this.attempt(node); typeof outcome !== 'number'; outcome = await this.attempt(node)) {
      assert.equal(node.host.status().halted, undefined)
      await awaiting(`${node.name} to order an envelope; the last attempt failed with ${outcome}`, sleep(RETRY_INTERVAL_MS))
    }
    progress()
  }

  /** Asserts that all nodes order again, and have one chain that is as each outcome has said. */
  async verify(ordering = this.cluster.nodes): Promise<void> {
    const { nodes } = this.cluster
    for (const node of ordering) await this.order(node)
    await Promise.all(this.outcomes.values())
    const last = await this.cluster.settled()
    const [blocks, ...others] = await Promise.all(nodes.map((node) => node.blocks(last)))
    for (const other of others) assert.deepEqual(other.at(-1)!.hash(), blocks!.at(-1)!.hash(), 'the chain has forked')
    for (const [text, pending] of this.outcomes) {
      const outcome = await pending
      if (typeof outcome === 'number')
        assert.ok(textsOf([blocks![outcome]!]).includes(text), `${text} is not in the acknowledged block`)
      else {
        assert.ok(outcome instanceof OrderError && outcome.duty !== 'fix-input', `${text} was rejected with ${outcome}`)
        assert.ok(outcome.duty !== 'retry' || !textsOf(blocks!).includes(text), `${text} was ordered despite the duty retry`)
      }
    }
  }
}

/** Repeats a fault with each node as the victim, so that it also hits the leader. */
async function withEachVictim(
  cluster: Cluster,
  fault: (victim: ClusterNode, others: ClusterNode[], made: Submissions) => Promise<void>,
): Promise<void> {
  const made = new Submissions(cluster)
  await made.verify()
  for (const [i, victim] of cluster.nodes.entries()) {
    await fault(victim, [...cluster.nodes.slice(i + 1), ...cluster.nodes.slice(0, i)], made)
    await made.verify()
  }
}

/** The rules for a cluster that tolerates the failure of any one node. */
export const failoverTests: Rules<Subject> = {
  'the others keep ordering while any one node is cut off, and that node does not fork': async ({ cluster }) => {
    const running = await cluster()
    await withEachVictim(running, async (victim, others, made) => {
      for (const { name } of others) running.hub.cut(victim.name, name)
      void made.attempt(victim)
      for (const node of others) await made.order(node)
      running.hub.heal()
    })
  },

  'what one quorum has acknowledged survives a power failure after which another quorum starts': async ({ cluster }) => {
    await withEachVictim(await cluster(), async (victim, others, made) => {
      const absent = others.at(-1)!
      await absent.crash()
      await made.order(victim)
      await Promise.all([victim, ...others].map((node) => node.crash()))
      await Promise.all(others.map((node) => node.start()))
      await made.order(absent)
      await victim.start()
    })
  },

  'a restored node does not form a quorum with one that has missed blocks': async ({ cluster }) => {
    const running = await cluster()
    const [witness, restored, absent] = [running.node(0), running.node(1), running.node(2)]
    const made = new Submissions(running)
    await made.verify()
    await absent.crash()
    await made.order(witness)
    // A correct protocol is expected to wait for the witness.
    const grace = await graceOf(
      undefined,
      () => made.order(witness),
      () => {},
    )
    await Promise.all([witness.crash(), restored.crash()])
    await Promise.all([absent.start(), restored.restore()])
    await grace(made.attempt(absent))
    await witness.start()
    // Some protocols need an operator to make the restored node a voter again.
    await made.verify(running.nodes.filter((node) => node !== restored))
  },
}

/** The rules for the members that ordinary traffic does not reach. */
export const memberTests: Rules<Subject> = {
  'a node that orders is a consenter, and is ready': async ({ cluster }) => {
    const running = await cluster()
    await new Submissions(running).verify()
    const node = running.nodes.at(-1)!
    for (const { identity } of genesisNodes(running.names))
      assert.equal(node.consenter.isConsenter(node.host.config.ordering, identity), true)
    // The reason may lag, as until the next heartbeat.
    while (node.service!.notReadyReason !== undefined)
      await awaiting(
        'notReadyReason to be undefined',
        running.envelope('again').then((each) => node.submit(each)),
      )
  },

  'receive does not throw, and ordering goes on, whatever a stranger sends': async ({ cluster }) => {
    const running = await cluster()
    const random = new RandomData('messages')
    const { name, identity } = genesisNodes(['stranger'])[0]!
    for (const { service } of running.nodes)
      for (let size = 0; size < 50; size++) service!.receive(name, random.bytes(size), identity)
    await new Submissions(running).verify()
  },

  'a config update whose caller aborts neither stalls nor forks the chain': async ({ cluster }) => {
    const running = await cluster()
    const node = running.node(0)
    const abort = new AbortController()
    const proceed = await node.hold(await running.configUpdate(node, 7), abort.signal)
    const settled = Promise.allSettled([proceed()])
    abort.abort()
    await settled
    await new Submissions(running).verify()
  },

  'ordinary blocks have the same generation on every node': async ({ cluster }) => {
    const running = await cluster()
    if (running.node(0).consenter.generationOf === undefined) throw new NotApplicable('the consenter has no generationOf')
    const made = new Submissions(running)
    const generations = new Set<number | undefined>()
    for (let round = 0; round < 2; round++) {
      await made.verify()
      for (const { consenter, host } of running.nodes) generations.add(consenter.generationOf!(host.config.ordering, host.tip))
    }
    assert.equal(generations.size, 1, `the generations are ${[...generations].join(', ')}, although there was no recovery`)
  },

  'preflight settles when its signal aborts': async ({ cluster }) => {
    const node = (await cluster()).node(0)
    if (node.consenter.preflight === undefined) throw new NotApplicable('the consenter has no preflight')
    const abort = new AbortController()
    const settled = Promise.allSettled([node.preflight(abort.signal)])
    abort.abort()
    await settled
  },

  'forget leaves other channels alone': needs('forget', async ({ cluster }) => {
    const running = await cluster()
    if (running.node(0).consenter.forget === undefined) throw NotTested.without('forget')
    const made = new Submissions(running)
    await made.verify()
    for (const { consenter } of running.nodes) await consenter.forget!(CHANNEL.slice(0, -1))
    await running.stop()
    await running.start()
    await made.verify()
  }),

  'stopping a service again does nothing': async ({ cluster }) => {
    const running = await cluster()
    await running.stop()
    for (const { service } of running.nodes) await service!.stop()
  },
}
