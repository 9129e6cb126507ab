/**
 * `npm run test:kafka -- [--full] [--only PATTERN]` tests ordering on Apache Kafka, which it starts on loopback ports
 * and stops afterwards. HEDDLE_KAFKA_BROKERS selects an existing cluster instead, without the fault campaigns. The
 * combinations of features run here too, because Kafka is the slowest of their servers to start. Exits with status 2
 * if Java or Maven is missing, or a database server cannot be installed.
 */

import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { foundAndCommit } from '../../founding/founding.ts'
import { combinationChecks } from '../combinations/combination-checks.ts'
import { Checks } from '../support/checks.ts'
import { ServerUnavailableError } from '../support/install.ts'
import { ClusterAdmin } from './cluster-admin.ts'
import { Campaign } from './fault-campaign.ts'
import { KafkaCluster } from './kafka-cluster.ts'
import { KafkaUnavailableError, kafkaClassPath } from './kafka-jars.ts'
import { compressions, conformance, replicaChecks, type TestCluster, topicChecks, truncationChecks } from './log-checks.ts'
import { migrationCheck } from './migration-check.ts'
import { networkCampaign } from './network-campaign.ts'
import { securityChecks } from './security-checks.ts'

const log = (line: string): void => void process.stderr.write(`kafka: ${line}\n`)

const { values } = parseArgs({ options: { full: { type: 'boolean', default: false }, only: { type: 'string' } } })

async function main(): Promise<void> {
  const checks = new Checks(values.only === undefined ? undefined : new RegExp(values.only, 'i'))
  const given = (process.env.HEDDLE_KAFKA_BROKERS ?? '').split(',').flatMap((address) => address.trim() || [])
  if (given.length > 0) {
    await onOneCluster(checks, { brokers: given, admin: new ClusterAdmin(() => given), options: {} }, 3, 'the given cluster')
  } else {
    const classPath = kafkaClassPath(log)
    await onOneBroker(checks, classPath)
    await securityChecks(checks, classPath, log)
    await onThreeBrokers(checks, classPath, values.full ? 40 : 10)
  }
  checks.end()
}

async function onOneBroker(checks: Checks, classPath: string): Promise<void> {
  log('starting one broker')
  const cluster = await KafkaCluster.start({ brokers: 1, classPath, memory: '400m' })
  try {
    const target = {
      brokers: cluster.addresses,
      admin: new ClusterAdmin(() => cluster.addresses),
      options: { allowSingleBroker: true },
    }
    await onOneCluster(checks, target, 1, 'one broker')
  } finally {
    await cluster.stop()
  }
}

async function onThreeBrokers(checks: Checks, classPath: string, kills: number): Promise<void> {
  const name = `three orderers on three brokers, ${kills} brokers and ${kills} orderers killed under load: nothing acknowledged is lost, all chains are equal`
  // The same faults with endorsement and peers, which compete with the brokers for CPU, so there are fewer rounds.
  const fewer = Math.ceil(kills / 4)
  const networkName = `a complete network on three brokers, ${fewer} brokers and ${fewer} orderers killed under load: each acknowledged transaction is VALID exactly once on every peer, with one commit hash`
  if (![name, networkName, 'a topic with min.insync.replicas'].some((each) => checks.wants(each))) return
  log('starting three brokers')
  const cluster = await KafkaCluster.start({ brokers: 3, classPath })
  try {
    const admin = new ClusterAdmin(() => cluster.addresses)
    const target: TestCluster = { brokers: cluster.addresses, admin, options: {} }
    await replicaChecks(checks, target)
    await checks.check(
      name,
      async () => {
        const report = await new Campaign({ cluster, admin, kills, options: {}, log }).run()
        const { acknowledged, blocks, brokerKills, ordererKills, configUpdates, duplicates, unknownOutcomes } = report
        const killed = Object.entries(brokerKills).map(([role, count]) => `${role} ${count}`)
        return `${acknowledged} acknowledged in ${blocks} blocks; brokers killed: ${killed.join(', ')}; orderers killed: ${ordererKills}; config updates: ${configUpdates}; outcomes unknown: ${unknownOutcomes}; duplicates in the chain: ${duplicates}`
      },
      60_000 + kills * 30_000,
    )
    await checks.check(networkName, () => networkCampaign({ cluster, admin, kills: fewer, log }), 60_000 + fewer * 40_000)
  } finally {
    await cluster.stop()
  }
}

async function onOneCluster(checks: Checks, target: TestCluster, replicas: number, name: string): Promise<void> {
  await topicChecks(checks, target, replicas)
  await truncationChecks(checks, target)
  await compressions(checks, target)
  await conformance(checks, target, name, [1, 3])
  await migrationCheck(checks, target)
  await combinationChecks(checks, { ...target.options, brokers: target.brokers }, values.full)
  await checks.check('organizations found a channel from bundles, and their orderers share its topic', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-founding-'))
    const options = { ...target.options, brokers: target.brokers, topicPrefix: `${randomUUID()}.` }
    const ordering = { use: '@heddle/consensus-kafka', options }
    await foundAndCommit({ folder, ordering, orderers: [1, 1] }).finally(() => rm(folder, { recursive: true }))
  })
}

try {
  await main()
} catch (error) {
  if (!(error instanceof KafkaUnavailableError || error instanceof ServerUnavailableError)) throw error
  process.stdout.write(`${error.message}\n`)
  process.exitCode = 2
}
