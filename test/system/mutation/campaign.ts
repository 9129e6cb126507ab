import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Child } from '../../../packages/testkit/src/child.ts'
import { type Mutant, mutantsOf } from './mutants.ts'
import { REFERENCES, urlOf } from './references.ts'

/** A mutant hangs if a rule outlasts this time and then `CONTROL_RUNS` runs on the original, which a busy machine slows down as well. */
const HANG_MS = 5000
const CONTROL_RUNS = 5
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

const start = (...args: string[]): Child =>
  Child.node('the suite', new URL('./run-suite.ts', import.meta.url), args, { ipc: 'json', env: NO_DEADLINE })

/** Resolves with `passed`, or with why the rule failed or the process ended. */
const run = (child: Child, rule: string): Promise<string> =>
  child.request<string>(rule, undefined, Number.POSITIVE_INFINITY).catch(String)

async function breaks(rule: string, mutant: Child, original: Child): Promise<boolean> {
  // A failure must repeat, because load can also make a plugin's own timeouts expire.
  for (let attempt = 0; attempt < 2; attempt++) {
    let outcome: string | undefined
    await Promise.race([run(mutant, rule).then((result) => (outcome = result)), sleep(HANG_MS, undefined, { ref: false })])
    for (let i = 0; i < CONTROL_RUNS && outcome === undefined; i++) assert.equal(await run(original, rule), 'passed')
    if (outcome === 'passed') return false
    if (outcome === undefined) break
  }
  return true
}

/** Yields each mutant's change, with the rule that kills it, if any. */
export async function* verdicts(name: string, mutants: readonly FileMutant[]): AsyncIterable<[string, string | undefined]> {
  await using original = start(name)
  let rules = await original.waitForMessage<string[]>()
  for (const rule of rules) assert.equal(await run(original, rule), 'passed')
  for (const { file, source, change } of mutants) {
    await using mutant = start(name, file, source)
    await mutant.waitForMessage()
    let killer: string | undefined
    for (const rule of rules) if (killer === undefined && (await breaks(rule, mutant, original))) killer = rule
    // A rule that has killed one mutant is likely to kill the next.
    if (killer !== undefined) rules = [...new Set([killer, ...rules])]
    yield [change, killer]
  }
}
