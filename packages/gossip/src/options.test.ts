import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { resolveOptions } from './options.ts'
import { gossip } from './plugin.ts'

it('applies the options for neighbors, elections and limits', () => {
  const [neighbors, election] = [
    { own: 3, others: 1, refresh: 500 },
    { startupGracePeriod: 7, cooldown: 9 },
  ]
  const resolved = resolveOptions({ neighbors, election, limits: { unauthenticated: 5 } }, 'peer0')
  expect(resolved).toMatchObject({ neighbors, election, connections: { unauthenticated: 5 } })
})

it('refuses an unknown key', async () => {
  const dissemination = { use: gossip, options: { neighbours: { own: 3 } } as object }
  const starting = createNetwork({ organizations: ['Org1'], dissemination, log: { level: 'silent' } })
  await expect(starting).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' })
})
