import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, definePlugin } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { asset } from '../support/network/asset.fixture.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-starting-'))
})
afterEach(() => rm(folder, { recursive: true }))

/** The state is lost at each stop, so the peer replays all blocks. `pause` is awaited before each step. */
function start(pause: (step: 'open' | number) => Promise<void> | void, port = 0) {
  class PausingStateDB extends MemoryStateDB {
    override async commit(...args: Parameters<MemoryStateDB['commit']>) {
      await pause(args[1].blockNumber)
      return super.commit(...args)
    }
  }
  const open = async () => {
    await pause('open')
    return new PausingStateDB()
  }
  const stateDb = definePlugin<'stateDb'>({
    name: 'pausing-state',
    provides: 'stateDb',
    capabilities: { durable: false, snapshot: true, richQuery: false },
    create: () => ({ open, close: async () => {} }),
  })
  const chaincodes = { asset: { chaincode: asset } }
  return createNetwork({ organizations: ['Org1'], stateDb, storage: { folder }, operations: { port }, chaincodes })
}

it('answers the probes while a peer waits for its database and replays its blocks, and says how far it is', async () => {
  const first = await start(() => {})
  const { operationsPort } = hostOf(first)
  await first.gateway('Org1').contract('asset').submit('put', 'a', '1')
  const { height } = first.channel('main')
  await first.stop()

  const get = (path: string) => fetch(`http://127.0.0.1:${operationsPort}/${path}`, { headers: { connection: 'close' } })
  const seen = new Map<unknown, unknown>()
  await using _network = await start(async (step) => {
    const [health, ready] = [await get('healthz'), await get('readyz')]
    const { failed_checks } = (await ready.json()) as { failed_checks: { reason: string }[] }
    seen.set(step, [health.status, ready.status, ...failed_checks.map(({ reason }) => reason)])
  }, operationsPort)

  const whole = 'heddle is starting its peers'
  expect(seen.get('open')).toEqual([200, 503, 'peer0.org1 is opening channel main', whole])
  expect(seen.get(2)).toEqual([200, 503, `peer0.org1 is replaying channel main: 2 of ${height} blocks`, whole])
  expect((await get('readyz')).status).toBe(200)
})
