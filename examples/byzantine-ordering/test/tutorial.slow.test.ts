// Runs the commands of the README.
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'

const path = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url))

function run(program: string, ...args: string[]): Promise<{ status: unknown; stdout: string }> {
  return new Promise((resolve) => {
    const options = { cwd: path('..'), maxBuffer: 1 << 28 }
    execFile(process.execPath, [path(program), ...args], options, (error, stdout) =>
      resolve({ status: error?.code ?? 0, stdout }),
    )
  })
}

const simulate = (...args: string[]) => run('../../../packages/cli/dist/main.js', 'plugin', 'simulate', ...args)

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-tendermint-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

it('the first attempt can fork, and the timeline shows a node that precommits both values', async () => {
  const { status, stdout } = await simulate('dist/first-attempt.js', '--seeds', '0..4', '--jobs', '1')
  const [, block, first, second] = /one decision: for block (\d+), f faulty votes would decide both (\S+) .* and (\S+) /.exec(
    stdout,
  )!
  const precommit = (value: string | undefined): string => `to \\S+ precommit height=${block} round=\\d ${value} proof=`
  expect(status).toBe(1)
  expect(stdout.slice(stdout.indexOf('timeline, '))).toMatch(
    new RegExp(`(orderer\\d) +${precommit(first)}[^]*\\1 +${precommit(second)}`),
  )
})

it('the protocol has at most 400 lines', async () => {
  const texts = await Promise.all(['tendermint', 'index'].map((name) => readFile(path(`../src/${name}.ts`), 'utf8')))
  expect(texts.join('').split('\n').length).toBeLessThanOrEqual(400)
})

it('the protocol passes the simulator', async () => {
  const { stdout } = await simulate('dist/index.js', '--seeds', '0..4', '--jobs', '1', '--json')
  expect(JSON.parse(stdout)).toMatchObject({ seeds: 4, violations: [] })
})

it('the letter of credit migrates to it from solo and from BFT, and has the same result', async () => {
  const story = async (...options: string[]) => {
    const config = join(await temporaryFolder(), 'network.yaml')
    const text = await readFile(path('../../letter-of-credit/network.yaml'), 'utf8')
    await writeFile(config, text.replace('./dist', path('../../letter-of-credit/dist')))
    return JSON.parse((await run('../../letter-of-credit/dist/main.js', '--config', config, '--json', ...options)).stdout)
  }
  const { contentHash } = await story()
  const plugin = path('../dist/index.js')
  expect(await story('--migrate', `${plugin},bft,${plugin}`)).toMatchObject({
    verified: true,
    migrations: 3,
    ordering: 'tendermint',
    orderers: 4,
    contentHash,
  })
})
