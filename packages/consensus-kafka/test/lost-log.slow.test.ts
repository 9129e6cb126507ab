import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import kafka, { type KafkaOptions } from '../src/index.ts'

const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from(key)) })

it.each([
  ['the embedded log', ['common']],
  ['that log and the orderer', ['common', 'nodes/orderer0.orderer']],
])('a channel continues in a new log after %s is lost', async (_, lost) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-lost-log-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  /** Commits one transaction, and returns the number of its block. */
  const run = async (options: KafkaOptions): Promise<number> => {
    await using network = await createNetwork({
      organizations: ['Org1'],
      ordering: kafka(options),
      storage: { folder },
      chaincodes: { store: { chaincode } },
      log: { level: 'silent' },
    })
    await network.gateway('Org1').contract('store').submit('put', 'k')
    return network.channel('main').height - 1
  }
  const after = await run({})
  for (const path of lost) await rm(join(folder, path), { recursive: true })
  const topics = { main: { name: 'second', after } }
  expect([await run({ topics }), await run({ topics })]).toEqual([after + 1, after + 2])
})
