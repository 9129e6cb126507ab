import {
  type API,
  alterClientQuotasV1,
  Connection,
  createTopicsV7,
  deleteRecordsV2,
  deleteTopicsV6,
  describeQuorumV2,
  incrementalAlterConfigsV1,
  metadataV12,
} from '@platformatic/kafka'

/** Administrative requests for tests. Each uses its own connection. */
export class ClusterAdmin {
  private readonly addresses: () => readonly string[]

  constructor(addresses: () => readonly string[]) {
    this.addresses = addresses
  }

  async createTopic(
    name: string,
    partitions: number,
    replicas: number,
    configs: Readonly<Record<string, string>>,
  ): Promise<void> {
    const list = Object.entries(configs).map(([key, value]) => ({ name: key, value }))
    const topic = { name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs: list }
    await this.call(createTopicsV7.api, [topic], 10_000, false)
    for (;;) {
      const { topics } = await this.call(metadataV12.api, [name], false, false).catch(() => ({ topics: [] }))
      if (topics[0]?.partitions.length === partitions && topics[0].partitions.every(({ leaderId }) => leaderId >= 0)) return
    }
  }

  /** Changes the settings of an existing topic. */
  async configure(topic: string, settings: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 as const }))
    await this.call(incrementalAlterConfigsV1.api, [{ resourceType: 2, resourceName: topic, configs }], false)
  }

  /** Changes one setting of the broker that this object connects to. Without a value, the change is undone. */
  async configureBroker(id: number, name: string, value?: string): Promise<void> {
    const configs = [value === undefined ? { name, configOperation: 1 as const } : { name, value, configOperation: 0 as const }]
    await this.call(incrementalAlterConfigsV1.api, [{ resourceType: 4, resourceName: `${id}`, configs }], false)
  }

  /** Sets a client's quota in bytes per second. Brokers apply it a moment later. */
  async setQuota(clientId: string, key: 'consumer_byte_rate' | 'producer_byte_rate', value: number): Promise<void> {
    const entities = [{ entityType: 'client-id' as const, entityName: clientId }]
    await this.call(alterClientQuotasV1.api, [{ entities, ops: [{ key, value, remove: false }] }], false)
  }

  async deleteTopic(name: string): Promise<void> {
    await this.call(deleteTopicsV6.api, [{ name }], 10_000)
  }

  /** Deletes the records before an offset, as retention would. */
  async deleteRecords(topic: string, offset: bigint): Promise<void> {
    await this.call(deleteRecordsV2.api, [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }], 10_000)
  }

  async leaderOf(topic: string): Promise<number> {
    const { topics } = await this.call(metadataV12.api, [topic], false, false)
    return topics[0]?.partitions[0]?.leaderId ?? -1
  }

  /** Returns the number of in-sync replicas of partition 0. */
  async inSync(topic: string): Promise<number> {
    const { topics } = await this.call(metadataV12.api, [topic], false, false)
    return topics[0]?.partitions[0]?.isrNodes.length ?? 0
  }

  /** Returns the ID of the active controller. */
  async controller(): Promise<number> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const { topics: response } = await this.call(describeQuorumV2.api, topics)
    return response[0]?.partitions[0]?.leaderId ?? -1
  }

  /** Tries each broker until one responds. */
  private async call<Arguments extends unknown[], Response>(
    api: API<Arguments, Response>,
    ...args: Arguments
  ): Promise<Response> {
    let failure: unknown = new Error('no broker is up')
    for (const address of this.addresses()) {
      const [host = '', port] = address.split(':')
      const connection = new Connection('heddle-test-admin', { connectTimeout: 3000, requestTimeout: 10_000 })
      connection.on('error', () => {})
      try {
        await connection.connect(host, Number(port))
        return await api.async(connection, ...args)
      } catch (error) {
        failure = error
      } finally {
        connection.close().catch(() => {})
        connection.socket?.destroy()
      }
    }
    throw failure
  }
}
