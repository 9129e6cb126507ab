// Preloaded in a child process. It compiles the source file of the mutant in HEDDLE_SIM_MUTANT with the mutation applied and
// loads the result in place of the built file, so production code needs no mutation support.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import type { Mutant } from '@heddle/testkit/simulator'

const root = process.env.HEDDLE_ROOT!

/** Uses tsc, because Node cannot run the decorators and parameter properties in core's source. */
function compile({ file, find, replace }: NonNullable<Mutant['also']>): string {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-mutant-'))
  try {
    writeFileSync(join(folder, 'mutant.mts'), readFileSync(join(root, file), 'utf8').split(find).join(replace))
    const compilerOptions = { noCheck: true, noResolve: true, types: [], sourceMap: false }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions }))
    execFileSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', folder], { encoding: 'utf8' })
    return readFileSync(join(folder, 'mutant.mjs'), 'utf8')
  } finally {
    rmSync(folder, { recursive: true })
  }
}

if (process.env.HEDDLE_SIM_MUTANT !== undefined) {
  await import('./unbundle.ts')
  const mutant = JSON.parse(process.env.HEDDLE_SIM_MUTANT) as Mutant
  for (const change of [mutant, mutant.also ?? []].flat()) {
    const target = pathToFileURL(join(root, change.file.replace(/\/src\/(.*)\.ts$/, '/dist/$1.js'))).href
    const source = compile(change)
    registerHooks({ load: (url, context, next) => (url === target ? { ...next(url, context), source } : next(url, context)) })
  }
}
