// Runs the default comparison, and writes its tables and plots into the guide to choosing consensus.
// With the argument `links`, it prints and writes only the table of limited links.
// With `committees`, it writes only the table of Byzantine protocols in large committees.
// With a report of `bench model --json` as its argument, it writes only the table of the model's errors.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { compare, plots } from '@heddle/compare'
import { GUIDE, sectionsOf, validationOf, withSections } from '../test/comparison-page.ts'
import { root } from '../test/source-tree.ts'
import { linkTable } from './link-figures.ts'

const page = readFileSync(join(root, GUIDE), 'utf8')
const [argument = ''] = process.argv.slice(2)
const parts: Record<string, () => Promise<Record<string, string>>> = { '': comparison, links, committees }
const sections = (await parts[argument]?.()) ?? validation(argument)
writeFileSync(join(root, GUIDE), withSections(page, sections))

async function links(): Promise<Record<string, string>> {
  const table = await linkTable((cells) => process.stderr.write(`${cells.join('  ')}\n`))
  process.stdout.write(`${table}\n`)
  return { links: table }
}

async function committees(): Promise<Record<string, string>> {
  const examples = ['simplex', 'jolteon'].map((label) => ({
    label,
    use: join(root, `examples/byzantine-ordering/dist/${label}.js`),
  }))
  const results = await compare({
    plugins: ['bft', ...examples],
    scenarios: ['three-continents'],
    nodes: [4, 31, 100],
    seeds: 1,
    timeout: 600_000,
  })
  return { committees: sectionsOf(results).growth! }
}

function validation(file: string): Record<string, string> {
  return { validation: validationOf(JSON.parse(readFileSync(file, 'utf8'))) }
}

async function comparison(): Promise<Record<string, string>> {
  const results = await compare({ onResult: ({ plugin, scenario }) => process.stderr.write(`${plugin}: ${scenario}\n`) })
  for (const { name, svg } of plots(results)) {
    const path = `images/consensus/${name}.svg`
    if (page.includes(path)) writeFileSync(join(root, 'docs', path), `${svg}\n`)
  }
  return sectionsOf(results)
}
