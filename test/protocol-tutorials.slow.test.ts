// Runs the commands in the README of the Tendermint example. test/system/tutorials runs the tutorial on Paxos.
// @module-tag extended
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'

const path = (relative: string): string => fileURLToPath(new URL(`../${relative}`, import.meta.url))

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-tutorial-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

function run(cwd: string, program: string, ...args: string[]): Promise<{ status: unknown; stdout: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [path(program), ...args], { cwd, maxBuffer: 1 << 28 }, (error, stdout) =>
      resolve({ status: error?.code ?? 0, stdout }),
    )
  })
}

/** Runs a subcommand of `heddle plugin` in a temporary folder. */
async function plugin(...args: string[]) {
  return run(await temporaryFolder(), 'packages/cli/dist/main.js', 'plugin', ...args, '--jobs', '1', '--html', 'diagram.html')
}

/** Runs the letter of credit on a new data folder, and returns its report. */
async function story(...options: string[]) {
  const folder = await temporaryFolder()
  const config = join(folder, 'network.yaml')
  const text = await readFile(path('examples/letter-of-credit/network.yaml'), 'utf8')
  await writeFile(config, text.replace('./dist', path('examples/letter-of-credit/dist')))
  return JSON.parse(
    (await run(folder, 'examples/letter-of-credit/dist/main.js', '--config', config, '--json', ...options)).stdout,
  )
}

describe('Tendermint', () => {
  const file = (name: string): string => path(`examples/byzantine-ordering/${name}`)

  it('the first attempt forks in the steps that the tutorial shows, and the corrected protocol does not', async () => {
    const replay = ['--replay', file('test/missing-lock.json')]
    const [, steps] = /```text\n(The consenters.*?)…\n```/s.exec(await readFile(file('README.md'), 'utf8'))!
    expect(await plugin('fuzz', file('dist/first-attempt.js'), ...replay)).toEqual({
      status: 1,
      stdout: expect.stringContaining(steps!),
    })
    expect(await plugin('fuzz', file('dist/index.js'), ...replay)).toMatchObject({ status: 0 })
  })

  it('the protocol has at most 400 lines', async () => {
    const texts = await Promise.all(['tendermint', 'index'].map((name) => readFile(file(`src/${name}.ts`), 'utf8')))
    expect(texts.join('').split('\n').length).toBeLessThanOrEqual(400)
  })

  it('the protocol passes the simulator', async () => {
    const { stdout } = await plugin('simulate', file('dist/index.js'), '--seeds', '0..4', '--json')
    expect(JSON.parse(stdout)).toMatchObject({ seeds: 4, violations: [] })
  })

  it('the letter of credit migrates to it from solo and from BFT, and has the same result', async () => {
    const { contentHash } = await story()
    const tendermint = file('dist/index.js')
    expect(await story('--migrate', `${tendermint},bft,${tendermint}`)).toMatchObject({
      verified: true,
      migrations: 3,
      ordering: 'tendermint',
      orderers: 4,
      contentHash,
    })
  })
})
