import { suggestion } from '@heddle/api/internal/config/nearest'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Gateway } from '@heddle/client/internal/gateway/gateway'
import type { GatewayOptions, UserIdentity } from '@heddle/client/internal/gateway/options'
import type { CertificateAuthority } from '@heddle/identity-x509'
import type { Member, MemberOptions, OrganizationIdentities } from '../../pki/identities.ts'
import type { NetworkComponents } from '../components.ts'
import type { AddPeerOptions } from '../hosting/node-launcher.ts'

export type OrganizationDeps = Pick<NetworkComponents, 'nodes' | 'organizations' | 'gateways' | 'launcher'>

/**
 * An organization of a running network, returned by `Network.organization`. It manages the organization's identities
 * and adds peers.
 */
export class Organization {
  readonly name: string
  readonly mspId: string
  private readonly deps: OrganizationDeps
  private readonly identities: OrganizationIdentities

  /** @internal */
  constructor(deps: OrganizationDeps, identities: OrganizationIdentities) {
    this.deps = deps
    this.identities = identities
    this.name = identities.name
    this.mspId = identities.mspId
  }

  /** The certificate authority, which issues, lists and revokes the organization's certificates. */
  get authority(): CertificateAuthority {
    return this.identities.authority
  }

  /**
   * Returns an identity by name: `admin`, a configured client, or one that was created with `enroll`.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  identity(name: string): UserIdentity {
    const member = this.identities.find(name)
    if (member !== undefined) return this.user(member)
    const names = this.identities.all.map((each) => each.name)
    throw new NetworkError('NETWORK_UNKNOWN_NAME', `${this.name} has no identity '${name}'${suggestion(name, names)}`, {
      name,
      names,
    })
  }

  /**
   * Creates and stores an identity, or returns the existing one of that name. Its role is `client` unless
   * `options.role` is set.
   */
  async enroll(name: string, options: MemberOptions = {}): Promise<UserIdentity> {
    const user = this.user(this.identities.member(name, options))
    await this.deps.organizations.store.save()
    return user
  }

  /**
   * Issues a new key and certificate for an identity. Use it before the certificate expires, one year after it was
   * issued, or after a revocation. Open gateways keep using the old certificate while it is valid.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME; NETWORK_BAD_ARGUMENT for a node, because nodes renew their own
   * certificates
   */
  async renew(name: string): Promise<UserIdentity> {
    const { deps, identities } = this
    this.identity(name)
    if (deps.nodes.peers.has(name) || deps.nodes.orderers.has(name))
      throw new NetworkError('NETWORK_BAD_ARGUMENT', `${name} is a node: it renews its certificate itself`)
    const renewed = identities.renew(identities.find(name)!)
    // The CA is saved first, because it must know every certificate that it may have to revoke.
    await deps.organizations.store.save()
    await deps.organizations.store.persist(renewed)
    return this.user(renewed)
  }

  /**
   * Starts a new peer and joins it to the organization's channels, where it fetches all blocks from the genesis block
   * or from a snapshot on. The peer lasts until the network stops; add it to the configuration to keep it after a restart.
   *
   * @throws ConfigError CONFIG_CONTRADICTION if a node has this name; NetworkError NETWORK_BAD_ARGUMENT if another
   * identity has it; SnapshotError
   */
  async addPeer(name: string, options: AddPeerOptions = {}): Promise<void> {
    await this.deps.launcher.addPeer(this.name, name, options)
  }

  /**
   * Returns a gateway for the identity of this name.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  gateway(name: string, options: GatewayOptions = {}): Gateway {
    return this.deps.gateways.connect(this.identity(name), options)
  }

  private user(member: Member): UserIdentity {
    const { name, certificate, privateKey } = member
    return { ...this.deps.organizations.clientIdentity(member), name, certificate, privateKey }
  }
}
