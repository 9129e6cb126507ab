import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createNetwork, defineChaincode, loadConfigFile, loadPlugin } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import auditTrail from '../src/index.ts'

it('writes one file per block, with the outcome of its transactions', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-audit-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { kv: { chaincode: defineChaincode({ put: (stub, key) => stub.putState(key, Buffer.from(stub.getTxID())) }) } },
    peerServices: { audit: auditTrail({ folder }) },
  })
  await network.gateway('Org1').contract('kv').submit('put', 'key')
  const peer = network.peer('peer0.org1')
  const height = peer.height('main')
  await expect.poll(() => peer.status().services[0]?.channels[0]?.height).toBe(height)

  const channelFolder = join(folder, 'peer0.org1', 'main')
  const files = await readdir(channelFolder)
  expect(files).toHaveLength(height)
  const last = await readFile(join(channelFolder, files.find((name) => name.startsWith(`${height - 1}-`))!), 'utf8')
  const transactionId = (await peer.block('main', height - 1))!.envelope(0).txId
  expect(JSON.parse(last)).toEqual([{ transactionId, valid: true, code: 0 }])
})

it('is selected by network.yaml', async () => {
  const { peerServices, base } = await loadConfigFile(fileURLToPath(new URL('../network.yaml', import.meta.url)))
  expect(peerServices).toMatchObject([{ name: 'audit', peers: ['peer0.org1'] }])
  expect((await loadPlugin('service', peerServices[0]!, base)).name).toBe('audit-trail')
})
