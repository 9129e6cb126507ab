import { expect, it } from 'vitest'
import { BASE, exportsOf, packages } from './package-tree.ts'
import { filesBelow } from './source-tree.ts'

const entries = packages
  .filter(({ name }) => BASE.includes(name))
  .flatMap(({ name, entries }) =>
    [...entries].map(([key, file]) => ({
      specifier: `@heddle/${name}${key.slice(1)}`,
      list: `exports/${name}/${key.slice(2) || 'index'}.txt`,
      names: [...exportsOf(file).keys()].sort(),
    })),
  )

// A change to these lists changes the public API. After reviewing it, update them with `npx vitest run test/exports -u`.
it.each(entries)('the exports of $specifier are those in test/exports', async ({ names, list }) => {
  await expect(`${names.join('\n')}\n`).toMatchFileSnapshot(list)
})

it('test/exports has no list of an entry that is gone', () => {
  expect(filesBelow('test/exports').filter((path) => !entries.some(({ list }) => path === `test/${list}`))).toEqual([])
})

it('the entries for applications and operators have at most 110 names', () => {
  const names = entries.filter(({ specifier }) => /^@heddle\/sdk(\/admin)?$/.test(specifier)).flatMap((each) => each.names)
  expect(new Set(names).size).toBeLessThanOrEqual(110)
})

it('the entry of each kind of plugin has at most 30 names', () => {
  const kinds = entries.filter(({ specifier }) => /^@heddle\/api\/(?!model$|utilities$)/.test(specifier))
  expect(kinds.length).toBeGreaterThan(0)
  expect(kinds.filter(({ names }) => names.length > 30).map(({ specifier, names }) => `${specifier}: ${names.length}`)).toEqual(
    [],
  )
})

// This covers what any module of the package exports, and what its entries pass on from other packages.
it.each(packages)("no exported type name has two meanings in $name, apart from Fabric's messages", ({ product }) => {
  const meanings = new Map<string, Set<string>>()
  for (const [name, { file, name: declared }] of product.flatMap((module) => [...exportsOf(module)])) {
    const isType = new RegExp(`^(?:export )?(?:declare )?(?:abstract )?(?:interface|type|class|enum) ${declared}\\b`, 'm').test(
      file.code,
    )
    if (name === 'default' || !isType || file.path.startsWith('packages/api/src/model/messages/')) continue
    meanings.set(name, (meanings.get(name) ?? new Set<string>()).add(`${declared} in ${file.path}`))
  }
  const collisions = [...meanings].filter(([, each]) => each.size > 1)
  expect(collisions.map(([name, each]) => `${name} means ${[...each].join(' and ')}. Rename or merge them.`)).toEqual([])
})
