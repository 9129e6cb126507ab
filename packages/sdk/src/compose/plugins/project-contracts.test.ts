import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { declaredContracts } from './project-contracts.ts'

const folder = mkdtempSync(join(tmpdir(), 'heddle-contracts-'))
afterAll(() => rmSync(folder, { recursive: true }))

function declared(heddle: unknown, start = '') {
  writeFileSync(join(folder, 'package.json'), start + JSON.stringify({ heddle }))
  return declaredContracts(folder)
}

it('reads the contracts of a package.json, also as Windows writes it', () => {
  expect(declared(undefined)).toBeUndefined()
  expect(declared({ contracts: { cash: './src/cash.ts', 'trade-2': 'dist\\trade.cjs' } }, '\ufeff')).toEqual(
    new Map([
      ['cash', 'src/cash.ts'],
      ['trade-2', 'dist/trade.cjs'],
    ]),
  )
})

it.each<readonly [unknown, string]>([
  [null, 'must have the form'],
  [{ contract: { cash: 'a.js' } }, 'must have the form'],
  [{ contracts: ['a.js'] }, 'must have the form'],
  [{ contracts: {} }, 'must have the form'],
  [{ contracts: { 'my cash': 'a.js' } }, 'is no chaincode name'],
  ...[1, 'src', 'src/../../a.js', '/a.js', 'C:\\a.js'].map(
    (cash) => [{ contracts: { cash } }, 'file within the project'] as const,
  ),
])('refuses %j', (heddle, reason) => {
  expect(() => declared(heddle)).toThrow(
    expect.objectContaining({ code: 'CONFIG_INVALID', message: expect.stringContaining(reason) }),
  )
})
