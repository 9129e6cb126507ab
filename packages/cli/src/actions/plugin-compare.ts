import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type * as Compare from '@heddle/compare'
import { type Output, printable } from '../output.ts'
import { loadPackage, workingDirectory } from '../packages/load.ts'
import { badArgument, jsonObject, pathOrName } from '../plugin/tools.ts'
import { readTextInput } from '../read-input.ts'
import { writeOutput } from '../write-output.ts'

/** The options that are plain numbers. `compare` checks their ranges. */
const NUMBERS = ['load', 'size', 'duration', 'bandwidth', 'syncTime', 'cpu', 'seed', 'seeds', 'jobs'] as const

export interface CompareCommandOptions
  extends Partial<Record<(typeof NUMBERS)[number] | 'scenario' | 'nodes' | 'latency' | 'fault' | 'html', string>> {
  readonly json?: true
}

/** `heddle plugin compare` */
export async function comparePlugins(words: readonly string[], given: CompareCommandOptions, output: Output): Promise<void> {
  const { scenario, nodes, latency, fault, html } = given
  // Not after minutes of work.
  if (html !== undefined) checkWritable(html)
  let done = 0
  const options = {
    ...Object.fromEntries(NUMBERS.flatMap((name) => (given[name] === undefined ? [] : [[name, numberOf(given[name])]]))),
    ...(words.length > 0 && { plugins: words.map(contenderOf) }),
    ...(scenario !== undefined && { scenarios: scenario.split(',') }),
    ...(fault !== undefined && { faults: fault.split(',') }),
    ...(nodes !== undefined && { nodes: nodes.split(',').map(numberOf) }),
    ...(latency !== undefined && { latency: latencyOf(latency) }),
    onResult: (result: Compare.Result, total: number) =>
      output.log(printable(`${++done}/${total} ${result.plugin}: ${result.scenario}`)),
  }
  const { compare, formatPage, formatTables } = await loadPackage<typeof Compare>('@heddle/compare', workingDirectory())
  const comparison = await compare(options as Compare.CompareOptions)
  if (given.json) output.json(comparison)
  else output.print(formatTables(comparison))
  if (html === undefined) return
  await writeOutput(html, formatPage(comparison), /<title>Comparison of ordering plugins</)
  output.log(`wrote ${html}`)
}

/** Reads `NAME` or `NAME={"option":1}`. */
function contenderOf(word: string): Compare.Contender {
  const [, name, json] = /^(.*?)(?:=(\{.*))?$/s.exec(word)!
  return {
    use: pathOrName(name!),
    label: word,
    ...(json !== undefined && { options: jsonObject(`the options of ${name}`, json) }),
  }
}

/** Leaves what is no number as it is, so that the error can quote it. */
function numberOf(text: string): number | string {
  return text.trim() === '' || Number.isNaN(Number(text)) ? text : Number(text)
}

function latencyOf(text: string): unknown {
  if (text.trimStart().startsWith('{')) return jsonObject('--latency', text)
  if (typeof numberOf(text) === 'number') return Number(text)
  if (existsSync(text)) return jsonObject(text, readTextInput(text))
  throw badArgument(
    `--latency must be milliseconds, a matrix such as {"eu":[1,40],"us":[40,1]}, or a file with one, not '${text}'`,
  )
}

function checkWritable(file: string): void {
  if (statSync(file, { throwIfNoEntry: false })?.isDirectory())
    throw badArgument(`--html must name a file, and ${file} is a folder`)
  try {
    accessSync(dirname(file), constants.W_OK)
  } catch (cause) {
    throw badArgument(`--html: cannot write to the folder of ${file}`, cause)
  }
}
