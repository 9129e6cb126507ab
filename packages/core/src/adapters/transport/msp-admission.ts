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

/** A node as listed in the network config. */
export interface KnownNode {
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
}

export interface MspAdmissionDeps {
  readonly clock: Clock
  /** Looks up a node of the network by name. */
  readonly nodes: (name: string) => KnownNode | undefined
  /** The membership used before any channel is known, and for organizations that are in none of this node's channels. */
  readonly base: Membership
}

const ROLES = { peer: MSPRoleType.PEER, orderer: MSPRoleType.ORDERER }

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

  /** Adds a channel or updates its membership. */
  setChannel(channel: string, membership: Membership): void {
    this.#channels.set(channel, membership)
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
    const { mspId, identity } = this.#member(certificate, known?.mspId)
    if (identity.expiresAt <= this.#deps.clock.now())
      throw refused('EXPIRED', `the certificate of ${commonName.slice(0, 100)} (${mspId}) has expired`, { mspId })
    const isNode = known !== undefined && known.mspId === mspId && this.#hasRole(identity, known.role)
    return {
      name: isNode ? commonName : `${mspId}/${commonName}`,
      mspId,
      isNode,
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

  /**
   * Returns the MSP that accepts a certificate. It tries the MSP of the named node first, then those that accepted it
   * when the network started. The order matters because an organization may later add another organization's CA to its
   * own, and would then claim that organization's members.
   */
  #member(certificate: Certificate, preferred: string | undefined): { mspId: string; identity: Identity } {
    const pem = encodePem('CERTIFICATE', certificate.raw)
    const { base } = this.#deps
    const mspIds = new Set(preferred === undefined ? [] : [preferred])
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

  #hasRole(identity: Identity, role: KnownNode['role']): boolean {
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
