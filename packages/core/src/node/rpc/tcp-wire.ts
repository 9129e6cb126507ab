import type { Credentials } from '../../adapters/transport/admission.ts'
import { MspAdmission } from '../../adapters/transport/msp-admission.ts'
import { TcpTransport } from '../../adapters/transport/tcp-transport.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { Member, OrganizationIdentities } from '../../pki/identities.ts'
import type { Clock } from '../../ports/clock.ts'
import type { IdentityProvider, Membership } from '../../ports/identity.ts'
import type { Logger } from '../../ports/logger.ts'
import type { Metrics } from '../../ports/metrics.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import type { Random } from '../../ports/random.ts'

/** The services that a transport needs from its node's environment. */
export interface WireEnvironment {
  readonly clock: Clock
  readonly random: Random
  readonly metrics: Metrics
  readonly logger: Logger
}

/** A node as listed in the network config. */
export interface ConfiguredNode {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
}

function credentialsOf({ tls, certificate, privateKey }: Member): Credentials {
  return tls ?? { certificates: certificate, privateKey }
}

/** Connects the nodes of a network over TCP. It knows their addresses and decides which connections are admitted. */
export class TcpWire {
  private readonly config: NetworkConfig
  private readonly provider: IdentityProvider
  private readonly organizations: ReadonlyMap<string, OrganizationIdentities>
  private readonly byName = new Map<string, ConfiguredNode>()
  private readonly admissions = new Map<string, MspAdmission>()
  private readonly transports = new Map<string, TcpTransport>()
  private base: { readonly size: number; readonly membership: Membership } | undefined

  constructor(config: NetworkConfig, provider: IdentityProvider, organizations: ReadonlyMap<string, OrganizationIdentities>) {
    this.config = config
    this.provider = provider
    this.organizations = organizations
    for (const { mspId, nodes } of config.orderers)
      for (const name of nodes) this.byName.set(name, { name, mspId, role: 'orderer' })
    for (const { mspId, peers } of config.organizations)
      for (const name of peers) this.byName.set(name, { name, mspId, role: 'peer' })
  }

  /** The nodes of the network by name. */
  get nodes(): ReadonlyMap<string, ConfiguredNode> {
    return this.byName
  }

  /** Creates the transport of a local node. @throws NetworkError NETWORK_UNKNOWN_NAME */
  node(member: Member, environment: WireEnvironment): TcpTransport {
    const { name } = member
    const entry = this.config.nodes.find((each) => each.name === name)
    if (entry === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `the configuration has no address for ${name}`, { name })
    const admission = this.admission(environment.clock)
    this.admissions.set(name, admission)
    const transport = this.transport(name, member, environment, admission, { listen: entry.listen })
    this.transports.set(name, transport)
    return transport
  }

  /** Creates a client's transport, which makes calls but does not listen. */
  client(member: Member, environment: WireEnvironment): TcpTransport {
    return this.transport(`${member.mspId}/${member.name}`, member, environment, this.admission(environment.clock), {})
  }

  /** Uses a new certificate for a local node's new connections. Established connections continue. */
  rotate(member: Member): void {
    this.transports.get(member.name)?.rotate(credentialsOf(member))
  }

  /** Starts a local node's transport, if it has one. */
  async start(node: string): Promise<void> {
    await this.transports.get(node)?.start()
  }

  /** Applies a channel's current membership to a local node's connections. */
  configured(node: string, channel: string, membership: Membership): void {
    this.admissions.get(node)?.setChannel(channel, membership)
  }

  private admission(clock: Clock): MspAdmission {
    const wire = this
    return new MspAdmission({
      clock,
      get base() {
        return wire.baseMembership()
      },
      nodes: (name) => this.byName.get(name),
    })
  }

  private transport(
    self: string,
    member: Member,
    environment: WireEnvironment,
    admission: MspAdmission,
    rest: { listen?: { host: string; port: number } },
  ): TcpTransport {
    return new TcpTransport({
      self,
      identity: member.identity,
      credentials: credentialsOf(member),
      addressOf: (name) => this.config.nodes.find((each) => each.name === name)?.address,
      admission,
      ...environment,
      ...rest,
    })
  }

  /** Returns the organizations' initial membership. A channel's config takes precedence once a node serves that channel. */
  private baseMembership(): Membership {
    const { size } = this.organizations
    if (this.base?.size !== size) {
      const configs = [...this.organizations.values()].map((each) => each.mspConfig())
      this.base = { size, membership: this.provider.createMembership(configs) }
    }
    return this.base.membership
  }
}
