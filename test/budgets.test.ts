// CONTRIBUTING.md explains the budgets, under "Keep within the budgets".
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { exportsOf, heddlePackageOf, type Package, packages, resolveImport } from './package-tree.ts'
import { root } from './source-tree.ts'

interface Measure {
  count(own: Package): number
  /** The budget that suits a count. */
  budgetFor(count: number): number
  /** How far a count may be below its budget. */
  slack(budget: number): number
}

const names = { budgetFor: (count: number) => count, slack: (budget: number) => Math.max(2, budget * 0.05) }

const MEASURES: Readonly<Record<string, Measure>> = {
  codeLines: {
    count: ({ product }) => product.flatMap(({ code }) => code.split('\n')).filter((line) => line.trim() !== '').length,
    // The headroom lets a fix in without a commit for the budget.
    budgetFor: (count) => Math.ceil((count * 1.02) / 10) * 10,
    slack: (budget) => Math.max(40, budget * 0.05),
  },
  publicNames: {
    ...names,
    count: ({ entries }) => new Set([...entries.values()].flatMap((entry) => [...exportsOf(entry).keys()])).size,
  },
  internalNames: { ...names, count: (own) => new Set(internalNames(own)).size },
  // imports.test.ts decides which of Heddle's own packages a package may need.
  dependencies: {
    count: ({ dependencies }) => Object.keys(dependencies).filter((name) => heddlePackageOf(name) === undefined).length,
    budgetFor: (count) => count,
    slack: () => 0,
  },
}

/** Lists what the product code of other packages takes from the internal modules of one, as `SPECIFIER NAME`. */
function internalNames(own: Package): string[] {
  return packages
    .flatMap((other) => (other === own ? [] : other.product))
    .flatMap((file) =>
      file.imports
        .filter(({ specifier }) => specifier.startsWith(`@heddle/${own.name}/internal/`))
        .flatMap(({ specifier, names }) => {
          // A file that imports a whole module takes the names that it mentions. If it mentions none, it passes all of them on.
          const all = names ?? [...exportsOf(resolveImport(file, specifier)!).keys()]
          const mentioned = names ?? all.filter((name) => new RegExp(`\\b${name}\\b`).test(file.code))
          return (mentioned.length > 0 ? mentioned : all).map((name) => `${specifier} ${name}`)
        }),
    )
}

const budgets = JSON.parse(readFileSync(join(root, 'test/budgets.json'), 'utf8')) as Record<string, Record<string, number>>

it('test/budgets.json lists every package, and nothing else', () => {
  expect(Object.keys(budgets).sort()).toEqual(packages.map(({ name }) => name).sort())
})

it.each(packages)('$name is within its budgets, and not far below them', (own) => {
  const problems = Object.entries(MEASURES).flatMap(([key, measure]) => {
    const [count, budget] = [measure.count(own), budgets[own.name]?.[key]]
    const setting = `${own.name}.${key} to ${measure.budgetFor(count)} in test/budgets.json`
    if (budget === undefined) return `There is no budget for ${key}. Set ${setting}.`
    if (count > budget)
      return `${key} is ${count}, above the budget of ${budget}. Remove something, or check in the package's README that the addition belongs there. If it does, raise ${setting}, in a commit of its own that says why.`
    if (count < budget - measure.slack(budget))
      return `${key} is ${count}, far below the budget of ${budget}. Lower ${setting}, so that the gain is kept.`
    return []
  })
  expect(problems).toEqual([])
})
