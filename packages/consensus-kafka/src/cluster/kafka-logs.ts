import { realClock } from '@heddle/api/utilities'
import type { LogChannel, OrderedLog, OrderedLogProvider, PluginContext } from '@heddle/consensus-kit'
import { type KafkaOptions, topicOf } from '../options.ts'
import { Cluster } from './cluster.ts'
import { KafkaLog } from './kafka-log.ts'
import { settingsOf } from './settings.ts'

const GENESIS_HASH_DIGITS = 8

/** Returns one orderer's logs on a Kafka cluster. Each channel uses partition 0 of its own topic. */
export function kafkaLogs(
  { node, base, environment, local }: Pick<PluginContext, 'node' | 'base' | 'environment' | 'local'>,
  options: KafkaOptions & { readonly brokers: readonly string[] },
): OrderedLogProvider {
  const settings = settingsOf(options, node, base)
  const { random, logger } = environment
  // Brokers run in real time. On a manual clock, waiting for them would never end.
  const clock = realClock(environment.clock)
  let cluster: Cluster | undefined
  return {
    async start() {
      cluster ??= new Cluster(settings, { clock, random, logger })
    },
    async stop() {
      cluster?.close()
      cluster = undefined
    },
    startsAfterBlock: (channel) => topicOf(settings.topics, channel).after,
    async open(name: string, info: LogChannel): Promise<OrderedLog> {
      const { channel = name } = info
      cluster ??= new Cluster(settings, { clock, random, logger })
      const chain = Buffer.from(info.genesisHash).toString('hex').slice(0, GENESIS_HASH_DIGITS)
      const topic = topicOf(settings.topics, channel, `${settings.topicPrefix}${channel}.${chain}`).name
      const others = info.members.filter((member) => member !== node && local?.nodes.includes(member) !== true)
      return new KafkaLog(cluster, topic, info, { channel, others, transport: () => environment.transport, clock })
    },
  }
}
