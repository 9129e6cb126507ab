import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { deserialize, serialize } from 'node:v8'
import { definePlugin, type Height, type StateWrite } from '@heddle/api/state-db'
import { MemoryStateDB } from '@heddle/sdk/testing'
import { like } from './collect.fixture.ts'
import { testCorrect, testFaults } from './faulty-plugins.fixture.ts'
import { READS, WRITES } from './file-styles.fixture.ts'

const capabilities = { durable: true, snapshot: true, richQuery: true }

/** Returns a state database that serves reads from memory, and replaces one file at each commit. */
function fileState(
  name: string,
  read: (path: string) => Promise<string>,
  write: (path: string, data: string) => Promise<unknown>,
) {
  return definePlugin<'stateDb'>({
    name,
    provides: 'stateDb',
    capabilities,
    create: ({ environment: { disk } }) => ({
      async open(channel) {
        const path = disk.realPath(channel)!
        const stored = existsSync(path) ? await read(path) : ''
        const commits: [readonly StateWrite[], Height][] = stored === '' ? [] : deserialize(Buffer.from(stored, 'base64'))
        const memory = new MemoryStateDB()
        for (const each of commits) memory.commit(...each)
        async function commit(writes: readonly StateWrite[], savePoint: Height): Promise<void> {
          await write(`${path}.new`, serialize([...commits, [writes, savePoint]]).toString('base64'))
          renameSync(`${path}.new`, path)
          commits.push([writes, savePoint])
          memory.commit(writes, savePoint)
        }
        return like(memory, { capabilities, commit } as object)
      },
      close: async () => {},
    }),
  })
}

for (const [style, read] of Object.entries(READS)) {
  const name = style.toLowerCase().replaceAll(' ', '-')
  const reporting = (path: string) => read(path, (step) => step())
  const hiding = (path: string) => read(path, (step) => step().catch(() => ''))
  testCorrect(fileState(name, reporting, WRITES.writeFileSync), /^a read of its files/, {})
  const faulty = fileState(name, hiding, WRITES.writeFileSync)
  testFaults('a store', [[`hides an error of ${style}`, 'a read of its files', faulty, /must fail or return what is stored/]], {})
}

for (const [style, write] of Object.entries(WRITES)) {
  const name = style.toLowerCase().replaceAll(' ', '-')
  const read = (path: string) => readFile(path, 'utf8')
  // A state database may lose its last commits, so this one leaves a part of its file instead.
  const hiding = (path: string, data: string) => write(path, data).catch(() => writeFileSync(path, data.slice(0, 100)))
  testCorrect(fileState(name, read, write), /^a write to its files/, {})
  testFaults(
    'a store',
    [[`hides an error of ${style}`, 'a write to its files', fileState(name, read, hiding), /a failed write/]],
    {},
  )
}
