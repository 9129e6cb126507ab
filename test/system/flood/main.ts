/** `npm run fuzz -- flood` floods node processes, and exits with 1 if one of them does not withstand it. */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { LISTENERS, type Listener, MANNERS, MIB, POLITE, ROLES } from './attack.ts'
import { MUTANTS } from './mutants.ts'
import { FloodNetwork, MEMORY_LIMIT_MIB } from './network.ts'
import { attacksOn, type Plan, planOf } from './plan.ts'
import { type Result, runFlood } from './run-flood.ts'

/** Floods share a network, so that what they leave behind adds up. It is replaced after this many, because they also fill its ledger. */
const RUNS_PER_NETWORK = 30
const MAX_FLOOD_SECONDS = 120

const USAGE = `usage: npm run fuzz -- flood [options]

Starts a peer, an orderer and a CA as processes, and floods one listener after another. It is a violation if a node uses more than
its memory, exits or stays unready, if an honest client cannot commit, or if an attack does not reach its target. Needs Linux.

  --seconds N      start no flood after this time (60, or no limit with --runs)
  --runs N         end after this many floods
  --seed N         the seed of the first flood, from which the others count up (random)
  --listener NAME  flood only this listener
  --attack NAME    use only this attack
  --role NAME      attack only in this role: ${ROLES.join(', ')}
  --shape JSON     fix some of ${Object.keys(POLITE).join(', ')}
                   The manners are ${MANNERS.join(', ')}
  --duration N     the least seconds of a flood (4). While memory grows it goes on, up to a tenth of --seconds or ${MAX_FLOOD_SECONDS}
  --memory N       the MiB that each node may use (${MEMORY_LIMIT_MIB}). From 4096 on, the nodes have their full default limits
  --mutant NAME    disable a defense of the nodes: ${MUTANTS.map(({ name }) => name).join(', ')}
  --first          end at the first violation
  --keep           keep the folders and logs of the nodes in .cache
  --json           print the report as JSON

The listeners and their attacks:
${(Object.keys(LISTENERS) as Listener[])
  .map(
    (name) =>
      `  ${name.padEnd(19)}${attacksOn(name)
        .map((attack) => attack.name)
        .join(' ')}`,
  )
  .join('\n')}
`

function readOptions() {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const
  const numbers = { seconds: text, runs: text, seed: text, duration: text, memory: text }
  const names = { listener: text, attack: text, role: text, shape: text, mutant: text }
  const { values } = parseArgs({ options: { ...numbers, ...names, first: flag, keep: flag, json: flag, help: flag } })
  const number = (name: keyof typeof numbers, otherwise: number): number => {
    if (!/^\d+$/.test(values[name] ?? '0')) throw new Error(`--${name} must be a whole number`)
    return Number(values[name] ?? otherwise)
  }
  const options = {
    ...values,
    seconds: number('seconds', values.runs === undefined ? 60 : Number.POSITIVE_INFINITY),
    runs: number('runs', Number.POSITIVE_INFINITY),
    seed: number('seed', randomInt(2 ** 30)),
    duration: number('duration', 4),
    memory: number('memory', MEMORY_LIMIT_MIB),
    role: ROLES.find((role) => role === values.role),
    shape: JSON.parse(values.shape ?? '{}'),
    mutant: MUTANTS.find(({ name }) => name === values.mutant),
  }
  for (const name of ['role', 'mutant'] as const)
    if (values[name] !== undefined && options[name] === undefined) throw new Error(`there is no ${name} ${values[name]}`)
  for (const name of Object.keys(options.shape)) if (!(name in POLITE)) throw new Error(`a shape has no ${name}`)
  planOf(options.seed, options)
  return options
}

const argumentsOf = ({ listener, attack, role, shape }: Plan): string =>
  `--listener ${listener} --attack ${attack} --role ${role} --shape '${JSON.stringify(shape)}'`

function describe({ peaksMiB, commits, slowestCommitMs, traffic, violation }: Result): string {
  const lines = [
    `peak MiB ${JSON.stringify(peaksMiB)}; ${commits} commits, the slowest in ${slowestCommitMs} ms`,
    traffic &&
      `${traffic.connections} connections, ${traffic.requests} requests, ${Math.round(traffic.bytes / MIB)} MiB: ${JSON.stringify(traffic.outcomes)}`,
    violation && `VIOLATION (${violation.checker}): ${violation.message}`,
  ]
  return lines.flatMap((line) => (line ? `  ${line}\n` : [])).join('')
}

async function fuzz(options: ReturnType<typeof readOptions>) {
  const { seconds, seed, mutant, keep = false } = options
  const maxSeconds = Math.max(options.duration, Math.min(MAX_FLOOD_SECONDS, seconds / 10))
  const end = performance.now() + 1000 * seconds
  const violations: { checker: string; message: string; replay: string }[] = []
  const listeners = new Set<Listener>()
  let [runs, peakMiB, slowestCommitMs] = [0, 0, 0]
  let network: FloodNetwork | undefined
  do {
    network ??= await FloodNetwork.open(1, mutant, options.memory)
    const plan = planOf(seed + runs++, options)
    process.stderr.write(`fuzz: seed ${plan.seed}: ${argumentsOf(plan)}\n`)
    const result = await runFlood(network, plan, { minMs: 1000 * options.duration, maxMs: 1000 * maxSeconds })
    process.stderr.write(describe(result))
    if (result.traffic) listeners.add(plan.listener)
    peakMiB = Math.max(peakMiB, ...Object.values(result.peaksMiB))
    slowestCommitMs = Math.max(slowestCommitMs, result.slowestCommitMs)
    const replay = `npm run fuzz -- flood --runs 1 --memory ${options.memory} ${argumentsOf(plan)}${mutant ? ` --mutant ${mutant.name}` : ''}`
    if (result.violation) violations.push({ ...result.violation, replay })
    if (result.violation || runs % RUNS_PER_NETWORK === 0) {
      await network.close(keep)
      network = undefined
    }
  } while (runs < options.runs && performance.now() < end && !(options.first && violations.length > 0))
  await network?.close(keep)
  return { runs, listeners: [...listeners], peakMiB, slowestCommitMs, violations, seed }
}

let options: ReturnType<typeof readOptions>
try {
  options = readOptions()
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n${USAGE}`)
  process.exit(2)
}
if (options.help) process.stdout.write(USAGE)
else {
  const report = await fuzz(options)
  const { runs, listeners, seed, peakMiB, violations } = report
  const lines = [
    `${runs} floods of ${listeners.length} listeners (seed ${seed}), a peak of ${peakMiB} MiB, ${violations.length} violations`,
    ...violations.map(({ message, replay }) => `violation: ${message}\n    ${replay}`),
  ]
  process.stdout.write(`${options.json ? JSON.stringify(report) : lines.join('\n')}\n`)
  process.exitCode = violations.length > 0 ? 1 : 0
}
