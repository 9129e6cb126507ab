import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { root } from './source-tree.ts'

it('documents every export of the seven packages and of @heddle/testkit, and exports the types they use', async () => {
  const check = promisify(execFile)(process.execPath, [join(root, 'docs/tooling/typedoc.mjs'), '--check'], { cwd: root })
  const { stderr } = await check.catch((error: { stderr: string }) => error)
  expect(stderr).toBe('')
})
