import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { filesBelow, root } from './source-tree.ts'

/** Returns the files that vitest selects with the `--project` options of a task in scripts/run.mjs. */
async function filesRunBy(task: string): Promise<string[]> {
  const script = readFileSync(join(root, 'scripts/run.mjs'), 'utf8')
  const line = new RegExp(`^  '?${task}'?: \\{.*?('--project=[^\\n]+)`, 'ms').exec(script)![1]!
  const args = ['node_modules/vitest/vitest.mjs', 'list', ...line.match(/--project=[^']+/g)!, '--filesOnly', '--json']
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root })
  return (JSON.parse(stdout) as { file: string }[]).map(({ file }) => relative(root, file).replaceAll('\\', '/')).sort()
}

it('runs every test file exactly once: in the test:* script that its suffix names, and otherwise in npm test', async () => {
  const files = filesBelow('.').filter((path) => path.endsWith('.test.ts'))
  const taskOf = (path: string): string =>
    path.endsWith('.soak.test.ts')
      ? 'soak'
      : ['test', ...(/\.(slow|chaincode|browser|system|fabric|cluster)\.test\.ts$/.exec(path)?.slice(1) ?? [])].join(':')
  await Promise.all(
    [...Map.groupBy(files, taskOf)].map(async ([task, expected]) => expect(await filesRunBy(task), task).toEqual(expected)),
  )
})
