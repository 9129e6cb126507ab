/**
 * `npm run test:packages`: tests the packed packages as their users get them, in projects outside the repository. It needs only
 * npm's registry. Arguments select the checks whose titles contain one of them; `--keep` keeps the projects.
 */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { consumerChecks } from './consumer.ts'
import { pluginChecks } from './generated-plugins.ts'
import { lintChecks } from './lint.ts'
import { readmeExamples } from './readme-examples.ts'
import { pack } from './workspace.ts'

const args = process.argv.slice(2)
const filters = args.filter((arg) => !arg.startsWith('--'))
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'heddle-packages-')))
if (args.includes('--keep')) console.log(`the projects are in ${folder}`)
else process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))

const workspace = await pack(folder)
const { checks: examples, installed } = readmeExamples(workspace)
const queue = [
  ...examples,
  ...consumerChecks(workspace, installed),
  ...pluginChecks(workspace, installed),
  ...lintChecks(workspace),
].filter(({ title }) => filters.length === 0 || filters.some((filter) => title.includes(filter)))
let [passed, failed] = [0, 0]

async function worker(): Promise<void> {
  for (let check = queue.shift(); check !== undefined; check = queue.shift()) {
    const started = performance.now()
    try {
      await check.run()
      passed++
      console.log(`ok   ${check.title} (${((performance.now() - started) / 1000).toFixed(1)} s)`)
    } catch (error) {
      failed++
      console.log(`FAIL ${check.title}\n${(error as Error).message.replace(/^/gm, '     ')}`)
    }
  }
}

// One more than there are cores, because installs and tests also wait.
await Promise.all(Array.from({ length: availableParallelism() + 1 }, worker))
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 && passed > 0 ? 0 : 1
