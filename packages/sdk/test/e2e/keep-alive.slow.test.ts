import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

async function outputOf(name: string): Promise<string> {
  const program = fileURLToPath(new URL(name, import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program])
  return stdout
}

it('keeps the process alive while it waits for a network or node to start', async () => {
  expect(await outputOf('../support/network/slow-start.fixture.ts')).toBe('height 1, then 1')
})

it('keeps the process alive while it waits for a block, even if the peer is in backoff', async () => {
  expect(await outputOf('../support/network/wait-for-block.fixture.ts')).toBe('4, 4')
})
