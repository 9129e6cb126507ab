import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { root } from './source-tree.ts'

it('installs development dependencies in a fresh clone even under NODE_ENV=production, and again after pruning', () => {
  const clone = mkdtempSync(join(tmpdir(), 'heddle fresh clone-'))
  try {
    const [script, npm, calls] = [join(clone, 'scripts/run.mjs'), join(clone, 'npm.mjs'), join(clone, 'calls')]
    cpSync(join(root, 'scripts/run.mjs'), script)
    writeFileSync(join(clone, 'package-lock.json'), '{}')
    writeFileSync(
      npm,
      `import { appendFileSync, mkdirSync } from 'node:fs'
       appendFileSync(${JSON.stringify(calls)}, process.argv.slice(2).join(' ') + '\\n')
       mkdirSync('node_modules/typescript', { recursive: true })`,
    )
    const run = () =>
      spawnSync(process.execPath, [script, 'lint'], { env: { ...process.env, NODE_ENV: 'production', npm_execpath: npm } })
    run()
    run()
    rmSync(join(clone, 'node_modules/typescript'), { recursive: true })
    run()
    const installs = readFileSync(calls, 'utf8').trimEnd().split('\n')
    expect(installs).toHaveLength(2)
    for (const install of installs) expect(install).toMatch(/^ci --include=dev --include=optional /)
  } finally {
    rmSync(clone, { recursive: true })
  }
})

it('removes the compiled files of a source that no longer exists, and nothing else', () => {
  const clone = mkdtempSync(join(tmpdir(), 'heddle old clone-'))
  const compiled = (name: string) => ['.d.ts', '.d.ts.map', '.js', '.js.map'].map((suffix) => name + suffix)
  try {
    const files = {
      'scripts/run.mjs': readFileSync(join(root, 'scripts/run.mjs'), 'utf8'),
      'package-lock.json': '{}',
      'tsconfig.json': JSON.stringify({ references: [{ path: 'packages/one' }] }),
      'npm.mjs': '',
      'node_modules/typescript/bin/tsc': '',
      'scripts/bundle/main.ts': '',
      'examples/none/README.md': '',
      'packages/one/src/deep/kept.ts': '',
      ...Object.fromEntries(
        [...compiled('kept'), ...compiled('moved'), 'bundle.js'].map((name) => [`packages/one/dist/deep/${name}`, '']),
      ),
    }
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(clone, path)), { recursive: true })
      writeFileSync(join(clone, path), text)
    }
    const env = { ...process.env, npm_execpath: join(clone, 'npm.mjs') }
    const { status, stderr } = spawnSync(process.execPath, [join(clone, 'scripts/run.mjs'), 'build'], { env, encoding: 'utf8' })
    expect(status, stderr).toBe(0)
    expect(readdirSync(join(clone, 'packages/one/dist/deep')).sort()).toEqual(['bundle.js', ...compiled('kept')])
  } finally {
    rmSync(clone, { recursive: true })
  }
})
