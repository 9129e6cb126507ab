// What the benchmarks share that alternate between this checkout and a reference.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { type BenchmarkRow, medianRow } from '@heddle/testkit/benchmark'
import { CLI } from './network-of-processes.ts'

export type Say = (line: string) => void

export interface Figure {
  readonly metric: string
  readonly unit: string
  readonly value: number
}

/** A network to measure. */
export interface Subject {
  readonly name: string
  measure(say: Say): Promise<readonly Figure[]>
}

/** Returns the checks of a benchmark's options. They end the process with the usage text, as does `help`. */
export function optionChecks(usage: string, help: boolean | undefined) {
  if (help === true) {
    process.stdout.write(`${usage}\n`)
    process.exit(0)
  }
  const refuse = (message: string): never => {
    process.stderr.write(`${message}\n${usage}\n`)
    process.exit(2)
  }
  return {
    refuse,
    count(option: string, given: string | number): number {
      const value = Number(given)
      return Number.isSafeInteger(value) && value > 0 ? value : refuse(`--${option} must be a positive integer, not ${given}`)
    },
    choice<T extends string>(option: string, given: string, names: readonly T[]): T {
      return names.find((name) => name === given) ?? refuse(`--${option} must be ${names.join(' or ')}, not ${given}`)
    },
    checkout(against: string): { name: string; checkout: string } {
      const checkout = resolve(against)
      if (!existsSync(join(checkout, CLI))) refuse(`--against ${against}: not a built checkout; run \`npm run build\` there`)
      const commit = spawnSync('git', ['describe', '--always', '--dirty', '--abbrev=8', '--exclude=*'], {
        cwd: checkout,
        encoding: 'utf8',
      })
      return { name: commit.status === 0 ? `commit ${commit.stdout.trim()}` : against, checkout }
    },
  }
}

/**
 * Measures the subjects in turns, and returns the median of each figure.
 *
 * @param standIns by metric, another figure of `own` that is its reference if there is no other subject
 */
export async function compare(
  own: Subject,
  reference: Subject | undefined,
  rounds: number,
  say: Say,
  standIns: Readonly<Record<string, string>> = {},
): Promise<BenchmarkRow[]> {
  const results = new Map((reference === undefined ? [own] : [own, reference]).map((each) => [each, [] as Figure[]]))
  for (let round = 1; round <= rounds; round++)
    // Swapping the order cancels a steady drift in the machine's speed.
    for (const [subject, figures] of round % 2 === 1 ? results : [...results].reverse())
      figures.push(...(await subject.measure((line) => say(`round ${round} of ${rounds}, ${subject.name}: ${line}`))))
  const samples = (subject: Subject, metric: string | undefined) =>
    results.get(subject)!.flatMap((each) => (each.metric === metric && !Number.isNaN(each.value) ? [each.value] : []))
  const units = new Map(results.get(own)!.map(({ metric, unit }) => [metric, unit]))
  return [...units]
    .filter(([metric]) => samples(own, metric).length > 0)
    .map(([metric, unit]) => {
      const other = reference
        ? { name: reference.name, samples: samples(reference, metric) }
        : { name: standIns[metric] ?? '', samples: samples(own, standIns[metric]) }
      return medianRow(metric, unit, samples(own, metric), other.samples.length > 0 ? other : undefined)
    })
}
