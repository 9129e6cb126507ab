import type { IdentityProvider } from '@heddle/api'
import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Address } from '@heddle/api/internal/model/address'
import { withLabels } from '@heddle/api/transport'
import type { Logger, Metrics } from '@heddle/api/utilities'
import type { UserIdentity } from '@heddle/client/internal/gateway/options'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { BridgeHost } from '../features/fabric-channels/bridge.ts'
import { bridgeHost } from '../features/fabric-channels/bridge-host.ts'
import type { CertificateExpiry } from '../pki/certificate-renewal.ts'
import { RemoteOrderer } from '../rpc/orderer-over-transport.ts'
import type { NetworkComponents } from './components.ts'
import type { ServedAuthority } from './identities/authority-services.ts'
import type { NetworkCertificates } from './identities/network-certificates.ts'
import type { StoredCa } from './identities/stored-ca.ts'
import { unknownName } from './unknown-name.ts'

/** The key under which a `Network` keeps its host, out of sight of applications. */
export const HOST = Symbol.for('heddle.network.host')

/** The services that a process runs in addition to its nodes. */
export interface NetworkServices {
  authorities: ReadonlyMap<string, ServedAuthority>
  renewals?: NetworkCertificates & { readonly expiries: readonly CertificateExpiry[] }
  /** What keeps the whole process from being ready. */
  readonly activities: Set<{ readonly kind: 'starting' | 'stopped'; readonly activity: string }>
  operations?: { readonly port: number; readonly url: string }
}

/** Returns the side of a network that faces the program which runs it. */
export function hostOf(network: { readonly [HOST]: NetworkHost }): NetworkHost {
  return network[HOST]
}

/** What the CLI and Fabric's gRPC services need of a network, beyond what applications do. */
export class NetworkHost {
  constructor(
    readonly components: NetworkComponents,
    private readonly services: NetworkServices,
  ) {}

  /** The product of the identity plugin that signs for the clients of this process. The network closes it. */
  get identityProvider(): IdentityProvider {
    return this.components.organizations.provider
  }

  /**
   * Returns the address at which a node of any organization serves Fabric's gRPC protocols, or else the one at which other nodes reach
   * it. Undefined if neither a channel nor the configuration has one.
   */
  nodeAddress(name: string): Address | undefined {
    const { config, directory } = this.components
    return (
      directory.serviceOf(name) ?? config.services.find((each) => each.name === name)?.address ?? directory.addressesOf(name)[0]
    )
  }

  /**
   * Returns a client of the broadcast and deliver services of an orderer in another process. The orderer checks the
   * given identity against the channel's Writers and Readers policies.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME, NETWORK_NOT_HERE
   */
  async remoteOrderer(name: string, channel: string, identity: UserIdentity): Promise<BroadcastEndpoint & DeliverEndpoint> {
    const { config, directory, gateways, environment } = this.components
    const { role, mspId = '' } = directory.get(name) ?? {}
    if (role !== 'orderer')
      throw unknownName('orderer', name, [
        ...new Set([...config.orderers.flatMap(({ nodes }) => nodes), ...directory.orderers(channel).map((each) => each.name)]),
      ])
    const transport = await gateways.clients.of(identity)
    return new RemoteOrderer({ node: name, mspId, channel, via: () => transport, clock: environment.clock })
  }

  /** Returns what `@heddle/fabric` needs to connect a node to Fabric's nodes; undefined if the nodes have no addresses. */
  bridgeHost(node: string): BridgeHost | undefined {
    return bridgeHost(this.components, node)
  }

  /**
   * Returns an organization's CA as `openStoredCas` does, which cannot open the data folder while the network runs. It renews neither
   * nodes nor itself.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME; NETWORK_NOT_PREPARED for an in-memory network
   */
  async storedCa(organization: string): Promise<StoredCa> {
    return (await import('./identities/stored-ca.ts')).runningCa(
      this.components.config,
      this.components.organizations,
      organization,
    )
  }

  /** The service that renews the certificates of this process's nodes before they expire; undefined for an in-memory network. */
  get certificates(): NetworkCertificates | undefined {
    return this.services.renewals
  }

  /** The port of the operations endpoint (/metrics, /healthz, /readyz); undefined if none is configured. */
  get operationsPort(): number | undefined {
    return this.services.operations?.port
  }

  /**
   * Makes `/readyz` fail until the result is disposed of, for services that run alongside the network.
   *
   * @param activity what the process is doing, such as `stopping`
   */
  markUnready(kind: 'starting' | 'stopped', activity: string): Disposable {
    const mark = { kind, activity }
    this.services.activities.add(mark)
    return { [Symbol.dispose]: () => void this.services.activities.delete(mark) }
  }

  /** The network's logger, for services that run alongside it. */
  get logger(): Logger {
    return this.components.environment.logger
  }

  /** Returns a node's metrics registry, for services that run alongside it. */
  metricsOf(node: string): Metrics {
    return withLabels(this.components.environment.metrics, { node })
  }

  /** Has the network stop a service before it stops its nodes. */
  own(name: string, stop: () => Promise<void>): void {
    this.components.scope.own(name, stop)
  }
}
