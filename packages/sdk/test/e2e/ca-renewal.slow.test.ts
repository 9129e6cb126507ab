import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Clock } from '@heddle/api/utilities'
import { createNetwork, type Network, systemClock } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { openStoredCas } from '@heddle/sdk/host'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { resolveConfig } from '../../src/config/resolve-config.ts'
import { asset, text } from '../support/network/asset.fixture.ts'

const DAY_MS = 24 * 3_600_000
const CA_LIFETIME_MS = 15 * 8760 * 3_600_000

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-authority-'))
})
afterEach(() => rm(folder, { recursive: true }))

/** Returns a system clock that runs `count` days ahead. */
const days = (count: number): Clock => ({ ...systemClock, now: () => Date.now() + count * DAY_MS })

it.each([
  ['in time', 30],
  ['after the old one has expired', -30],
])('keeps a channel working when a CA certificate is renewed with the same key %s', async (_, left) => {
  const definition = { organizations: ['Org1'], chaincodes: { asset: { chaincode: asset } }, storage: { folder } }
  const start = (clock: Clock): Promise<Network> => createNetwork({ ...definition, clock })
  const begun = await start(days(left - CA_LIFETIME_MS / DAY_MS))
  await begun.gateway('Org1').contract('asset').submit('put', 'a', '1')
  await begun.stop()

  const authorities = await openStoredCas(resolveConfig(definition, { from: 'code', base: import.meta.url }))
  // The command is safe to repeat.
  for (const name of ['Org1', 'Orderer', 'Org1', 'Orderer']) await authorities.get(name).renewAuthority()
  await authorities.release()
  // The ledger still has the old certificates, which identify the same CA.
  const updating = await start(systemClock)
  for (const [mspId, kind, name] of [
    ['Org1MSP', 'peer', 'org1'],
    ['OrdererMSP', 'orderer', 'orderer'],
  ] as const) {
    const root = await readFile(join(folder, `organizations/${kind}Organizations/${name}/ca/ca-cert.pem`))
    await updating
      .channel('main')
      .update((config) => configEdits.renewAuthorities(config, mspId, { roots: [root], tlsRoots: [] }))
  }
  await updating.stop()

  // Certificates issued from now on are valid only under the new CA certificate.
  const later = await start(days(400))
  const contract = later.gateway('Org1').contract('asset')
  await contract.submit('put', 'b', '2')
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  await later.stop()
})
