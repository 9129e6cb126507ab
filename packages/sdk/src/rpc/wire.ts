import type { IdentityProvider } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { RemoteTransport, TransportProvider } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import { type Environment, wrapPort } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { MspAdmission } from '@heddle/identity-x509/internal/admission/msp-admission'
import { sharesPort } from '../config/listeners.ts'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import { BridgeRoutes } from '../features/fabric-channels/bridge-routes.ts'
import { credentialsOf } from '../pki/external-key.ts'
import { LOCAL_RULES, type Member, type OrganizationIdentities } from '../pki/identities.ts'

/** The services that a transport needs from its node's environment. */
export type WireEnvironment = Pick<Environment, 'clock' | 'random' | 'metrics' | 'logger'>

/** Connects the nodes of a network through its transport plugin. The directory determines their addresses and which connections are admitted. */
export class Wire {
  /** By the name of a local node. They outlive its restarts. */
  readonly bridges = new Map<string, BridgeRoutes>()
  /** By the name of a local node, or by the certificate of a client. */
  private readonly admissions = new Map<string, (channel: string) => void>()
  readonly transports = new Map<string, RemoteTransport>()
  private base: { readonly size: number; readonly membership: Membership } | undefined

  constructor(
    private readonly plugin: TransportProvider,
    private readonly config: NetworkConfig,
    private readonly provider: IdentityProvider,
    private readonly organizations: ReadonlyMap<string, OrganizationIdentities>,
    private readonly directory: NetworkDirectory,
  ) {
    directory.onChange((channel) => {
      for (const update of this.admissions.values()) update(channel)
    })
  }

  /**
   * Creates the transport of a local node.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  node(member: Member, environment: WireEnvironment): RemoteTransport {
    const { name } = member
    const entry = this.config.nodes.find((each) => each.name === name)
    if (entry === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `the configuration has no address for ${name}`, { name })
    // The config of another channel may be out of date, and accept a certificate that the node's own channels have revoked.
    const admission = this.admission(name, environment.clock, (channel) => this.directory.isOnChannel(name, channel))
    const listen = sharesPort(this.config, name) ? { host: '127.0.0.1', port: 0 } : entry.listen
    const transport = this.transport(name, member, environment, admission, { listen })
    this.transports.set(name, transport)
    if (member.role !== 'peer') return transport
    return wrapPort(transport, {
      request: (...call) => this.bridges.get(name)?.request(transport, ...call) ?? transport.request(...call),
      stream: (...call) => this.bridges.get(name)?.stream(transport, ...call) ?? transport.stream(...call),
    })
  }

  /** Creates a client's transport, which makes calls but does not listen. */
  client(member: Member, environment: WireEnvironment): RemoteTransport {
    const admission = this.admission(member.certificate, environment.clock, () => true)
    return this.transport(`${member.mspId}/${member.name}`, member, environment, admission, {})
  }

  /** Uses a new certificate for a local node's new connections. Established connections continue. */
  rotate(member: Member): void {
    this.transports.get(member.name)?.rotate(credentialsOf(member))
  }

  /** Starts a local node's transport, if it has one. */
  async start(node: string): Promise<void> {
    await this.transports.get(node)?.start()
  }

  private admission(owner: string, clock: Clock, isOnChannel: (channel: string) => boolean): MspAdmission {
    const { directory } = this
    const wire = this
    const admission = new MspAdmission({
      clock,
      get base() {
        return wire.baseMembership()
      },
      nodes: (...wanted) => directory.withCommonName(...wanted),
    })
    const update = (channel: string): void =>
      admission.setChannel(channel, isOnChannel(channel) ? directory.config(channel)?.membership : undefined)
    for (const channel of directory.channels) update(channel)
    this.admissions.set(owner, update)
    return admission
  }

  private transport(
    self: string,
    member: Member,
    environment: WireEnvironment,
    admission: MspAdmission,
    rest: { listen?: { host: string; port: number } },
  ): RemoteTransport {
    return this.plugin.open({
      self,
      identity: member.identity,
      credentials: credentialsOf(member),
      addressesOf: (name) => {
        const address = parsePeerAt(name)?.address
        return address === undefined ? this.directory.addressesOf(name) : [address]
      },
      admission,
      ...environment,
      ...rest,
    })
  }

  /** Returns the membership of the organizations in the data folder. A channel's config takes precedence. */
  private baseMembership(): Membership {
    const { size } = this.organizations
    if (this.base?.size !== size) {
      const configs = [...this.organizations.values()].map((each) => each.mspConfig())
      this.base = { size, membership: this.provider.createMembership(configs, LOCAL_RULES) }
    }
    return this.base.membership
  }
}
