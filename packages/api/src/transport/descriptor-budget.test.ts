import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { countOpenFiles, openFileLimit } from '../config/open-file-limit.ts'
import { DescriptorBudget } from './descriptor-budget.ts'

/** A process that may have 1,024 descriptors, of which some are files. Each connection is named after its caller. */
function processWith(files: number, limit = 1_024) {
  const open = new Set<{ readonly id: string }>()
  const budget = new DescriptorBudget({ openFileLimit: () => limit, countOpenFiles: () => files + open.size })
  return {
    connect(pool: 'anonymous' | 'members', id: string, count: number): void {
      for (let i = 0; i < count; i++) {
        const connection = { id }
        open.add(connection)
        budget.hold(pool, { mspId: pool === 'members' ? 'Org1MSP' : id, id }, () => open.delete(connection))
      }
    },
    counts: () => Object.fromEntries([...Map.groupBy(open, ({ id }) => id)].map(([id, { length }]) => [id, length])),
  }
}

it('takes connections only from the client that leaks them, and leaves room for handshakes', () => {
  const { connect, counts } = processWith(50)
  connect('members', 'peer', 4)
  connect('members', 'leaking', 2_000)
  connect('anonymous', 'probe', 1)
  connect('anonymous', 'flood', 2_000)
  connect('members', 'late', 1)
  expect(counts()).toEqual({ peer: 4, leaking: 379, late: 1, probe: 1, flood: 127 })
})

it.each([
  { files: 50, connections: 512 },
  { files: 500, connections: 268 },
  { files: 800, connections: 128 },
])('allows $connections connections beside $files files', ({ files, connections }) => {
  const { connect, counts } = processWith(files)
  connect('anonymous', 'flood', 2_000)
  expect(counts()).toEqual({ flood: connections })
})

it('closes nothing on a system without a limit', () => {
  const { connect, counts } = processWith(50, Number.POSITIVE_INFINITY)
  connect('members', 'client', 2_000)
  connect('anonymous', 'flood', 2_000)
  expect(counts()).toEqual({ client: 2_000, flood: 2_000 })
})

it('finds the limit that a shell reports', () => {
  expect(openFileLimit()).toBe(Number(execFileSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' })) || Number.POSITIVE_INFINITY)
  expect(countOpenFiles()).toBeGreaterThan(2)
})
