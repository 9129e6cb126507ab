// The `heddle` command and other programs, each as a new process.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { appendFile, cp, mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { Child } from '../../../packages/testkit/src/child.ts'
import { CLI } from '../../gateway/network-of-processes.ts'
import { endedCpuTime } from '../cpu-time.ts'
import { type Input, type Row, textOf, timedBy } from '../row.ts'
import { heddleNetwork } from '../served-networks.ts'

/** Runs Node.js, and checks that it prints a text. */
const node = (cwd: string, expected: string, ...args: string[]) =>
  timedBy(endedCpuTime, async () => {
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd })
    assert.ok(stdout.includes(expected), stdout)
  })

function command(
  name: string,
  argsOf: (key: string, value: string, id: string) => readonly [expected: string, ...string[]],
): Row {
  return {
    name: `heddle ${name}`,
    baseline: 'a process that makes one TLS request',
    sizes: [1_000, 10_000],
    isFlat: true,
    async prepare(input) {
      const { network, connect } = await heddleNetwork(input)
      const [key, value] = [`k${textOf(input.random, 8)}`, `v${textOf(input.random, input.size)}`]
      const { transactionId } = await (await connect.contract.submitAsync('put', key, value)).getStatus()
      const [expected, ...args] = argsOf(key, value, transactionId)
      const { host, port, ca, servername } = network.plan.peers[0]!
      const request = `const session = require('node:http2').connect('https://${host}:${port}', ${JSON.stringify({ ca, servername })})
        session.request({ ':method': 'POST' }).on('response', () => (console.log('answered'), session.destroy())).end()`
      const heddle = [join(input.checkout, CLI), ...name.split(' '), ...args, '--config', 'network.json']
      return [node(network.folder, expected, ...heddle), node(network.folder, 'answered', '-e', request)]
    },
  }
}

/** Creates a starter project whose contract imports `size` further files. */
async function starter({ checkout, project, size }: Input): Promise<string> {
  const folder = await mkdtemp(join(project, 'starter-'))
  await cp(join(checkout, 'packages/cli/templates/starter/src/contract.ts'), join(folder, 'src/contract.ts'))
  const compilerOptions = {
    module: 'nodenext',
    strict: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    skipLibCheck: true,
    types: ['node'],
  }
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['src'] }))
  await writeFile(join(folder, 'package.json'), JSON.stringify({ name: 'assets', type: 'module', main: 'src/contract.ts' }))
  for (let i = 0; i < size; i++) {
    await writeFile(join(folder, `src/part${i}.ts`), `export const part: number = ${i}\n`)
    await appendFile(join(folder, 'src/contract.ts'), `import './part${i}.ts'\n`)
  }
  return folder
}

const IMPORT = ['imported', '-e', "import('./src/contract.ts').then(() => console.log('imported'))"] as const
const FIRST_COMMIT = `import { createNetwork } from '@heddle/sdk'
  import chaincode from './src/contract.ts'
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { assets: { chaincode } } })
  await network.gateway('Org1').contract(chaincode).submit.create({ id: 'kite', color: 'red' })
  console.log('committed')`

export default [
  command('query', (key, value) => [value, 'kv', 'get', key]),
  command('submit', (key, value) => [key, 'kv', 'put', key, value]),
  command('status', () => ['can commit: yes']),
  command('tx trace', (_key, _value, id) => ['validate', id]),
  command('state get', (key, value) => [value, 'kv', key]),
  {
    name: "a test's first commit (source files)",
    baseline: 'a process that imports the contract',
    sizes: [2, 20],
    async prepare(input) {
      const folder = await starter(input)
      return [node(folder, 'committed', '--input-type=module', '-e', FIRST_COMMIT), node(folder, ...IMPORT)]
    },
  },
  {
    name: 'a reload in heddle dev, elapsed (source files)',
    baseline: 'a process that imports the contract',
    sizes: [2, 20],
    async prepare(input) {
      const folder = await starter(input)
      const dev = input.stack.use(
        Child.node('heddle dev', join(input.checkout, CLI), ['dev', '--any-ports', '--json'], { cwd: folder }),
      )
      await dev.waitForLine((line) => line.includes('"event":"ready"'))
      async function reload(): Promise<void> {
        const done = dev.waitForLine((line) => /"event":"(deployed|failed)"/.test(line))
        await appendFile(join(folder, 'src/contract.ts'), `// ${textOf(input.random, 8)}\n`)
        assert.match(await done, /"deployed"/)
      }
      return [timedBy(() => performance.now(), reload), timedBy(() => performance.now(), node(folder, ...IMPORT))]
    },
  },
] satisfies Row[]
