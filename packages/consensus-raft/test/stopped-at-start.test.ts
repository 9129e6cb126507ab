import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'

it('an orderer that is stopped at any step of opening its log can be started again', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-raft-switching-'))
  const network = await createNetwork({
    organizations: ['Org1'],
    ordering: '@heddle/consensus-raft',
    base: import.meta.url,
    storage: { folder },
    chaincodes: {},
    log: { level: 'silent' },
  })
  try {
    const [orderer] = network.orderers
    await orderer!.stop()
    for (let turns = 0; turns < 60; turns++) {
      const starting = orderer!.start().catch((error: unknown) => error)
      for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve))
      await orderer!.stop()
      const outcome = await starting
      if (outcome !== undefined) expect(outcome).toMatchObject({ code: 'NODE_STOPPED' })
    }
    await orderer!.start()
    expect(orderer!.running).toBe(true)
  } finally {
    await network.stop()
    await rm(folder, { recursive: true })
  }
})
