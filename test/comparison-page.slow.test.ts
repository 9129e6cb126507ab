// @module-tag extended
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Child } from '../packages/testkit/src/child.ts'
import { GUIDE, sectionsOf, withSections } from './comparison-page.ts'
import { root } from './source-tree.ts'

const heddle = (...args: string[]) =>
  Child.node('heddle', join(root, 'packages/cli/dist/main.js'), ['plugin', 'compare', ...args]).output()

it('the guide to choosing consensus has what the command measures; if not, run `npm run docs:comparison`', async () => {
  const page = readFileSync(join(root, GUIDE), 'utf8')
  const sections = sectionsOf(JSON.parse(await heddle('--scenario', 'crashed-leader', '--json')))
  expect(Object.keys(sections)).toEqual(['crashed-leader', 'model'])
  expect(page).toBe(withSections(page, sections))
  expect(page).not.toMatch(/-->\n<!-- end/)
})

it('the command takes options of a plugin and a matrix of regions', async () => {
  const conditions = [
    '--latency',
    '{"eu":[1,40],"us":[40,1]}',
    '--fault',
    'crashed-follower',
    '--nodes',
    '3',
    '--duration',
    '500',
    '--seeds',
    '2',
  ]
  const table = await heddle('raft={"heartbeat":50}', 'bft', ...conditions)
  expect(table).toMatch(/nodes in eu, us, up to 40 ms apart/)
  expect(table).toMatch(/raft=\{"heartbeat":50\} +3 +yes +yes +\d/)
  expect(table).toContain('the seeds 1 to 2')
  expect(table).toContain('bft: skipped: it needs at least 4 nodes')
})
