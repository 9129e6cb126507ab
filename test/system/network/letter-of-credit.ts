import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { seededRandom } from '@heddle/sdk'
import { Child } from '../../../packages/testkit/src/child.ts'
import { CampaignNetwork, type Layout } from '../support/faults/campaign-network.ts'
import { keepsFolders } from '../support/settings.ts'

const repoPath = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const EXAMPLE = 'examples/letter-of-credit'
/** The maximum number of scenario steps between two kills. A letter takes about eight. */
const MAX_STEPS_BETWEEN_KILLS = 8
/** The scenario continues while an orderer is down, and needs enough letters to outlast the last kill. */
const LETTERS_PER_KILL = 10
/** The maximum delay between a step and the kill. Most steps take longer, so the kill hits one in flight. */
const MAX_KILL_DELAY_MS = 40
/** The maximum time for which a killed process stays down. */
const MAX_DOWNTIME_MS = 200
/** The number of steps that the scenario may run while a process restarts. Then it is paused. */
const MAX_STEPS_DURING_RESTART = 25

const LAYOUT = {
  organizations: ['ImporterBank', 'ExporterBank', 'Carrier'],
  together: ['peer0.exporterbank', 'peer0.carrier'],
  settings: {
    channels: { trade: {} },
    chaincodes: {
      letters: {
        module: repoPath(`${EXAMPLE}/dist/chaincode.js`),
        endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')",
        version: '1',
      },
    },
  },
} as const

/**
 * Runs the example once in a client process, while each node process is killed and restarted `times` times, one at a time. The example
 * deploys its chaincode and checks its own results, so it takes the place of a campaign's load.
 */
export async function lettersUnderKills(ordering: Layout, times: number, seed: string): Promise<string> {
  await using cleanup = new AsyncDisposableStack()
  const network = cleanup.adopt(await CampaignNetwork.prepare({ ...ordering, ...LAYOUT }), (each) => each.close(keepsFolders))
  await network.start(...network.processes)
  const random = seededRandom(seed)
  const left = Array.from({ length: times }, () => network.processes).flat()
  const letters = await writeLetters(network.folder, left.length * LETTERS_PER_KILL)
  const args = ['--client', '--config', network.config, '--letters', letters]
  const options = { env: { NO_COLOR: '1' }, stderr: 'inherit' } as const
  const scenario = cleanup.use(Child.node('the client', repoPath(`${EXAMPLE}/dist/main.js`), args, options))
  const output = new ScenarioOutput(scenario)
  while (left.length > 0) {
    await output.steps(1 + Math.floor(random.float() * MAX_STEPS_BETWEEN_KILLS))
    await pause(random.float() * MAX_KILL_DELAY_MS)
    if (output.hasEnded) break
    const [victim = ''] = left.splice(Math.floor(random.float() * left.length), 1)
    await network.kill(victim)
    await pause(random.float() * MAX_DOWNTIME_MS)
    const starting = network.start(victim)
    await Promise.race([starting, output.steps(MAX_STEPS_DURING_RESTART)])
    // Pause the client, so that a slow start does not let the scenario finish before all kills.
    scenario.signal('SIGSTOP')
    await starting
    scenario.signal('SIGCONT')
  }
  const status = await scenario.exited
  if (status !== 0) throw new Error(`the scenario exited with status ${status}:\n${output.failures()}`)
  if (left.length > 0) throw new Error(`the scenario finished before the last ${left.length} kills`)
  const height = await network.level()
  await network.stopAndCheck(height)
  return `${output.count} steps in ${height} blocks`
}

/** Writes `count` letters modeled on the example's file, with amounts small enough that the accounts do not run out. */
async function writeLetters(folder: string, count: number): Promise<string> {
  const { accounts, letters } = JSON.parse(await readFile(repoPath(`${EXAMPLE}/letters.json`), 'utf8'))
  const many = Array.from({ length: count }, (_, index) => {
    const { amendTo, ...model } = letters[index % letters.length]
    const small = { ...model, id: `LC-${3000 + index}`, amount: 10_000 + index }
    return amendTo === undefined ? small : { ...small, amendTo: 9_000 + index }
  })
  const file = join(folder, 'letters.json')
  await writeFile(file, JSON.stringify({ accounts, letters: many }))
  return file
}

/** Tracks the steps that the scenario has printed. */
class ScenarioOutput {
  count = 0
  hasEnded = false
  private readonly lines: string[] = []
  private wake: () => void = () => {}

  constructor(scenario: Child) {
    scenario.onLine((line) => {
      this.lines.push(line)
      if (!/^(ok|refused|FAILED) /.test(line)) return
      this.count++
      this.wake()
    })
    void scenario.exited.then(() => {
      this.hasEnded = true
      this.wake()
    })
  }

  /** Resolves after this many more steps, or when the scenario exits. */
  async steps(more: number): Promise<void> {
    const goal = this.count + more
    while (this.count < goal && !this.hasEnded)
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
  }

  /** Returns the failed steps and the last lines of output. */
  failures(): string {
    const failed = this.lines.flatMap((line, i) => (line.startsWith('FAILED') ? [line, this.lines[i + 1] ?? ''] : []))
    return [...failed, ...this.lines.slice(-6)].join('\n')
  }
}
