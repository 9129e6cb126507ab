// Copies the CLI's starter into create-heddle before that is packed. With a dependency on the CLI instead, `npm create heddle` would
// install all of Heddle twice, the first time without the project's decisions on install scripts.
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import process from 'node:process'
import { FOREIGN_ENTRY } from '../packages/api/src/files/list-folder.ts'
import { starterFiles } from '../packages/cli/src/init/starter.ts'

const filesFor = (manager: string) => starterFiles('.', { kind: 'registry' }, manager)
const dist = new URL('../packages/create/dist/', import.meta.url)
// Another `npm pack` may be reading the file.
const temporary = new URL(`${process.pid}.tmp`, dist)
mkdirSync(dist, { recursive: true })
writeFileSync(
  temporary,
  JSON.stringify({ npm: await filesFor('npm'), pnpm: await filesFor('pnpm'), foreignEntry: FOREIGN_ENTRY.source }),
)
renameSync(temporary, new URL('starter.json', dist))
