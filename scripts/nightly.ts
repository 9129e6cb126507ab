// `npm run nightly`: the checks of .github/workflows/nightly.yml. The other suites keep their seeds, so that a change is not blamed for an
// old fault. These checks take new ones in each run.
import { spawnSync } from 'node:child_process'
import { relative } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { scenarioNames } from '../packages/testkit/sim/scenarios.ts'
import { subjectNames } from '../packages/testkit/sim/subjects.ts'
import { root } from '../test/source-tree.ts'
import { builtRelease } from '../test/system/support/last-release.ts'

/** No check uses more, so two runs share no seed. */
const SEEDS_PER_RUN = 10_000
/** Some generators keep only 32 bits of a seed. */
const MAX_RUN = Math.floor(2 ** 32 / SEEDS_PER_RUN) - 1
const DAY_MS = 86_400_000
const FUZZ_SECONDS = 1_200
/** The workflow uploads this folder after a failure. */
const FINDINGS = '.cache/nightly'

/** Returns a shell command that exits with another status than 0 if it finds something. */
type Check = (firstSeed: number) => string

const range = (first: number, count: number): string => `${first}..${first + count}`
const each = (names: readonly string[], checkOf: (name: string) => Check): Record<string, Check> =>
  Object.fromEntries(names.map((name) => [name, checkOf(name)]))

const CHECKS: Record<string, Check> = {
  benchmark: () => `npm run bench -- cost --against ${relative(root, builtRelease())} --limit 1.03`,
  breadth: (seed) => `npm run bench -- breadth --seed ${seed} --against ${relative(root, builtRelease())} --limit 1.4`,
  ...each(
    subjectNames(),
    (name) => (seed) => `npm run sim -- --plugin ${name} --seeds ${range(seed, 1_000)} --html ${FINDINGS}/${name}.html`,
  ),
  // This replaces the entry above, because the simulator of gossip has options of its own.
  gossip: (seed) => `npm run sim -- --plugin gossip --seed ${seed}`,
  ...each(scenarioNames(), (name) => (seed) => `npm run sim -- --scenario ${name} --seeds ${range(seed, 150)}`),
  'raft-core': (seed) => `HEDDLE_TEST_SEED=${seed} npm run test:slow -- core/random-network`,
  histories: (seed) => `HEDDLE_TEST_SEEDS=${range(seed, 50)} npm run test:system -- system/histories/ --full`,
  kills: (seed) => `HEDDLE_TEST_SEED=${seed} npm run test:system -- system/crash/crash system/raft/ system/network/ --full`,
  damage: (seed) => `HEDDLE_SEED=${seed} npm run test:slow -- repair/campaign --full`,
  'fuzz-bft': (seed) =>
    `npx heddle plugin fuzz @heddle/consensus-bft --seed ${seed} --seconds ${FUZZ_SECONDS} --html ${FINDINGS}/fuzz-bft.html`,
  'fuzz-decoders': (seed) => `npm run fuzz -- --seed ${seed}`,
  'fuzz-network': (seed) => `HEDDLE_FUZZ_SEED=${seed} npm run test:slow -- bad-input/fuzz-network`,
  'fuzz-cost': (seed) => `npm run fuzz -- cost --seed ${seed} --seconds ${FUZZ_SECONDS}`,
  'fuzz-flood': (seed) => `npm run fuzz -- flood --seed ${seed} --seconds ${FUZZ_SECONDS}`,
}

const USAGE = `usage: npm run nightly -- [CHECK...] [--run N] [--list]

Runs the named checks, or else all of them, which takes many hours. The exit status is 1 if one has failed.

  --run N  selects the seeds: a number from 1 to ${MAX_RUN} (default: the days since 1970)
  --list   print the names of the checks as JSON

The checks: ${Object.keys(CHECKS).join(', ')}
`

function readOptions() {
  const flag = { type: 'boolean' } as const
  const options = { run: { type: 'string', default: `${Math.floor(Date.now() / DAY_MS)}` }, list: flag, help: flag } as const
  const { values, positionals } = parseArgs({ options, allowPositionals: true })
  if (!/^[1-9]\d*$/.test(values.run) || Number(values.run) > MAX_RUN) throw new Error(`--run cannot be ${values.run}`)
  for (const name of positionals) if (!Object.hasOwn(CHECKS, name)) throw new Error(`there is no check ${name}`)
  return { ...values, run: Number(values.run), names: positionals.length > 0 ? positionals : Object.keys(CHECKS) }
}

let options: ReturnType<typeof readOptions>
try {
  options = readOptions()
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n${USAGE}`)
  process.exit(2)
}
if (options.help) process.stdout.write(USAGE)
else if (options.list) process.stdout.write(`${JSON.stringify(options.names)}\n`)
else {
  const failures: string[] = []
  for (const name of options.names) {
    const command = CHECKS[name]!(options.run * SEEDS_PER_RUN)
    process.stdout.write(`nightly: ${name}: ${command}\n`)
    if (spawnSync(command, { shell: true, cwd: root, stdio: 'inherit' }).status !== 0)
      failures.push(
        `nightly: ${name} has failed. To repeat it: npm run nightly -- ${name} --run ${options.run}\n  which runs: ${command}\n`,
      )
  }
  process.stdout.write(`${failures.join('')}${options.names.length - failures.length} passed, ${failures.length} failed\n`)
  process.exitCode = failures.length > 0 ? 1 : 0
}
