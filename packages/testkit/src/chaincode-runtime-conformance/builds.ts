import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { isAbsolute, join } from 'node:path'
import { needs, type Rules } from '../test-api.ts'
import type { Harness } from './harness.ts'

const MANIFEST = JSON.stringify({ name: 'specimen', version: '1.0.0', main: 'index.js' })

const codeOf = (id: string): string => `throw new Error('${id} was started')`

/** Builds a Node.js package, which needs no toolchain and has no dependencies. */
function build({ runtime }: Harness, id: string, manifest = MANIFEST) {
  const files = async () =>
    new Map([
      ['package.json', Buffer.from(manifest)],
      ['index.js', Buffer.from(codeOf(id))],
    ])
  return runtime.build!('specimen', {
    kind: 'package',
    type: 'node',
    id: `specimen:${id.repeat(64)}`,
    label: 'specimen',
    path: '',
    files,
  })
}

export const buildTests: Rules<Harness> = {
  'builds each package without starting it, and keeps its files until every build of it is released': needs(
    ['build', 'javascript'],
    async (harness) => {
      const ids = ['a', 'b', 'a']
      for (const [i, built] of (await Promise.all(ids.map((id) => build(harness, id)))).entries()) {
        assert.ok(isAbsolute(built.folder), 'the folder is not absolute')
        assert.equal(await readFile(join(built.folder, 'index.js'), 'utf8'), codeOf(ids[i]!))
        await built.release()
      }
    },
  ),

  'rejects a package that cannot be built with CHAINCODE_LOAD_FAILED': needs(['build', 'javascript'], (harness) =>
    assert.rejects(build(harness, 'c', 'not JSON'), { code: 'CHAINCODE_LOAD_FAILED' }),
  ),
}
