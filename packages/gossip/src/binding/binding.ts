import type { ChannelMember } from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import { GossipError } from '../errors.ts'
import { BindingStatement, Signed } from '../wire/messages.ts'

/**
 * The domain separator. It is part of each statement and prefixes the signed bytes, so that a signature cannot be
 * reused in another context.
 */
const DOMAIN = 'heddle/gossip/binding/1'
const PREFIX = Buffer.from(`${DOMAIN}\n`)

const MAX_ADDRESSES = 8
const MAX_ADDRESS_LENGTH = 256
const MAX_IDENTITY_BYTES = 16 * 1024

/** A statement, signed with a node's MSP key, that binds a libp2p peer ID to the node's identity. */
export interface Binding {
  readonly mspId: string
  /** SerializedIdentity. */
  readonly identity: Uint8Array
  readonly peer: string
  readonly node: string
  readonly addresses: readonly string[]
  /** The expiry time, in milliseconds since the epoch. */
  readonly notAfter: number
  /** The signed bytes, for forwarding to other peers. */
  readonly signed: Signed
}

/** Creates a signed binding of a libp2p peer ID to this node. */
export async function createBinding(
  signer: Signer,
  about: { readonly peer: string; readonly node: string; readonly addresses: readonly string[]; readonly notAfter: number },
): Promise<Signed> {
  const statement = BindingStatement.encode({
    domain: DOMAIN,
    mspId: signer.mspId,
    identity: signer.identity,
    ...about,
    addresses: about.addresses.slice(0, MAX_ADDRESSES),
  })
  return { statement, signature: await signer.sign(signedBytes(statement)) }
}

/**
 * Decodes a binding without checking its signature or identity; see `verifyBinding`.
 *
 * @throws GossipError GOSSIP_BAD_BINDING
 */
export function readBinding(signed: Signed): Binding {
  let statement: BindingStatement
  try {
    statement = BindingStatement.decode(signed.statement)
  } catch (cause) {
    throw new GossipError('GOSSIP_BAD_BINDING', 'cannot decode the identity binding', {}, { cause })
  }
  const { domain, mspId, identity, peer, node, addresses, notAfter } = statement
  const isBounded =
    identity.length <= MAX_IDENTITY_BYTES &&
    mspId.length <= 256 &&
    node.length <= 256 &&
    peer.length <= 128 &&
    addresses.length <= MAX_ADDRESSES &&
    addresses.every(({ length }) => length <= MAX_ADDRESS_LENGTH)
  if (!isBounded || typeof notAfter !== 'number') throw invalidBinding('a field is out of bounds', {})
  if (domain !== DOMAIN) throw invalidBinding('it was signed for another domain', { domain })
  return { mspId, identity, peer, node, addresses, notAfter, signed }
}

/** The context in which a binding is verified. */
export interface BindingChecks {
  readonly now: number
  /** The maximum remaining lifetime of a binding, in milliseconds. */
  readonly maxLifetime: number
  verify(identity: Uint8Array, message: Uint8Array, signature: Uint8Array): Promise<boolean>
  /** The local channels, by name. `member` throws for a non-member. */
  readonly channels: ReadonlyMap<string, { member(identity: Uint8Array): ChannelMember }>
}

/** An authenticated peer. */
export interface AuthenticatedPeer {
  readonly binding: Binding
  /** Identifies the certificate: two encodings of one certificate have the same ID. */
  readonly id: string
  readonly mspId: string
  /** The local channels of which the peer is a member. */
  readonly channels: ReadonlySet<string>
  /** The earlier of the binding's and the certificate's expiry times, in milliseconds since the epoch. */
  readonly expiresAt: number
}

/**
 * Verifies that a binding names this peer, has not expired, and is signed by its identity, which must be a member of a
 * local channel.
 *
 * @param peer the peer ID that the connection authenticated, or undefined for a forwarded binding
 * @throws GossipError GOSSIP_BAD_BINDING, GOSSIP_NOT_A_MEMBER
 */
export async function verifyBinding(
  binding: Binding,
  peer: string | undefined,
  checks: BindingChecks,
): Promise<AuthenticatedPeer> {
  const { now, maxLifetime } = checks
  if (peer !== undefined && binding.peer !== peer)
    throw invalidBinding('it names a different peer than the one that presented it', { claimed: binding.peer, peer })
  if (binding.notAfter <= now) throw invalidBinding('it has expired', { notAfter: binding.notAfter })
  if (binding.notAfter > now + maxLifetime) throw invalidBinding('its lifetime is too long', { notAfter: binding.notAfter })
  // Check membership first: its result is cached by certificate, so an unauthenticated client cannot force repeated
  // work.
  const member = membershipOf(binding, checks.channels)
  const { statement, signature } = binding.signed
  if (!(await checks.verify(binding.identity, signedBytes(statement), signature)))
    throw invalidBinding('its signature is invalid', {})
  const expiresAt = Math.min(member.expiresAt, binding.notAfter)
  if (expiresAt <= now) throw invalidBinding('its certificate has expired', { expiresAt })
  return { binding, id: member.id, mspId: member.mspId, channels: member.channels, expiresAt }
}

/** @throws GossipError GOSSIP_NOT_A_MEMBER */
export function membershipOf(
  { identity, mspId }: Pick<Binding, 'identity' | 'mspId'>,
  channels: BindingChecks['channels'],
): { readonly id: string; readonly mspId: string; readonly expiresAt: number; readonly channels: ReadonlySet<string> } {
  const memberOf = new Set<string>()
  let id = ''
  let expiresAt = Number.POSITIVE_INFINITY
  const reasons: string[] = []
  for (const [channel, host] of channels) {
    try {
      const member = host.member(identity)
      if (member.mspId !== mspId) throw invalidBinding('its MSP ID does not match its certificate', { mspId })
      memberOf.add(channel)
      id = member.id
      expiresAt = Math.min(expiresAt, member.expiresAt)
    } catch (error) {
      reasons.push((error as Error).message)
    }
  }
  if (memberOf.size === 0)
    throw new GossipError(
      'GOSSIP_NOT_A_MEMBER',
      `a peer that claims to belong to ${mspId} is not a member: ${reasons.join('; ')}`,
      { mspId },
    )
  return { id, mspId, expiresAt, channels: memberOf }
}

function signedBytes(statement: Uint8Array): Uint8Array {
  return Buffer.concat([PREFIX, statement])
}

function invalidBinding(reason: string, data: Readonly<Record<string, unknown>>): GossipError {
  return new GossipError('GOSSIP_BAD_BINDING', `invalid identity binding: ${reason}`, data)
}
