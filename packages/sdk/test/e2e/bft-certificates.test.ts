import { X509Certificate } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, serializeIdentity, systemClock } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { singleConsenter } from '../../../core/test/support/order/single-consenter.fixture.ts'
import { asset, text } from '../support/network/asset.fixture.ts'

const DAY_MS = 24 * 3_600_000

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-bft-'))
})
afterEach(() => rm(folder, { recursive: true }))

function start(daysAhead: number) {
  const clock = { ...systemClock, now: () => Date.now() + daysAhead * DAY_MS }
  const chaincodes = { asset: { chaincode: asset } }
  return createNetwork({ organizations: ['Org1'], ordering: singleConsenter, chaincodes, storage: { folder }, clock })
}

async function ordererCertificate(): Promise<string> {
  const path = join(folder, 'organizations/ordererOrganizations/orderer/orderers/orderer0.orderer/msp/signcerts')
  return readFile(join(path, (await readdir(path))[0]!), 'utf8')
}

it('keeps ordering when a BFT consenter renews its certificate, and when the one in the mapping expires', async () => {
  const first = await start(0)
  const original = await ordererCertificate()
  const daysLeft = (new X509Certificate(original).validToDate.getTime() - Date.now()) / DAY_MS
  await first.stop()

  const renewing = await start(daysLeft - 10)
  await vi.waitFor(async () => expect(await ordererCertificate()).not.toBe(original), { timeout: 60_000 })
  await renewing.gateway('Org1').contract('asset').submit('put', 'a', '1')
  await renewing.stop()

  const later = await start(daysLeft + 10)
  const channel = later.channel('main')
  const mapped = () => Buffer.from(configEdits.readConsenterMapping(channel.config.config)[0]!.identity).toString()
  expect(mapped()).toBe(original)
  const renewed = await ordererCertificate()
  await channel.update((config) => configEdits.setConsenterIdentity(config, 1, serializeIdentity('OrdererMSP', renewed)))
  expect(mapped()).toBe(renewed)
  const contract = later.gateway('Org1').contract('asset')
  await contract.submit('put', 'b', '2')
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  await later.stop()
})
