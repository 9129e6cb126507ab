import { HeddleError } from '@heddle/sdk'
import { eventually } from '../support/eventually.ts'
import type { Fault, Scenario } from '../support/faults/campaign.ts'
import { type CampaignNetwork, type Clients, ordererNames } from '../support/faults/campaign-network.ts'
import type { ClusterAdmin } from './cluster-admin.ts'
import type { KafkaCluster } from './kafka-cluster.ts'

const ORDERERS = ordererNames(3)
/** The brokers that are killed in rotation. */
const ROLES = ["the topic's leader", 'the controller', 'another broker']
/** It exceeds the time that brokers need to detect a failure. */
const STALL_TIMEOUT_MS = 60_000

interface Plan {
  readonly rounds: number
  readonly clients: Clients
  readonly acksBetweenFaults: number
  /** Whether every third round changes the channel's config while the broker and the orderer are down. */
  readonly reconfigures: boolean
}

/** In each round a broker and then an orderer are killed, and both restart. The orderers' disks lose unsynced data. */
export function brokerKills(kafka: () => { cluster: KafkaCluster; admin: ClusterAdmin }, plan: Plan): Scenario {
  const topic = `${plan.clients.writer}-${process.pid}`
  const progress = ['acknowledge', plan.acksBetweenFaults] as const

  function round(index: number): Fault {
    const orderer = ORDERERS[index % ORDERERS.length]!
    let broker: number
    const killBroker = async (): Promise<void> => {
      const { cluster, admin } = kafka()
      const busy = [await admin.leaderOf(topic), await admin.controller()]
      broker = busy[index % ROLES.length] ?? cluster.ids.find((id) => !busy.includes(id))!
      await cluster.kill(broker)
    }
    const restartBoth = (network: CampaignNetwork) => Promise.all([network.start(orderer), kafka().cluster.restart(broker)])
    const reconfigure = plan.reconfigures && index % 3 === 1 ? [(network: CampaignNetwork) => resize(network, 40 + index)] : []
    // Without all replicas, the next kill would make the brokers reject every append.
    const replicate = () => eventually('all replicas are in sync', async () => (await kafka().admin.inSync(topic)) === 3)
    return {
      title: `${ROLES[index % ROLES.length]} and ${orderer} are killed (round ${index + 1})`,
      underLoad: [progress, killBroker, progress, ['kill', orderer], progress, ...reconfigure, restartBoth, progress, replicate],
    }
  }

  return {
    layout: () => ({
      ordering: { use: '@heddle/consensus-kafka', options: { brokers: kafka().cluster.addresses, topics: { main: topic } } },
      orderers: ORDERERS.length,
      disk: 'loses unsynced data',
      // Small files, so that some kills hit a rollover to a new file.
      settings: { blockStore: { use: 'files', options: { segmentBytes: 128 * 1024 } } },
    }),
    clients: { stallTimeoutMs: STALL_TIMEOUT_MS, ...plan.clients },
    faults: Array.from({ length: plan.rounds }, (_, index) => round(index)),
  }
}

function resize({ client }: CampaignNetwork, maxMessageCount: number): Promise<unknown> {
  return eventually('the config update is ordered', () =>
    client
      .channel('main')
      .setBatchSize({ maxMessageCount })
      // An earlier attempt may have been ordered, in which case the same update is rejected as empty.
      .catch((error) => (error instanceof HeddleError && error.code === 'CONFIG_UPDATE_NO_CHANGE') || Promise.reject(error)),
  )
}
