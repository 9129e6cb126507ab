import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNetwork, defineChaincode, HeddleError } from '@heddle/sdk'
import { beforeAll, it } from 'vitest'
import { foundAndCommit } from '../../founding/founding.ts'
import { startTestCluster, type TestCluster } from './test-cluster.ts'

const WRITERS = 4
const ACKS_BETWEEN_MIGRATIONS = 20

const chaincode = defineChaincode({
  put: (stub, key = '') => stub.putState(key, Buffer.from(key)),
  get: (stub, key = '') => stub.getState(key),
})

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startTestCluster()
  return () => cluster.stop()
})

function kafkaOrdering() {
  const options = { ...cluster.options, brokers: cluster.brokers, topicPrefix: `${randomUUID()}.` }
  return { use: '@heddle/consensus-kafka', options }
}

// On its return to Kafka the channel must get a new topic.
it('a channel migrates to Kafka, away and back under load, and loses nothing acknowledged', async ({ annotate }) => {
  const kafka = { ordering: kafkaOrdering(), orderers: 2 }
  const raft = { ordering: '@heddle/consensus-raft', orderers: 3 }
  const network = await createNetwork({
    organizations: ['Org1'],
    ...raft,
    chaincodes: { store: { chaincode } },
    base: import.meta.url,
  })
  const contract = network.gateway('Org1').contract('store')
  const acknowledged: string[] = []
  const stop = new AbortController()
  const write = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      const key = randomUUID()
      try {
        await contract.submit('put', key)
        acknowledged.push(key)
      } catch (error) {
        if (!(error instanceof HeddleError) || !['retry', 'ask-status'].includes(error.duty)) throw error
      }
      await sleep(2)
    }
  }
  const writers = Promise.all(Array.from({ length: WRITERS }, write))
  const progress = async (): Promise<void> => {
    for (const goal = acknowledged.length + ACKS_BETWEEN_MIGRATIONS; acknowledged.length < goal; )
      await Promise.race([sleep(10), writers])
  }
  try {
    const pauses: number[] = []
    for (const target of [kafka, raft, kafka]) {
      await progress()
      pauses.push(Math.round((await network.channel('main').migrate(target)).writePauseMs!))
    }
    await progress()
    stop.abort()
    await writers
    assert.equal(network.channel('main').config.ordering.consensusType, 'kafka')
    for (const key of acknowledged) assert.equal(Buffer.from(await contract.evaluate('get', key)).toString(), key)
    await annotate(`${acknowledged.length} acknowledged; writes paused for ${pauses.join(', ')} ms`)
  } finally {
    stop.abort()
    await Promise.allSettled([writers])
    await network.stop()
  }
})

it('organizations found a channel from bundles, and their orderers share its topic', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'heddle-founding-'))
  await foundAndCommit({ folder: folder.path, ordering: kafkaOrdering(), orderers: [1, 1] })
})
