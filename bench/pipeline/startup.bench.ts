// Measures from outside how long a new process takes to commit in a test's network, and how long `heddle dev` takes to be ready.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { runBenchmark } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'
import { compare, optionChecks, type Subject } from '../gateway/comparison.ts'
import { CLI, THIS_CHECKOUT } from '../gateway/network-of-processes.ts'

const USAGE = `usage: npm run bench -- startup [OPTION...]
  --against CHECKOUT  the built checkout to compare with (default: an empty program)
  --rounds N          the number of starts of each program (default: 11)
  --json              print one JSON object`

const FILES = {
  'package.json': '{ "name": "kv", "version": "1.0.0", "type": "module", "main": "kv.js" }',
  'empty.js': "console.log('ready')",
  'kv.js': `import { defineChaincode } from '@heddle/sdk'
export default defineChaincode({ put: (stub) => stub.putState('a', '1') })`,
  'test.ts': `import { createNetwork } from '@heddle/sdk'
import chaincode from './kv.js'
await using network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { kv: { chaincode } } })
await network.gateway('Org1').contract('kv').submit('put')
console.log('ready')`,
}

/** Returns the milliseconds until a program says that it is ready. */
async function timeOf(cwd: string, script: string, ...args: string[]): Promise<number> {
  const from = performance.now()
  await using child = Child.node(script, script, args, { cwd })
  await child.waitForLine((line) => line === 'ready' || line.includes('"event":"ready"'))
  return performance.now() - from
}

/** The project is inside the checkout, so that it imports that checkout's packages. */
function subject({ name, checkout }: { name: string; checkout: string }): Subject {
  mkdirSync(join(checkout, '.cache'), { recursive: true })
  const folder = mkdtempSync(join(checkout, '.cache', 'startup-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  for (const [file, text] of Object.entries(FILES)) writeFileSync(join(folder, file), text)
  return {
    name,
    async measure(say) {
      const times = {
        'first-commit': await timeOf(folder, 'test.ts'),
        'dev-ready': await timeOf(folder, join(checkout, CLI), 'dev', '--any-ports', '--json'),
        'empty-program': await timeOf(folder, 'empty.js'),
      }
      say(`${Object.values(times).map(Math.round).join(', ')} ms`)
      return Object.entries(times).map(([metric, value]) => ({ metric, unit: 'ms', value }))
    },
  }
}

const { values: options } = parseArgs({
  options: {
    against: { type: 'string' },
    rounds: { type: 'string', default: '11' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const check = optionChecks(USAGE, options.help)
const rounds = check.count('rounds', options.rounds)
const reference = options.against === undefined ? undefined : subject(check.checkout(options.against))
await runBenchmark('startup', (say) =>
  compare(subject({ name: 'this checkout', checkout: THIS_CHECKOUT }), reference, rounds, say, {
    'first-commit': 'empty-program',
    'dev-ready': 'empty-program',
  }),
)
