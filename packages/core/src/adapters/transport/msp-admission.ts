import { HeddleError } from '../../model/errors.ts'
import { serializeIdentity } from '../../model/messages/identities.ts'
import { MSPRoleType, rolePrincipal } from '../../model/messages/msp-principal.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Identity, Membership } from '../../ports/identity.ts'
import { encodePem } from '../crypto/pem.ts'
import { TransportError } from '../environment/transport-errors.ts'
import { type Certificate, parseCertificate } from '../identity/certificate.ts'
import type { Admission, Admitted } from './admission.ts'
import { memberCertificate } from './delegation.ts'

/** A node that a certificate may identify. */
export interface KnownNode {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
}

export interface MspAdmissionDeps {
  readonly clock: Clock
  /** Returns the nodes whose certificates have a common name, in order of precedence. */
  readonly nodes: (commonName: string) => readonly KnownNode[]
  /** The membership used before any channel is known, and for organizations that are in none of this node's channels. */
  readonly base: Membership
}

const ROLES = { peer: MSPRoleType.PEER, orderer: MSPRoleType.ORDERER, client: MSPRoleType.CLIENT, admin: MSPRoleType.ADMIN }
type Role = keyof typeof ROLES

/**
 * Admits members of the network's organizations, whose certificates the MSPs accept under the current channel configs.
 * A certificate identifies a node if it has the node's common name and role and was issued by the CA of the node's
 * organization, so it can be renewed without notifying other nodes. Any other member connects as a client, under a name
 * that no node can have.
 */
export class MspAdmission implements Admission {
  readonly #deps: MspAdmissionDeps
  readonly #channels = new Map<string, Membership>()
  readonly #listeners = new Set<() => void>()
  readonly #roles = new Map<string, { readonly principalClassification: number; readonly principal: Uint8Array }>()

  constructor(deps: MspAdmissionDeps) {
    this.#deps = deps
  }

  /** Adds a channel, updates its membership, or without one removes it. All connections are checked again. */
  setChannel(channel: string, membership: Membership | undefined): void {
    if (membership === undefined) this.#channels.delete(channel)
    else this.#channels.set(channel, membership)
    for (const listener of [...this.#listeners]) listener()
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  authenticate(der: Uint8Array): Admitted {
    const certificate = parse(der)
    const { commonName } = certificate.subject
    const known = this.#deps.nodes(commonName)
    const { mspId, identity } = this.#member(
      certificate,
      known.map((node) => node.mspId),
    )
    if (identity.expiresAt <= this.#deps.clock.now())
      throw refused('EXPIRED', `the certificate of ${commonName.slice(0, 100)} (${mspId}) has expired`, { mspId })
    const node = known.find((each) => each.mspId === mspId && this.#mayHaveRole(identity, each.role))
    return {
      name: node?.name ?? `${mspId}/${commonName}`,
      mspId,
      isNode: node !== undefined,
      identity: identity.bytes,
      expiresAt: identity.expiresAt,
      certificate: certificate.raw,
    }
  }

  admits(peer: Admitted, channel: string): boolean {
    const membership = this.#channels.get(channel)
    if (membership === undefined) return true
    if (peer.expiresAt <= this.#deps.clock.now()) return false
    return isMember(membership, peer.identity)
  }

  mayCall(peer: Admitted, channel: string): boolean {
    // An organization that this node does not know on the channel yet may have the blocks that add it.
    return this.#channels.get(channel)?.mspIds.includes(peer.mspId) !== true || this.admits(peer, channel)
  }

  /**
   * Returns the MSP that accepts a certificate. It tries the MSPs of the named nodes first, then those that accepted it
   * when the network started. The order matters because an organization may later add another organization's CA to its
   * own, and would then claim that organization's members.
   */
  #member(certificate: Certificate, preferred: readonly string[]): { mspId: string; identity: Identity } {
    const pem = encodePem('CERTIFICATE', certificate.raw)
    const { base } = this.#deps
    const mspIds = new Set(preferred)
    for (const mspId of base.mspIds) if (isMember(base, serializeIdentity(mspId, pem))) mspIds.add(mspId)
    for (const membership of this.#channels.values()) for (const mspId of membership.mspIds) mspIds.add(mspId)
    for (const mspId of base.mspIds) mspIds.add(mspId)
    let failure: HeddleError | undefined
    for (const mspId of mspIds) {
      const serialized = serializeIdentity(mspId, pem)
      const channels = [...this.#channels.values()].filter((membership) => membership.mspIds.includes(mspId))
      for (const membership of channels.length === 0 ? [base] : channels) {
        try {
          return { mspId, identity: membership.identity(serialized) }
        } catch (error) {
          if (!(error instanceof HeddleError)) throw error
          // Prefer the error from an MSP that recognized the certificate, because it is the most informative.
          if (failure === undefined || error.code === 'IDENTITY_REVOKED' || error.code === 'IDENTITY_BAD_ROLE') failure = error
        }
      }
    }
    const subject = certificate.subject.commonName.slice(0, 100)
    throw refused(
      failure?.code ?? 'IDENTITY_UNKNOWN_MSP',
      `the certificate of ${subject} is not accepted: ${failure?.message ?? 'there are no MSPs'}`,
      { subject },
      failure,
    )
  }

  /** In an MSP without node OUs, the certificates of nodes have no role. */
  #mayHaveRole(identity: Identity, role: Role): boolean {
    return this.#hasRole(identity, role) || !(Object.keys(ROLES) as Role[]).some((each) => this.#hasRole(identity, each))
  }

  #hasRole(identity: Identity, role: Role): boolean {
    const key = `${role} ${identity.mspId}`
    let principal = this.#roles.get(key)
    if (principal === undefined) {
      principal = rolePrincipal(identity.mspId, ROLES[role])
      this.#roles.set(key, principal)
    }
    const wanted = principal
    return [...this.#channels.values(), this.#deps.base].some((membership) => {
      try {
        return membership.satisfies(membership.identity(identity.bytes), wanted)
      } catch {
        return false
      }
    })
  }
}

function isMember(membership: Membership, serialized: Uint8Array): boolean {
  try {
    membership.identity(serialized)
    return true
  } catch (error) {
    if (error instanceof HeddleError) return false
    throw error
  }
}

function parse(der: Uint8Array): Certificate {
  try {
    return memberCertificate(parseCertificate(der))
  } catch (cause) {
    throw refused('IDENTITY_MALFORMED', `malformed certificate: ${(cause as Error).message}`, {}, cause)
  }
}

function refused(reason: string, message: string, data: object, cause?: unknown): TransportError {
  return new TransportError('TRANSPORT_PEER_REFUSED', message, { reason, ...data }, { cause })
}
