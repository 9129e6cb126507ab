import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { HEDDLE } from '../support/processes.ts'
import type { FatalBlockPlan, FatalBlockReport } from './fatal-block-child.ts'

const CHILD = new URL('./fatal-block-child.ts', import.meta.url)

it.each(['validation', 'state'] as const)(
  'a block that kills a peer in %s halts only its channel, until a retry',
  async (diesIn) => {
    using temporary = mkdtempDisposableSync(join(tmpdir(), 'heddle-fatal-'))
    const folder = join(temporary.path, 'data')
    const start = (plan: Omit<FatalBlockPlan, 'folder'>) =>
      Child.node('the network', CHILD, [JSON.stringify({ folder, ...plan })])
    const report = async (plan: Omit<FatalBlockPlan, 'folder'>): Promise<FatalBlockReport> =>
      JSON.parse(await start(plan).output())

    for (const submits of [true, false, false]) expect(await start({ diesIn, submits }).exited).toBe('SIGKILL')

    const { halted, height, probes, metrics, endsWithInnocent } = await report({ diesIn })
    expect(endsWithInnocent).toBe(true)
    expect(halted).toMatchObject({ code: 'PEER_BLOCK_FATAL', message: expect.stringContaining(`before block ${height}:`) })
    expect(probes).toEqual({ '/healthz': 200, '/readyz': 503, '/readyz?partial': 200 })
    expect(metrics).toMatch(/^heddle_peer_halted\{.*channel="bad".*\} 1$/m)

    const config = join(temporary.path, 'network.yaml')
    writeFileSync(config, JSON.stringify({ organizations: ['Org1'], channels: { bad: {}, good: {} } }))
    const command = /`heddle (.*)`/.exec(halted!.message)![1]!.split(' ')
    expect(await Child.node('heddle', HEDDLE, [...command, '-c', config]).output()).toContain(`block ${height} of channel bad`)

    const repaired = await report({})
    // The fatal block, and the one that the child adds.
    expect([repaired.halted, repaired.height]).toEqual([undefined, height + 2])
  },
)
