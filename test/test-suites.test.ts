import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { filesBelow, root } from './source-tree.ts'

/** Returns the files that vitest selects with the `--project` option of a task in scripts/run.mjs. */
async function filesRunBy(task: string): Promise<string[]> {
  const script = readFileSync(join(root, 'scripts/run.mjs'), 'utf8')
  const option = new RegExp(`^  '?${task}'?: \\{.*?'(--project=[^']+)'`, 'ms').exec(script)![1]!
  const args = ['node_modules/vitest/vitest.mjs', 'list', option, '--filesOnly', '--json']
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root })
  return (JSON.parse(stdout) as { file: string }[]).map(({ file }) => relative(root, file).replaceAll('\\', '/')).sort()
}

it('runs every test file exactly once: in test:slow or test:chaincode by its suffix, and otherwise in npm test', async () => {
  const files = filesBelow('.').filter((path) => path.endsWith('.test.ts'))
  const [fast, slow, chaincode] = await Promise.all([filesRunBy('test'), filesRunBy('test:slow'), filesRunBy('test:chaincode')])
  expect(fast).toEqual(files.filter((path) => !/\.(slow|chaincode)\.test\.ts$/.test(path)))
  expect(slow).toEqual(files.filter((path) => path.endsWith('.slow.test.ts')))
  expect(chaincode).toEqual(files.filter((path) => path.endsWith('.chaincode.test.ts')))
})
