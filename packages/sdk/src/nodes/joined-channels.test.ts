import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { expect, it } from 'vitest'
import { JoinedChannels } from './joined-channels.ts'

it('stores the join block of a channel with the longest allowed name', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-joined-'))
  try {
    const joined = new JoinedChannels(fileDisk(folder))
    const channel = `c${'x'.repeat(248)}`
    const block = Block.create(7, new Uint8Array(32), [Buffer.from('an envelope')])
    await joined.startOnboarding(channel, block)
    expect((await joined.onboarding()).map(({ number }) => number)).toEqual([7])
    await joined.endOnboarding(channel)
    expect(await joined.onboarding()).toEqual([])
  } finally {
    await rm(folder, { recursive: true })
  }
})
