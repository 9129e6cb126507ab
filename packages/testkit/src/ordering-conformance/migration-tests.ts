import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { OrderError } from '@heddle/consensus-kit'
import { awaiting } from '../wait.ts'
import type { Cluster, ClusterNode, ClusterOptions } from './cluster.ts'
import { textsOf } from './plain-envelope.ts'

type Test = (subject: { cluster(given: Pick<ClusterOptions, 'startsWith'>): Promise<Cluster> }) => Promise<void>

const RETRY_INTERVAL_MS = 5

/** Submits until the envelope is ordered. Just after a handover, the next plugin may still be starting. */
async function submit(node: ClusterNode, envelope: Uint8Array): Promise<number> {
  for (;;) {
    try {
      return (await node.submit(envelope)).blockNumber
    } catch (error) {
      if (!(error instanceof OrderError) || error.duty !== 'retry' || node.host.status().halted !== undefined) throw error
      await awaiting(`${node.name} to order an envelope; the last attempt failed with ${error}`, sleep(RETRY_INTERVAL_MS))
    }
  }
}

/** Enters maintenance mode, hands over and leaves maintenance mode. */
async function migrate(cluster: Cluster, to: 'subject' | 'partner', beforeHandover?: () => Promise<void>): Promise<void> {
  const node = cluster.node(0)
  await submit(node, await cluster.maintenanceUpdate(node, true))
  await beforeHandover?.()
  await submit(node, await cluster.handoverUpdate(node, to))
  await submit(node, await cluster.maintenanceUpdate(node, false))
}

/** Orders one envelope through each node, and returns their texts. */
async function order(cluster: Cluster, prefix: string): Promise<string[]> {
  for (const node of cluster.nodes) await submit(node, await cluster.envelope(`${prefix}-${node.name}`))
  return cluster.names.map((name) => `${prefix}-${name}`)
}

/** Asserts that all nodes have the same chain, which holds exactly these envelopes. */
async function assertChain(cluster: Cluster, texts: readonly string[]): Promise<void> {
  const last = await cluster.settled()
  const chains = await Promise.all(cluster.nodes.map((node) => node.blocks(last)))
  for (const blocks of chains) {
    // A plugin that retries internally may order an envelope twice in a row.
    assert.deepEqual(
      textsOf(blocks).filter((text, i, all) => text !== all[i - 1]),
      texts,
    )
    assert.deepEqual(blocks.at(-1)!.hash(), chains[0]!.at(-1)!.hash())
  }
}

async function powerFailure(cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.crash()))
  await cluster.start()
}

/** Migrations between the plugin under test and a partner plugin. */
export const migrationTests: Readonly<Record<string, Test>> = {
  'takes over a chain from another plugin, and resumes it after a power failure': async ({ cluster }) => {
    const running = await cluster({ startsWith: 'partner' })
    const before = await order(running, 'before')
    await migrate(running, 'subject', () => running.node(0).preflight())
    const after = await order(running, 'after')
    await powerFailure(running)
    await assertChain(running, [...before, ...after, ...(await order(running, 'restarted'))])
  },

  'hands over a chain to another plugin, and adds nothing afterward': async ({ cluster }) => {
    const running = await cluster({ startsWith: 'subject' })
    const before = await order(running, 'before')
    await migrate(running, 'partner')
    const after = await order(running, 'after')
    await powerFailure(running)
    await assertChain(running, [...before, ...after, ...(await order(running, 'restarted'))])
  },

  'takes back a chain that it has handed over, without its earlier state': async ({ cluster }) => {
    const running = await cluster({ startsWith: 'subject' })
    const texts = await order(running, 'first')
    for (const [round, to] of (['partner', 'subject', 'partner', 'subject'] as const).entries()) {
      await migrate(running, to)
      texts.push(...(await order(running, `round${round}`)))
      // Once from the state in memory, and once from the state on disk.
      if (round === 2) await powerFailure(running)
    }
    await assertChain(running, texts)
  },
}

export const multiNodeMigrationTests: Readonly<Record<string, Test>> = {
  'a node that missed the handover gets across it after the others have stopped this plugin': async ({ cluster }) => {
    const running = await cluster({ startsWith: 'subject' })
    const absent = running.nodes.at(-1)!
    const before = await order(running, 'before')
    await absent.stop()
    await migrate(running, 'partner')
    await absent.start()
    await absent.blocks(running.node(0).host.height - 1)
    await assertChain(running, [...before, ...(await order(running, 'after'))])
  },
}
