import type { Identity } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { callerOf } from '@heddle/api/internal/channel/preverify'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { encodePem } from '@heddle/api/internal/model/pem'
import { sha256Hex } from '@heddle/api/model'
import type { Admission, Admitted, Claim } from '@heddle/api/transport'
import { TransportError } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import type { Certificate } from '../msp/certificate.ts'
import { memberCertificate, parsePresented } from './delegation.ts'

/** A node that a certificate may identify. */
export interface KnownNode {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
}

export interface MspAdmissionDeps {
  readonly clock: Clock
  /** Returns the nodes whose certificates have a common name, or that are known by one of some keys, in order of precedence on a channel. */
  readonly nodes: (commonName: string, channel: string | undefined, keys: readonly string[]) => readonly KnownNode[]
  /** The membership used before any channel is known, and for organizations that are in none of this node's channels. */
  readonly base: Membership
}

/** An MSP as one channel defines it or, without a channel, as the base membership does. */
interface Candidate {
  readonly mspId: string
  readonly membership: Membership
  readonly channel?: string
}

interface Match extends Candidate {
  readonly identity: Identity
  readonly node: KnownNode | undefined
}

/**
 * Admits members of the network's organizations. The remote side is a member of the MSP that it states, and each channel judges that
 * claim by its own config alone. What one organization writes into its MSP therefore never changes who another's members are.
 *
 * A certificate identifies a node if it has the node's MSP, common name and role, so it can be renewed without notifying other nodes.
 * Any other member connects as a client, under a name that no node can have. A name from `peerAt` can be dialed, and stands for any peer of
 * its MSP.
 */
export class MspAdmission implements Admission {
  private readonly deps: MspAdmissionDeps
  private readonly channels = new Map<string, Membership>()
  private readonly listeners = new Set<() => void>()

  constructor(deps: MspAdmissionDeps) {
    this.deps = deps
  }

  /** Adds a channel, updates its membership, or without one removes it. All connections are checked again. */
  setChannel(channel: string, membership: Membership | undefined): void {
    if (membership === undefined) this.channels.delete(channel)
    else this.channels.set(channel, membership)
    for (const listener of [...this.listeners]) listener()
  }

  onChange(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  authenticate(der: Uint8Array, claim: Claim = {}): Admitted {
    const { presented, certificate } = parse(der)
    const keys = [...new Set([certificate, presented])].map(({ publicKey }) => sha256Hex(publicKey.spki))
    const { commonName } = certificate.subject
    const subject = commonName.slice(0, 100)
    const anyPeerOf = parsePeerAt(claim.node ?? '')?.mspId
    const nodes: readonly KnownNode[] =
      anyPeerOf === undefined
        ? this.deps.nodes(commonName, claim.channel, keys).filter(({ name }) => name === (claim.node ?? name))
        : [{ name: claim.node!, mspId: anyPeerOf, role: 'peer' }]
    const candidates = this.candidates(claim.node === undefined ? claim.mspId : nodes[0]?.mspId, claim.channel)
    const matches = matchesOf(certificate, candidates, nodes)
    const now = this.deps.clock.now()
    const current = matches.filter(({ identity }) => identity.expiresAt > now)
    // The channels may disagree about the certificate's role, and so about the node that it identifies.
    const precedence = ({ node }: Match): number => (node === undefined ? nodes.length : nodes.indexOf(node))
    const { mspId, identity, node } = current.toSorted((a, b) => precedence(a) - precedence(b))[0] ?? matches[0]!
    if (current.length === 0) throw refused('EXPIRED', `the certificate of ${subject} (${mspId}) has expired`, { mspId })
    if (claim.node !== undefined && node === undefined)
      throw refused('WRONG_NAME', `dialed ${claim.node}, but ${subject} (${mspId}) responded`, { node: claim.node })
    return {
      name: node?.name ?? `${mspId}/${commonName}`,
      mspId,
      isNode: node !== undefined,
      isOrderer: node?.role === 'orderer',
      identity: identity.bytes,
      expiresAt: identity.expiresAt,
      certificate: presented.raw,
      tlsKey: keys[1],
      claim,
      channels: matches.flatMap((each) => (each.mspId === mspId ? (each.channel ?? []) : [])),
    }
  }

  onChannel(peer: Admitted, channel: string): Admitted | undefined {
    if (!this.channels.has(channel)) return peer
    try {
      return this.authenticate(peer.certificate, { ...peer.claim, channel })
    } catch (error) {
      if (error instanceof TransportError) return undefined
      throw error
    }
  }

  mayCall(peer: Admitted, channel: string): boolean {
    // An organization that this node does not know on the channel yet may have the blocks that add it.
    return this.channels.get(channel)?.mspIds.includes(peer.mspId) !== true || this.onChannel(peer, channel) !== undefined
  }

  private candidates(stated: string | undefined, only: string | undefined): Candidate[] {
    const mspsOf = (membership: Membership): Candidate[] =>
      membership.mspIds.filter((mspId) => mspId === (stated ?? mspId)).map((mspId) => ({ mspId, membership }))
    const isOneChannel = only !== undefined && this.channels.has(only)
    const defined = [...this.channels]
      .filter(([channel]) => !isOneChannel || channel === only)
      .flatMap(([channel, membership]) => mspsOf(membership).map((each) => ({ ...each, channel })))
    if (isOneChannel) return defined
    return [...defined, ...mspsOf(this.deps.base).filter(({ mspId }) => !defined.some((each) => each.mspId === mspId))]
  }
}

/**
 * Returns the candidates that accept a certificate, at least one.
 *
 * @throws TransportError TRANSPORT_PEER_REFUSED
 */
function matchesOf(certificate: Certificate, candidates: readonly Candidate[], nodes: readonly KnownNode[]): Match[] {
  const pem = encodePem('CERTIFICATE', certificate.raw)
  const matches: Match[] = []
  let failure: HeddleError | undefined
  for (const candidate of candidates) {
    const { mspId, membership } = candidate
    const identity = identityIn(membership, serializeIdentity(mspId, pem))
    if (!(identity instanceof HeddleError)) {
      const node = nodes.find((each) => each.mspId === mspId && mayHaveRole(membership, identity, each.role))
      matches.push({ ...candidate, identity, node })
    }
    // Prefer the error from an MSP that recognized the certificate, because it is the most informative.
    else if (failure === undefined || identity.code === 'IDENTITY_REVOKED' || identity.code === 'IDENTITY_BAD_ROLE')
      failure = identity
  }
  if (matches.length > 0) return matches
  const subject = certificate.subject.commonName.slice(0, 100)
  throw refused(
    failure?.code ?? 'IDENTITY_UNKNOWN_MSP',
    `the certificate of ${subject} is not accepted: ${failure?.message ?? 'its MSP is not known'}`,
    { subject },
    failure,
  )
}

function identityIn(membership: Membership, serialized: Uint8Array): Identity | HeddleError {
  try {
    return callerOf(membership, serialized)
  } catch (error) {
    if (error instanceof HeddleError) return error
    throw error
  }
}

function parse(der: Uint8Array): Record<'presented' | 'certificate', Certificate> {
  try {
    const presented = parsePresented(der)
    return { presented, certificate: memberCertificate(presented) }
  } catch (cause) {
    throw refused('IDENTITY_MALFORMED', `malformed certificate: ${(cause as Error).message}`, {}, cause)
  }
}

function refused(reason: string, message: string, data: object, cause?: unknown): TransportError {
  return new TransportError('TRANSPORT_PEER_REFUSED', message, { reason, ...data }, { cause })
}
