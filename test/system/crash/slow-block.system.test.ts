import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import type { SlowBlockPlan } from './slow-block-child.ts'

const CHILD = new URL('./slow-block-child.ts', import.meta.url)

it.each(['validation', 'state'] as const)(
  'a block that is slow in %s holds up no other channel, also after a crash',
  async (slowIn) => {
    using temporary = mkdtempDisposableSync(join(tmpdir(), 'heddle-slow-'))
    const start = (crashes: boolean) =>
      Child.node('the network', CHILD, [JSON.stringify({ folder: temporary.path, slowIn, crashes } satisfies SlowBlockPlan)])
    expect(await start(true).exited).toBe('SIGKILL')
    expect(await start(false).output()).toContain('slow: value\nother: value')
  },
)
