import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { beforeAll, it } from 'vitest'
import { foundAndCommit } from '../../founding/founding.ts'
import { Load } from '../support/faults/load.ts'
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
  await using network = await createNetwork({
    organizations: ['Org1'],
    ...raft,
    chaincodes: { store: { chaincode } },
    base: import.meta.url,
  })
  const contract = network.gateway('Org1').contract('store')
  using load = new Load({ loops: WRITERS, tolerates: 'transient', pauseMs: 2 }).add('Org1', (key) => contract.submit('put', key))
  const pauses: number[] = []
  for (const target of [kafka, raft, kafka]) {
    await load.more(ACKS_BETWEEN_MIGRATIONS)
    pauses.push(Math.round((await network.channel('main').migrate(target)).writePauseMs!))
  }
  await load.more(ACKS_BETWEEN_MIGRATIONS)
  await load.stop()
  assert.equal(network.channel('main').config.ordering.consensusType, 'kafka')
  for (const key of load.acknowledged.keys()) assert.equal(Buffer.from(await contract.evaluate('get', key)).toString(), key)
  await annotate(`${load}; writes paused for ${pauses.join(', ')} ms`)
})

it('organizations found a channel from bundles, and their orderers share its topic', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'heddle-founding-'))
  await foundAndCommit({ folder: folder.path, ordering: kafkaOrdering(), orderers: [1, 1] })
})
