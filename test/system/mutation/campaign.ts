import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Child } from '../../../packages/testkit/src/child.ts'
import { type Mutant, mutantsOf } from './mutants.ts'
import { REFERENCES, urlOf } from './references.ts'

/** A mutant hangs if a rule outlasts this time and then `CONTROL_RUNS` runs on the original, which a busy machine slows down as well. */
const HANG_MS = 5000
const CONTROL_RUNS = 3
/** Keeps the deadlines of the suites, which take no account of load, from killing a mutant. */
const NO_DEADLINE = { HEDDLE_CONFORMANCE_TIMEOUT_MS: '3600000' }

type FileMutant = Mutant & { readonly file: string }

/** Returns the mutants of a reference. A sample is chosen by hash, so that an edit elsewhere in the file changes little of it. */
export function sampleOf(name: string): FileMutant[] {
  const { files, sample } = REFERENCES[name]!
  return files
    .flatMap((file) => mutantsOf(readFileSync(urlOf(file), 'utf8')).map((mutant) => ({ ...mutant, file })))
    .sort((a, b) => Buffer.compare(hash('sha256', a.change, 'buffer'), hash('sha256', b.change, 'buffer')))
    .slice(0, sample)
}

/** A process that runs the rules of one reference. It is replaced after a crash or a hang. */
class Runner {
  private readonly name: string
  private child: Child | undefined

  constructor(name: string) {
    this.name = name
  }

  /** Resolves with the titles of the rules. */
  async load(mutant: Partial<FileMutant>): Promise<string[]> {
    // What the previous mutant has left running may still end the process.
    const titles = await this.child?.request<string[]>(mutant).catch(() => this.child!.kill())
    if (titles !== undefined) return titles
    this.child = Child.node('the suite', new URL('./run-suite.ts', import.meta.url), [this.name], {
      ipc: 'json',
      env: NO_DEADLINE,
    })
    return this.child.request(mutant)
  }

  /** Resolves with `passed`, or with why the rule failed or the process ended. */
  run(rule: string): Promise<string> {
    return this.child!.request<string>(rule, undefined, Number.POSITIVE_INFINITY).catch(String)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.child?.kill()
  }
}

/** Yields each mutant's change, with the rule that kills it, if any. */
export async function* verdicts(name: string, mutants: readonly FileMutant[]): AsyncIterable<[string, string | undefined]> {
  const { hangMs = HANG_MS } = REFERENCES[name]!
  await using original = new Runner(name)
  await using runner = new Runner(name)

  async function breaks(rule: string, mutant: FileMutant, isRepeat = false): Promise<boolean> {
    let outcome: string | undefined
    await Promise.race([runner.run(rule).then((result) => (outcome = result)), sleep(hangMs, undefined, { ref: false })])
    for (let i = 0; i < CONTROL_RUNS && outcome === undefined; i++) assert.equal(await original.run(rule), 'passed')
    if (outcome === 'passed') return false
    if (outcome === undefined) return runner[Symbol.asyncDispose]().then(() => true)
    // A failure must repeat, because load can also make a plugin's own timeouts expire.
    return isRepeat || runner.load(mutant).then(() => breaks(rule, mutant, true))
  }

  let rules = await original.load({})
  for (const rule of rules) assert.equal(await original.run(rule), 'passed')
  for (const mutant of mutants) {
    await runner.load(mutant)
    let killer: string | undefined
    for (const rule of rules) if (killer === undefined && (await breaks(rule, mutant))) killer = rule
    // A rule that has killed one mutant is likely to kill the next.
    if (killer !== undefined) rules = [...new Set([killer, ...rules])]
    yield [mutant.change, killer]
  }
}
