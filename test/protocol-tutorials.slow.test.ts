// Runs the commands in the README of the Tendermint example. test/system/tutorials runs the tutorial on Paxos.
// @module-tag extended
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import type { Diagram } from '@heddle/testkit/simulator'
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

/** Runs `heddle plugin simulate` in a temporary folder, which it returns with the outcome. */
async function simulate(plugin: string, ...args: string[]) {
  const folder = await temporaryFolder()
  const command = ['plugin', 'simulate', plugin, '--jobs', '1', ...args]
  return { folder, ...(await run(folder, 'packages/cli/dist/main.js', ...command)) }
}

/** Simulates until a seed fails, and returns the rows that its page shows by default. */
async function diagramOf(plugin: string, seeds: string) {
  const { status, stdout } = await simulate(plugin, '--seeds', seeds, '--bail')
  const page = await readFile(/diagram: (.*)/.exec(stdout)![1]!, 'utf8')
  const { events }: Diagram = JSON.parse(/id="data">(.*)<\/script>/.exec(page)![1]!)
  return { status, text: events.flatMap(({ actor, text, isRoutine }) => (isRoutine ? [] : `${actor} ${text}`)).join('\n') }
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

  it('the first attempt can fork, and the diagram shows a locked node that votes for another value', async () => {
    const { status, text } = await diagramOf(file('dist/first-attempt.js'), '0..4')
    const [, block, first, second] = /one decision: for block (\d+), f faulty votes would decide both (\S+) .* and (\S+) /.exec(
      text,
    )!
    const steps = [
      `(?<node>orderer\\d) .*lockedRound=(?<round>\\d)`,
      `\\k<node> precommit height=${block} round=\\k<round> ${first} proof=`,
      `adversary could now decide ${first}`,
      `\\k<node> prevote height=${block} round=\\d ${second}`,
      `\\k<node> precommit height=${block} round=\\d ${second} proof=`,
    ]
    expect(status).toBe(1)
    expect(text).toMatch(new RegExp(steps.join('[^]*')))
    expect(text).toContain(`has saved state height=${block} state={`)
    expect(text).not.toMatch(/(has saved|restarts with).* bytes/)
  })

  it('the protocol has at most 400 lines', async () => {
    const texts = await Promise.all(['tendermint', 'index'].map((name) => readFile(file(`src/${name}.ts`), 'utf8')))
    expect(texts.join('').split('\n').length).toBeLessThanOrEqual(400)
  })

  it('the protocol passes the simulator', async () => {
    const { stdout } = await simulate(file('dist/index.js'), '--seeds', '0..4', '--json')
    expect(JSON.parse(stdout)).toMatchObject({ seeds: 4, violations: [] })
  })

  it('the letter of credit migrates to it from solo and from BFT, and has the same result', async () => {
    const { contentHash } = await story()
    const plugin = file('dist/index.js')
    expect(await story('--migrate', `${plugin},bft,${plugin}`)).toMatchObject({
      verified: true,
      migrations: 3,
      ordering: 'tendermint',
      orderers: 4,
      contentHash,
    })
  })
})
