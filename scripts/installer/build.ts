// Writes dist/, which is what `npm install GIT_URL` and `npm pack` take: the installer, and an archive of every package.
// run.mjs has built the packages.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'rolldown'
import { packArchives } from '../npm.ts'

const root = join(import.meta.dirname, '../..')
const dist = join(root, 'dist')

rmSync(dist, { recursive: true, force: true })
await packArchives(join(dist, 'archives'))
await build({
  input: join(root, 'packages/cli/dist/installer.js'),
  platform: 'node',
  // The installer needs one function of this entry, which would bring the whole SDK with its workers and native libraries.
  resolve: { alias: { '@heddle/sdk/host': '@heddle/api/internal/config/nearest' } },
  // One file, because npm removes the installer while it runs. It lies two folders down, where the CLI's code expects to be.
  output: { file: join(dist, 'installer/main.js'), codeSplitting: false },
})
