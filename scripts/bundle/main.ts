// `node scripts/bundle/main.ts`: fills the `dist` folders of the packages in `BUNDLED` from the compiler's output, unless they are current.
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BUNDLED } from './groups.ts'

const root = join(import.meta.dirname, '../..')
const inputs = [
  join(root, 'package-lock.json'),
  ...readdirSync(import.meta.dirname).map((name) => join(import.meta.dirname, name)),
  ...BUNDLED.map((name) => join(root, 'packages', name, 'dist/.tsbuildinfo')),
]
const [stamp, wanted] = [join(root, 'packages/sdk/.compiled/.bundled'), inputs.map((path) => statSync(path).mtimeMs).join()]
if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== wanted) {
  await (await import('./write-bundles.ts')).writeBundles()
  writeFileSync(stamp, wanted)
}
