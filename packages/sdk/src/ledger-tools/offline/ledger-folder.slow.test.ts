import { linkSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openLedgerFolder } from './ledger-folder.ts'

it('reads a folder with more blocks than the argument limit of a function call', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-long-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = (number: number): string => join(folder, `${number}.block`)
  // Links are faster to create than files. Some file systems allow only 1,024 links per file.
  for (let number = 0; number < 130_000; number++) {
    if (number % 1000 === 0) writeFileSync(file(number), '')
    else linkSync(file(number - 1), file(number))
  }
  rmSync(file(2))
  const found: unknown[] = []
  for await (const stored of await openLedgerFolder(folder)) found.push(stored)
  expect(found).toMatchObject([{ number: 0 }, { number: 1 }, { place: '2.block', problem: 'no such file' }])
})
