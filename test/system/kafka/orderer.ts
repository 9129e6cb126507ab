import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'
import type { Environment, LocalNodes, Plugin } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import type { ChannelHost, Consenter, OrderingService } from '@heddle/consensus-kit'
import { BlockFileStore, fileDisk, genesisBlock, InProcessHub, type OrderingHost, openOrdererChannel } from '@heddle/sdk/testing'
import kafka, { type KafkaOptions } from '../../../packages/consensus-kafka/src/index.ts'
import {
  keyedHashMsp,
  keyedHashProvider,
  keyedHashSigner,
} from '../../../packages/testkit/src/ordering-conformance/keyed-hash-identity.ts'

const CHANNEL = 'orders'

export interface OrdererSetup {
  readonly name: string
  /** Names of all orderers of the channel. */
  readonly members: readonly string[]
  readonly folder: string
  /** Distinguishes chains: networks with the same tag have the same genesis block. */
  readonly tag: string
  readonly options: KafkaOptions
  readonly maxMessageCount?: number
  readonly batchTimeout?: number
  readonly local?: LocalNodes
}

/** An orderer with a real disk and clock, as in a network, except that identities are keyed hashes. */
export interface Orderer {
  readonly host: OrderingHost
  /** The host as the plugin sees it. */
  readonly channel: ChannelHost
  /** The plugin's ordering service for the channel. */
  readonly service: OrderingService
  stop(): Promise<void>
}

const client = keyedHashSigner('ClientMSP', 'client', 'one')

export async function startOrderer(
  setup: OrdererSetup,
  wrap: (channel: ChannelHost) => ChannelHost = (host) => host,
): Promise<Orderer> {
  const { name, members, folder, tag, options, local } = setup
  const plugin: Plugin<'ordering', KafkaOptions> = kafka
  const signer = keyedHashSigner('OrdererMSP', 'orderer', name)
  const transport = new InProcessHub().connect({ name, identity: signer.identity })
  // The seed must differ after a restart, because the producer ID derives from it.
  const random = seededRandom(`${name} ${process.pid} ${process.hrtime.bigint()}`)
  const disk = fileDisk(folder)
  const environment: Environment = { clock: systemClock, random, disk, transport, logger: silentLogger, metrics: noMetrics }
  const store = await BlockFileStore.open({ disk, folder: 'blocks', random, logger: silentLogger })
  if (store.height === 0) {
    await store.append(
      genesisBlock(
        {
          channel: CHANNEL,
          ordering: {
            type: 'kafka',
            metadata: Buffer.from(tag),
            batchSize: setup.maxMessageCount === undefined ? {} : { maxMessageCount: setup.maxMessageCount },
            batchTimeout: setup.batchTimeout ?? 2000,
            organizations: [{ name: 'OrdererOrg', mspConfig: keyedHashMsp('OrdererMSP') }],
          },
          application: { organizations: [{ name: 'ClientOrg', mspConfig: keyedHashMsp('ClientMSP') }] },
        },
        { timestamp: 0 },
      ),
    )
  }
  await transport.start()
  const context = {
    node: name,
    mspId: 'OrdererMSP',
    identity: signer.identity,
    environment,
    signatures: undefined as never,
    ...(local === undefined ? {} : { local }),
  }
  const created = await plugin.create(context, options)
  let channel: ChannelHost | undefined
  let service: OrderingService | undefined
  const consenter: Consenter = {
    start: () => created.start(),
    stop: () => created.stop(),
    join(given) {
      channel = wrap(given)
      service = created.join(channel)
      return service
    },
    validateMetadata: (previous, next) => created.validateMetadata(previous, next),
    isConsenter: (config, identity) => created.isConsenter(config, identity),
  }
  await consenter.start()
  const host = await openOrdererChannel({
    channel: CHANNEL,
    store,
    consenter,
    provider: keyedHashProvider,
    signer,
    environment,
    members: () => members,
  })
  await host.start()
  return {
    host,
    channel: channel!,
    service: service!,
    async stop() {
      await host.stop()
      await consenter.stop()
      await transport.stop()
      await store.close()
    },
  }
}

/** Returns a transaction of about `size` bytes with the given ID. */
export function transaction(id: string, size: number): Uint8Array {
  const header = {
    channelHeader: ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId: CHANNEL, txId: id }),
    signatureHeader: SignatureHeader.encode({ creator: client.identity, nonce: Buffer.from(id.padEnd(24)) }),
  }
  const data = Buffer.alloc(Math.max(1, size - 160), id)
  const payload = Payload.encode({ header, data })
  return Envelope.encode({ payload, signature: client.sign(payload) as Uint8Array })
}
