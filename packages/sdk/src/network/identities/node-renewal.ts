import { join } from 'node:path'
import type { AuthorityClient, AuthorityService, RenewalRequest } from '@heddle/api/certificate-authority'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { NewKey } from '@heddle/identity-x509'
import { newKeyFor, requestFor } from '@heddle/identity-x509/internal/ca/own-key'
import { isRenewalDue, presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { tlsAuthoritiesOf } from '../../channel-config/tls-authorities.ts'
import { type CertificateExpiry, CertificateRenewal, type RenewalDeps } from '../../pki/certificate-renewal.ts'
import { hasForeignCaKey } from '../../pki/existing-material.ts'
import { delegateTls, requestWith } from '../../pki/external-key.ts'
import { LOCAL_RULES, type Member, type OrganizationIdentities } from '../../pki/identities.ts'
import { hasTlsAuthority, openTlsAuthority, type TlsAuthority } from '../../pki/tls-authority.ts'
import type { NetworkComponents } from '../components.ts'
import { type AuthorityDeps, authorityService } from './authority-services.ts'
import { clientAuthoritiesOf } from './client-authorities.ts'
import type { NetworkCertificates, RenewableCertificate } from './network-certificates.ts'

export type NodeRenewalsDeps = Pick<NetworkComponents, 'nodes' | 'directory'> & AuthorityDeps

/** A node in this process whose certificate can be replaced while it runs. */
export interface RenewableNode {
  readonly name: string
  readonly member: Member
  /** Switches to a new certificate of the same member. */
  rotate(member: Member): void
  /** Returns why consensus would not recognize the node under the new identity, or undefined if it would. */
  pinned?(next: Uint8Array): string | undefined
}

/** The time that a new certificate must have left if it ends before the old one. It is enough to notice and repair a faulty CA. */
const MIN_SHORTENED_VALIDITY_MS = 90 * 86_400_000
const NO_SIGNER = 'a Signer override holds its key; replace the certificate in its MSP folder and in that signer'
const OTHER_OWNER =
  'its CA now gives it another subject or issuer; enroll the node again if that is intended, or else correct the CA and restart the node'
const NO_CA_SERVICE =
  'the CA of its organization is not on this machine and has no service; run `heddle node prepare` where it is, and copy the folder of the node here'

/** Renews the certificates of this process's nodes, using the CAs in the data folder or their services. */
export class NodeRenewals implements NetworkCertificates {
  private readonly deps: NodeRenewalsDeps
  private readonly clients = new Map<string, AuthorityClient>()
  private readonly all: CertificateRenewal[] = []
  private service: Promise<AuthorityService> | undefined
  /** The certificates that only an operator can replace, with the reason. */
  private readonly pinned = new Map<string, string>()

  constructor(deps: NodeRenewalsDeps) {
    this.deps = deps
  }

  /** Renews the enrollment certificates of nodes, or warns in time if this process cannot. */
  manageNodes(nodes: Iterable<RenewableNode>): void {
    for (const node of nodes) {
      this.manage({
        node: node.name,
        kind: 'member',
        current: () => node.member.certificate,
        renew: (signal) => this.renewMember(node, signal),
        reload: this.deps.organizations.store.reread && (() => this.reloadMember(node)),
        pinned: () => this.notRenewableReason(node.member),
      })
    }
  }

  manage(certificate: RenewableCertificate & Pick<RenewalDeps, 'pinned'>): void {
    const { environment, config, scope } = this.deps
    const { clock, random, logger, metrics } = environment
    const renewal = new CertificateRenewal({
      clock,
      random: random.fork(`renewal of ${certificate.node} ${certificate.kind}`),
      logger: logger.child({ subsystem: 'certificates' }),
      metrics,
      share: config.certificates.renewBeforeFraction,
      ...certificate,
    })
    this.all.push(renewal)
    scope.own(`renewal of ${certificate.node}`, () => renewal.stop())
    renewal.start()
  }

  /** When the managed certificates expire. */
  get expiries(): readonly CertificateExpiry[] {
    return this.all.map(({ expiry }) => expiry)
  }

  async settled(): Promise<void> {
    await Promise.all(this.all.map(({ settled }) => settled))
  }

  /** Returns whether a member's CA is available, locally or as a service. */
  canRenew({ mspId }: Member): boolean {
    const { config, organizations } = this.deps
    return organizations.store.hasAuthority(this.organizationOf(mspId)) || config.authorities.some((each) => each.mspId === mspId)
  }

  async certifyTls(
    node: string,
    request: string,
    hosts: readonly string[],
    signal?: AbortSignal,
    replaces?: string,
  ): Promise<string> {
    const member = this.memberOf(node)
    const storedTls = await this.localTlsCa(this.organizationOf(member.mspId))
    if (storedTls !== undefined) {
      const { certificate } = storedTls.authority.issueTls(node, hosts, { request, replaces })
      await storedTls.save()
      return certificate
    }
    const certificate = await this.reenroll(member, { request, purpose: 'tls', hosts, replaces }, signal)
    this.checkValidNow(member, certificate)
    return certificate
  }

  now(): number {
    return this.deps.environment.clock.now()
  }

  async tlsRoot(organization: string): Promise<string | undefined> {
    const storedTls = await this.localTlsCa(organization)
    return storedTls?.authority.certificate ?? this.deps.organizations.store.tlsRoot(organization)
  }

  followMemberTlsRoots(node: string, listener: (roots: readonly string[]) => void): void {
    const { directory, scope, environment } = this.deps
    const report = (): void => {
      const configs = directory.channels.flatMap((name) =>
        directory.isOnChannel(node, name) ? (directory.config(name) ?? []) : [],
      )
      const { accepted, overShare } = clientAuthoritiesOf(
        configs.flatMap((config) => config.membership.mspIds.map((mspId) => ({ mspId, pems: tlsAuthoritiesOf(config, mspId) }))),
      )
      if (overShare.length > 0)
        environment.logger.warn(
          { node, mspIds: overShare },
          'the names of the TLS CAs of these members are too long, so mutual TLS refuses the clients of some of those CAs',
        )
      listener(accepted)
    }
    scope.own(`TLS roots of ${node}`, directory.onChange(report))
    report()
  }

  async tlsFolder(node: string): Promise<string> {
    const { mspId, role } = this.memberOf(node)
    const storedTls = await this.localTlsCa(this.organizationOf(mspId))
    // The TLS files in an adopted folder stay as another tool wrote them.
    return storedTls === undefined || (await hasForeignCaKey(storedTls.path))
      ? new DataFolder(this.deps.config.folder ?? '').tls(node)
      : join(storedTls.path, `${role}s`, node, 'tls')
  }

  /** Opens an organization's TLS CA, if this machine has its key. */
  private async localTlsCa(organization: string): Promise<TlsAuthority | undefined> {
    const { config, environment } = this.deps
    const identities = this.deps.organizations.get(organization)
    const kind = this.kindOf(identities.mspId)
    if (config.folder === undefined) return undefined
    if (!identities.hasCaKey && !(await hasTlsAuthority(config.folder, kind, organization))) return undefined
    return openTlsAuthority(config.folder, kind, organization, environment)
  }

  /** Returns why this process cannot renew a node's certificate, or undefined if it can. */
  private notRenewableReason(member: Member): string | undefined {
    if (member.isKeyExternal === true && this.deps.organizations.provider.signWith === undefined) return NO_SIGNER
    return this.canRenew(member) ? this.pinned.get(member.certificate) : NO_CA_SERVICE
  }

  private kindOf(mspId: string): 'orderer' | 'peer' {
    return this.deps.config.orderers.some((each) => each.mspId === mspId) ? 'orderer' : 'peer'
  }

  private async renewMember(node: RenewableNode, signal: AbortSignal): Promise<void> {
    const { member } = node
    const { mspId } = member
    const { privateKey, request } = await this.nextKey(member)
    const identities = this.deps.organizations.get(this.organizationOf(mspId))
    const hasService = this.deps.config.authorities.some((each) => each.mspId === mspId)
    const certificate =
      hasService && !identities.hasCaKey
        ? await this.reenroll(member, { request, purpose: 'member' }, signal)
        : await this.issueHere(member, request)
    const next: Member = { ...member, certificate, privateKey, identity: serializeIdentity(mspId, certificate) }
    this.check(member, next)
    const [before, issued] = [presentedCertificate(member.certificate), presentedCertificate(certificate)]
    if (!issued.hasSameOwner(member.certificate)) {
      // Asking again would only use up the certificates that a CA service allows one identity.
      this.pinned.set(member.certificate, OTHER_OWNER)
      throw rejected(member, OTHER_OWNER)
    }
    // A certificate of ten years, as from cryptogen, is due when it still outlasts a new one. An equal end is that of the CA.
    const isBrief = issued.notAfter < this.now() + MIN_SHORTENED_VALIDITY_MS
    const gainsNothing = issued.notAfter === before.notAfter || (issued.notAfter < before.notAfter && isBrief)
    if (gainsNothing && before.notBefore <= this.now())
      throw rejected(member, "it does not last longer than the old one; check the CA's clock, and when its own certificate ends")
    // The certificate is persisted before it is used, so that a crash leaves the node with either the old or the new one.
    await this.install(node, next, () => this.deps.organizations.store.persist(next))
  }

  private async reloadMember(node: RenewableNode): Promise<void> {
    const { member } = node
    const next = { ...member, ...(await this.deps.organizations.store.reread!(member)) }
    if (next.certificate === member.certificate) return
    const { publicKey } = presentedCertificate(next.certificate)
    if (member.role === 'orderer' && publicKey !== presentedCertificate(member.certificate).publicKey)
      throw rejected(member, 'an orderer takes a new key only when it starts')
    this.check(member, next)
    await this.install(node, next)
  }

  private async install(node: RenewableNode, next: Member, persist?: () => Promise<void>): Promise<void> {
    const { member } = node
    const { organizations } = this.deps
    const reason = node.pinned?.(next.identity)
    if (reason !== undefined) {
      if (persist !== undefined) this.pinned.set(member.certificate, reason)
      throw rejected(member, reason)
    }
    const clusterKey = member.tlsKey && member.tls!.privateKey
    const delegates = member.isKeyExternal === true || clusterKey !== undefined
    const installed = delegates ? { ...next, tls: await delegateTls(next, organizations.signer(next), clusterKey) } : next
    await persist?.()
    node.rotate(installed)
    organizations.get(this.organizationOf(member.mspId)).add(installed)
  }

  /** @throws NetworkError NETWORK_BAD_CERTIFICATE if the current certificate is revoked */
  private async issueHere(member: Member, request: string): Promise<string> {
    const { name, mspId, certificate } = member
    const { store } = this.deps.organizations
    const checked = (issuer: OrganizationIdentities): OrganizationIdentities => {
      if (!issuer.isRevoked(certificate)) return issuer
      const message = `the certificate of ${name} is revoked, and is not renewed; give the node a new key with \`heddle ca renew\``
      throw new NetworkError('NETWORK_BAD_CERTIFICATE', message, { node: name })
    }
    const organization = this.organizationOf(mspId)
    const issued = await store.withAuthority(organization, (issuer) => checked(issuer).reissue(member, { request }))
    // A revocation that was saved before the new certificate does not cover it.
    await store.withAuthority(organization, checked)
    return issued.certificate
  }

  private async nextKey(member: Member): Promise<NewKey> {
    const { role, privateKey, isKeyExternal } = member
    const { subject, keyType } = presentedCertificate(member.certificate)
    if (isKeyExternal === true) return { privateKey, request: await requestWith(member, this.deps.organizations.signer(member)) }
    // An orderer keeps its key, because a channel configuration may identify it by that key, even one of a channel that
    // it has not joined yet.
    return role === 'orderer' ? { privateKey, request: requestFor(subject, privateKey) } : newKeyFor(subject, undefined, keyType)
  }

  /**
   * Validates a new certificate, so that a faulty CA cannot take the node down.
   *
   * @throws NetworkError NETWORK_BAD_CERTIFICATE
   */
  private check(old: Member, next: Member): void {
    this.checkValidNow(old, next.certificate)
    const before = presentedCertificate(old.certificate)
    const issued = presentedCertificate(next.certificate)
    const refuse = (why: string, cause?: unknown) => rejected(old, why, cause)
    const isOwnKey = old.isKeyExternal === true ? issued.publicKey === before.publicKey : issued.belongsTo(next.privateKey)
    if (!isOwnKey) throw refuse('it is for another key')
    if (issued.commonName !== before.commonName) throw refuse(`it was issued to '${issued.commonName}'`)
    const { provider } = this.deps.organizations
    const identities = this.deps.organizations.get(this.organizationOf(next.mspId))
    try {
      const membership = provider.createMembership([identities.mspConfig()], LOCAL_RULES)
      if (mayHaveRole(membership, membership.identity(next.identity), next.role === 'orderer' ? 'orderer' : 'peer')) return
    } catch (cause) {
      throw refuse((cause as Error).message, cause)
    }
    throw refuse(`it does not have the ${next.role} role`)
  }

  private checkValidNow(member: Member, certificate: string): void {
    if (isRenewalDue(presentedCertificate(certificate), this.now(), 0))
      throw rejected(member, "it is not valid now; compare this machine's clock with that of the CA")
  }

  private async reenroll(
    member: Member,
    request: Pick<RenewalRequest, 'request' | 'purpose' | 'hosts' | 'replaces'>,
    signal?: AbortSignal,
  ): Promise<string> {
    const { mspId, certificate, privateKey, isKeyExternal } = member
    const client = await this.clientOf(mspId)
    const signer = isKeyExternal === true ? { signer: this.deps.organizations.signer(member) } : {}
    return client.reenroll({ certificate, privateKey, ...signer, ...request }, signal)
  }

  private async clientOf(mspId: string): Promise<AuthorityClient> {
    const { config, environment } = this.deps
    const at = config.authorities.find((each) => each.mspId === mspId)
    const known = at === undefined ? undefined : this.clients.get(at.name)
    if (known !== undefined) return known
    const trusted = at === undefined ? undefined : this.deps.organizations.store.tlsRoot(at.organization)
    if (at === undefined || trusted === undefined) {
      const message = `cannot renew certificates of ${mspId} in this process: it has neither the CA key nor the address and TLS root of a CA service. To replace a missing or expired certificate, run \`heddle node prepare\` on the machine with the CA, and copy the node's folder here`
      throw new NetworkError('NETWORK_NOT_HERE', message, { mspId })
    }
    this.service ??= authorityService(this.deps)
    const client = (await this.service).connect({ ...at.address, name: at.name, trusted: [trusted] }, environment)
    this.clients.set(at.name, client)
    return client
  }

  private memberOf(node: string): Member {
    const { peers, orderers } = this.deps.nodes
    const found = peers.get(node) ?? orderers.get(node)
    if (found !== undefined) return found.member
    throw new NetworkError('NETWORK_UNKNOWN_NAME', `there is no node '${node}' in this process`, { name: node })
  }

  private organizationOf(mspId: string): string {
    return [...this.deps.organizations.byName.values()].find((each) => each.mspId === mspId)!.name
  }
}

function rejected({ name }: Member, why: string, cause?: unknown): NetworkError {
  return new NetworkError(
    'NETWORK_BAD_CERTIFICATE',
    `the new certificate of ${name} was rejected: ${why}`,
    { node: name },
    { cause },
  )
}
