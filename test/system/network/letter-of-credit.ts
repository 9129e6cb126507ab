import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, prepareNetwork } from '@heddle/sdk'
import { Child } from '../../../packages/testkit/src/child.ts'
import { type Layout, layOutLetters } from './layout.ts'
import { NodeProcess } from './node-process.ts'

const repoPath = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const EXAMPLE = 'examples/letter-of-credit'
const CHANNEL = 'trade'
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

/** The relevant fields of `heddle verify --json`. */
interface Verified {
  readonly verified: boolean
  readonly contentHash: string
  readonly commitHash: string
  readonly blocks: number
}

/**
 * The letter of credit on five processes: three orderers and the two banks' peers. The carrier's peer shares a bank's
 * process.
 */
export class LettersOnProcesses {
  private readonly layout: Layout
  private readonly processes: readonly NodeProcess[]
  /** Returns a number in [0, 1). */
  private readonly random: () => number

  private constructor(layout: Layout, random: () => number) {
    const { config, orderers, peers } = layout
    const [importer, exporter, carrier] = peers
    this.layout = layout
    this.random = random
    this.processes = [...orderers.map((name) => [name]), [importer!], [exporter!, carrier!]].map(
      (nodes) => new NodeProcess(config, nodes),
    )
  }

  static async start(ordering: string, orderers: number, random: () => number): Promise<LettersOnProcesses> {
    const layout = await layOutLetters(ordering, orderers, repoPath(`${EXAMPLE}/dist/chaincode.js`))
    await prepareNetwork(await loadConfigFile(layout.config))
    const letters = new LettersOnProcesses(layout, random)
    await Promise.all(letters.processes.map((each) => each.start()))
    return letters
  }

  /**
   * Runs the scenario once in a client process, while each node process is killed and restarted `times` times, one at a
   * time. Resolves if the scenario ends as expected.
   */
  async run(times: number): Promise<string> {
    const victims = this.shuffled(Array.from({ length: times }, () => this.processes).flat())
    const letters = await this.lettersFile(victims.length * LETTERS_PER_KILL)
    const args = ['--client', '--config', this.layout.config, '--letters', letters]
    const scenario = Child.node('the client', repoPath(`${EXAMPLE}/dist/main.js`), args, {
      env: { NO_COLOR: '1' },
      stderr: 'inherit',
    })
    const output = new ScenarioOutput(scenario)
    let left = victims.length
    try {
      for (const victim of victims) {
        await output.steps(1 + Math.floor(this.random() * MAX_STEPS_BETWEEN_KILLS))
        await pause(this.random() * MAX_KILL_DELAY_MS)
        if (output.hasEnded) break
        await victim.kill()
        left--
        await pause(this.random() * MAX_DOWNTIME_MS)
        const starting = victim.start()
        await Promise.race([starting, output.steps(MAX_STEPS_DURING_RESTART)])
        // Pause the client, so that a slow start does not let the scenario finish before all kills.
        scenario.signal('SIGSTOP')
        await starting
        scenario.signal('SIGCONT')
      }
      const status = await scenario.exited
      if (status !== 0) throw new Error(`the scenario exited with status ${status}:\n${output.failures()}`)
      if (left > 0) throw new Error(`the scenario finished before the last ${left} kills`)
      return `${victims.length} kills: ${victims.map(({ name }) => name).join(', ')}; ${output.count} steps`
    } finally {
      await scenario.kill()
    }
  }

  /** Stops all processes and runs `heddle verify` on the ledger of each peer. */
  async verify(): Promise<string> {
    const { folder, peers, orderers } = this.layout
    const height = Math.max(
      ...(await Promise.all(this.processes.slice(0, orderers.length).map((each) => each.orderedHeight(CHANNEL)))),
    )
    await Promise.all(this.processes.slice(orderers.length).map((each) => each.reach(CHANNEL, height)))
    await Promise.all(this.processes.map((each) => each.stop()))
    const reports: Verified[] = []
    for (const peer of peers) {
      const args = ['verify', join(folder, 'data/nodes', peer), '--json']
      const stdout = await Child.node('heddle verify', repoPath('packages/cli/dist/main.js'), args).output()
      reports.push(JSON.parse(stdout) as Verified)
    }
    const [first] = reports
    for (const [index, report] of reports.entries()) {
      const { verified, contentHash, commitHash, blocks } = report
      if (!verified) throw new Error(`${peers[index]}: ${JSON.stringify(report)}`)
      if (contentHash !== first!.contentHash || commitHash !== first!.commitHash || blocks !== height)
        throw new Error(`the ledger of ${peers[index]} differs: ${JSON.stringify(report)}, not ${JSON.stringify(first)}`)
    }
    return `${reports.length} ledgers of ${height} blocks, commit hash ${first!.commitHash.slice(0, 16)}`
  }

  async end(keep: boolean): Promise<void> {
    await Promise.all(this.processes.map((each) => each.kill()))
    if (!keep) await rm(this.layout.folder, { recursive: true, force: true })
  }

  /** Writes `count` letters modeled on the example's file, with amounts small enough that the accounts do not run out. */
  private async lettersFile(count: number): Promise<string> {
    const { accounts, letters } = JSON.parse(await readFile(repoPath(`${EXAMPLE}/letters.json`), 'utf8'))
    const many = Array.from({ length: count }, (_, index) => {
      const { amendTo, ...model } = letters[index % letters.length]
      const small = { ...model, id: `LC-${3000 + index}`, amount: 10_000 + index }
      return amendTo === undefined ? small : { ...small, amendTo: 9_000 + index }
    })
    const file = join(this.layout.folder, 'letters.json')
    await writeFile(file, JSON.stringify({ accounts, letters: many }))
    return file
  }

  private shuffled<T>(items: readonly T[]): T[] {
    const left = [...items]
    return items.map(() => left.splice(Math.floor(this.random() * left.length), 1)[0]!)
  }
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

const pause = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds))
