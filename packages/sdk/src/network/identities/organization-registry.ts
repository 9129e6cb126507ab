import type { IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import { KeyedMutex } from '@heddle/api/utilities'
import { withKey } from '@heddle/client/internal/connect/signer-key'
import type { ClientIdentity } from '@heddle/client/internal/gateway/options'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { NetworkConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { signerOf } from '../../pki/external-key.ts'
import type { Member, OrganizationIdentities } from '../../pki/identities.ts'
import type { IdentityStore } from '../../pki/identity-store.ts'
import { unknownName } from '../unknown-name.ts'

/** The organizations of a network, with the keys and certificates that this process has of them. */
export class OrganizationRegistry {
  /** Organizations that were added after the network started. */
  readonly added: OrganizationConfig[] = []
  /** By organization: its revocations on all channels go into one list. */
  readonly revocationMutex = new KeyedMutex()
  private readonly signers = new WeakMap<Member, Signer>()

  constructor(
    private readonly config: NetworkConfig,
    readonly store: IdentityStore,
    readonly provider: IdentityProvider,
    private readonly environment: Environment,
  ) {}

  /** All organizations by name, including those of the orderers. */
  get byName(): ReadonlyMap<string, OrganizationIdentities> {
    return this.store.organizations
  }

  /** The configuration of each application organization. */
  get configs(): readonly OrganizationConfig[] {
    return [...this.config.organizations, ...this.added]
  }

  /** @throws NetworkError NETWORK_UNKNOWN_NAME */
  get(name: string): OrganizationIdentities {
    const identities = this.byName.get(name)
    if (identities === undefined) throw unknownName('organization', name, this.byName.keys())
    return identities
  }

  /** Creates and stores the identities of an organization, unless the network has it already. */
  async add(organization: OrganizationConfig): Promise<OrganizationIdentities> {
    const known = this.byName.get(organization.name)
    if (known !== undefined) return known
    const identities = await this.store.add(organization)
    this.added.push(organization)
    await this.store.save()
    return identities
  }

  /** Returns the cached signer of a member: importing a key takes longer than signing a transaction. */
  signer(member: Member): Signer {
    let signer = this.signers.get(member)
    if (signer === undefined) {
      signer = signerOf(this.provider, member)
      this.signers.set(member, signer)
    }
    return signer
  }

  /**
   * Returns the administrators whose keys this process has.
   *
   * @throws NetworkError NETWORK_NOT_HERE if there is none
   */
  administrators(channel: string): Member[] {
    const own = [...this.byName.values()].flatMap((each) => (each.hasAdminKey ? each.member('admin', { role: 'admin' }) : []))
    if (own.length > 0) return own
    const message =
      "this process has no administrator's key; use one that runs no node (`only: []`) where the keys are, or a command such as `heddle channel update`"
    throw new NetworkError('NETWORK_NOT_HERE', message, { channel })
  }

  /**
   * Returns the administrators who sign a config update: those of the named organizations, or else those of all members of the channel
   * whose keys this process has.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME, NETWORK_NOT_HERE
   */
  updateSigners({ channel, membership }: ChannelConfig, names: readonly string[] | undefined): Signer[] {
    const own = this.administrators(channel).filter(({ mspId }) => membership.mspIds.includes(mspId))
    return (names?.map((name) => this.get(name).member('admin', { role: 'admin' })) ?? own).map((each) => this.signer(each))
  }

  clientIdentity(member: Member): ClientIdentity & { readonly signer: Signer } {
    return { mspId: member.mspId, identity: member.identity, signer: withKey(this.signer(member), member.privateKey) }
  }

  /** Returns the MSP of an application organization as a channel config holds it. */
  async mspConfig(organization: OrganizationConfig): Promise<Uint8Array> {
    const definition = this.get(organization.name).mspDefinition()
    const roots = await this.tlsRoots({ organizations: [organization], orderers: [] })
    return mspConfig(roots.size === 0 ? definition : { ...definition, tlsRoots: [...roots.values()] })
  }

  /** Like `tlsRoots`, but a process that runs only some nodes takes them from the prepared folder and creates none. */
  async ordererTlsRoots(orderers: NetworkConfig['orderers']): Promise<ReadonlyMap<string, string>> {
    const prepared = orderers.flatMap(({ name }) => [this.store.tlsRoot(name) ?? []].flat().map((root) => [name, root] as const))
    return prepared.length > 0 ? new Map(prepared) : this.tlsRoots({ organizations: [], orderers })
  }

  /** Returns the PEM of each organization's TLS root; none if the network has no data folder or serves no clients. */
  async tlsRoots(members: Pick<NetworkConfig, 'organizations' | 'orderers'>): Promise<ReadonlyMap<string, string>> {
    const { folder, services } = this.config
    if (folder === undefined || services.length === 0) return new Map()
    const { tlsRoots } = await import('../../pki/tls-authority.ts')
    return tlsRoots(folder, members, this.environment)
  }
}
