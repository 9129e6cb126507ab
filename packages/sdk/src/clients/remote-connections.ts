import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import type { ClientIdentity, GatewayOptions, UserIdentity } from '@heddle/client/internal/gateway/options'
import type { GrpcGateway } from '@heddle/client/internal/grpc/grpc-gateway'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { servingPeers } from './serving-peers.ts'

/** The gRPC connections of a process that runs no peer. A network's gateways need not be closed, so those of one client share a connection. */
export class RemoteConnections {
  private readonly opened = new Map<string, Promise<GrpcGateway>>()

  constructor(
    private readonly config: NetworkConfig,
    private readonly channels: () => readonly string[],
  ) {}

  /**
   * Returns a connection to the peers of the client's organization. The certificates are read at the first call.
   *
   * @throws ConnectError CONNECT_NO_SERVICE
   */
  of(client: ClientIdentity & Partial<UserIdentity>, { timeouts = {} }: GatewayOptions): GatewayConnection {
    const { config, channels } = this
    const own = config.organizations.find(({ mspId }) => mspId === client.mspId)
    const names = servingPeers(config, own ?? { name: client.mspId, peers: [] })
    const key = JSON.stringify([Buffer.from(client.identity).toString('base64'), timeouts])
    const dial = async (): Promise<GrpcGateway> => {
      const { peerOf } = await import('./peers-and-users.ts')
      const { grpcConnection } = await import('@heddle/client/internal/connect/remote')
      const found = await Promise.all(names.map((peer) => peerOf(config, own!, { peer, user: client.name })))
      return grpcConnection(
        { peers: found.map(({ endpoint }) => endpoint), channels: [], hasUnlistedChannels: true },
        { timeouts },
      )
    }
    const open = (): Promise<GrpcGateway> => {
      let opening = this.opened.get(key)
      if (opening === undefined) {
        opening = dial()
        this.opened.set(key, opening)
        opening.catch(() => this.opened.delete(key))
      }
      return opening
    }
    async function* stream<T>(of: (connection: GrpcGateway) => AsyncIterable<T>): AsyncIterable<T> {
      yield* of(await open())
    }
    return {
      get channels() {
        return channels()
      },
      evaluate: async (...call) => (await open()).evaluate(...call),
      endorse: async (...call) => (await open()).endorse(...call),
      submit: async (...call) => (await open()).submit(...call),
      commitStatus: async (...call) => (await open()).commitStatus(...call),
      readBlock: async (...call) => (await open()).readBlock(...call),
      chaincodeEvents: (...call) => stream((connection) => connection.chaincodeEvents(...call)),
      blocks: (...call) => stream((connection) => connection.blocks(...call)),
      blocksWithWriteSets: (...call) => stream((connection) => connection.blocksWithWriteSets(...call)),
    }
  }

  /** Closes each connection once its calls have ended. */
  close(): void {
    for (const opening of this.opened.values()) opening.then((connection) => connection.gatewayClosed()).catch(() => {})
  }
}
