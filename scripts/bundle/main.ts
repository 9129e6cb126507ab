// `node scripts/bundle/main.ts`: writes the JavaScript of the packages in `BUNDLED`, unless it is current. Run `tsc -b` first.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { BUNDLED } from './groups.ts'

const root = join(import.meta.dirname, '../..')
const inputs = [
  join(root, 'package-lock.json'),
  ...readdirSync(import.meta.dirname).map((name) => join(import.meta.dirname, name)),
  ...BUNDLED.map((name) => join(root, 'packages', name, 'dist/.tsbuildinfo')),
]
const [stamp, wanted] = [join(root, '.cache/modules/.bundled'), inputs.map((path) => statSync(path).mtimeMs).join()]
if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== wanted) {
  execFileSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', import.meta.dirname], { stdio: 'inherit' })
  await (await import('./write-bundles.ts')).writeBundles()
  writeFileSync(stamp, wanted)
}
