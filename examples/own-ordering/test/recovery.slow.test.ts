import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineChaincode, definePlugin, type NetworkConfig, resolveConfig, startNetwork } from '@heddle/sdk'
import { backUpNode, recoverChannel, restoreNode } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'
import fileLog from '../src/index.ts'

const ORDERER = 'orderer0.orderer'
const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from(key)) })

async function configure(ordering: Parameters<typeof resolveConfig>[0]['ordering']): Promise<NetworkConfig> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-own-ordering-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const definition = { organizations: ['Org1'], ordering, storage: { folder }, chaincodes: { store: { chaincode } } }
  return resolveConfig({ ...definition, log: { level: 'silent' } } as never, { from: 'code' })
}

/** Starts the network, commits a transaction for each key and returns the hashes of the chain. */
async function run(config: NetworkConfig, ...keys: string[]): Promise<string[]> {
  await using network = await startNetwork(config)
  for (const key of keys) await network.gateway('Org1').contract('store').submit('put', key)
  const hashes: string[] = []
  for await (const block of network.channel('main').blocks()) hashes.push(Buffer.from(block.hash()).toString('hex'))
  return hashes
}

async function backUp(config: NetworkConfig) {
  const file = join(config.folder!, `${randomUUID()}.tar`)
  const { notIncluded: unknown } = await backUpNode(config, ORDERER, file)
  return { unknown, restore: () => restoreNode(config, file) }
}

const loseOrderer = (config: NetworkConfig) => rm(join(config.folder!, 'nodes', ORDERER), { recursive: true })
const recover = (config: NetworkConfig) => recoverChannel(config, 'main', { orderers: [ORDERER], lost: [] })

it('continues the chain of the peers after a restore from an older backup, and after each later restart', async () => {
  const config = await configure(fileLog({ folder: 'my-logs' }))
  await run(config, 'a')
  const backup = await backUp(config)
  expect(backup.unknown).toEqual([])
  const before = await run(config, 'b', 'c')
  await loseOrderer(config)
  await backup.restore()
  const restored = await run(config, 'd')
  expect(restored.slice(0, -1)).toEqual(before)
  expect((await run(config, 'e')).slice(0, -1)).toEqual(restored)
  expect((await backUp(config)).unknown).toEqual([])
})

it('recovers a channel whose orderer has lost everything', async () => {
  const config = await configure(fileLog())
  const before = await run(config, 'a')
  await loseOrderer(config)
  await recover(config)
  expect((await run(config, 'b')).slice(0, -1)).toEqual(before)
})

it('is treated according to what it declares', async () => {
  const { nodeFolders: _, ...rest } = { ...fileLog, name: 'elsewhere', create: fileLog.create }
  const config = await configure(definePlugin({ ...rest, capabilities: { ...fileLog.capabilities, externalLog: true } })())
  await run(config, 'a')
  expect((await backUp(config)).unknown).toEqual(['file-log'])
  await expect(recover(config)).rejects.toMatchObject({
    code: 'RECOVERY_NOT_POSSIBLE',
    message: expect.stringContaining('the log of elsewhere'),
  })
})
