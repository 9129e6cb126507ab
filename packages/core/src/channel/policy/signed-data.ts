import type { Identity } from '@heddle/api'
import type { Membership, PublicKey, SignatureVerifier, SignedData } from '@heddle/api/identity'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { BASE_SIGNERS, MAX_SIGNATURES_PER_SIGNER, MAX_SIGNERS_PER_MSP } from '@heddle/api/internal/model/protocol-limits'
import type { Awaitable } from '@heddle/api/utilities'

const maxSigners = ({ mspIds }: Membership): number => BASE_SIGNERS + MAX_SIGNERS_PER_MSP * mspIds.length

/** Bytes of signed messages held in memory at a time. Each signer has its own message, as large as the update. */
const MAX_JOINED_BYTES = 64 * 1024 * 1024

/**
 * A signature over several byte strings, which are concatenated on access.
 *
 * This is a class because V8 allocates an object literal's getter in the old generation, where everything that it
 * captures would survive every young-generation collection.
 */
export class LazySignedData implements SignedData {
  readonly identity: Uint8Array
  readonly signature: Uint8Array
  private readonly parts: readonly Uint8Array[]

  constructor(parts: readonly Uint8Array[], identity: Uint8Array, signature: Uint8Array) {
    this.parts = parts
    this.identity = identity
    this.signature = signature
  }

  get data(): Uint8Array {
    return Buffer.concat(this.parts)
  }
}

interface Signer {
  readonly identity: Identity
  /** The signer's signatures and their positions in the set. */
  readonly attempts: { readonly item: SignedData; readonly at: number }[]
}

/**
 * Returns the identities in a signature set that are channel members and whose signatures verify, in order and without
 * duplicates. Other entries are ignored, as in Fabric. Once one signature of an identity verifies, its others are
 * skipped, so a client cannot force thousands of verifications.
 */
export async function verifiedIdentities(
  membership: Membership,
  provider: SignatureVerifier,
  signed: readonly SignedData[],
): Promise<readonly Identity[]> {
  return (await verifiedSigners(membership, provider, signed)).map(({ identity }) => identity)
}

/** A member, and the position of its valid signature in a set. */
export interface VerifiedSigner {
  readonly identity: Identity
  readonly at: number
}

/** Like {@link verifiedIdentities}, with the positions of the signatures. */
export async function verifiedSigners(
  membership: Membership,
  provider: SignatureVerifier,
  signed: readonly SignedData[],
): Promise<readonly VerifiedSigner[]> {
  if (signed.length === 1) {
    // Fast path for nearly every block: a single signature needs no deduplication.
    const item = signed[0]!
    const pending = membership.preverify?.(item.identity, 'ledger')
    if (pending !== undefined) await pending
    const identity = memberOf(membership, item.identity)
    if (identity === undefined) return []
    const verdicts = await provider.verifyAll([{ key: identity.publicKey, data: item.data, signature: item.signature }])
    return verdicts[0] === true ? [{ identity, at: 0 }] : []
  }
  const signers = new Map<string, Signer>()
  const members = new BoundedMemberLookup(membership)
  for (const [at, item] of signed.entries()) {
    const found = members.identity(item.identity)
    const identity = found instanceof Promise ? await found : found
    if (identity === undefined) continue
    const key = `${identity.mspId}\0${identity.id}`
    const signer = signers.get(key)
    if (signer === undefined) signers.set(key, { identity, attempts: [{ item, at }] })
    else if (signer.attempts.length < MAX_SIGNATURES_PER_SIGNER) signer.attempts.push({ item, at })
  }
  const verified: VerifiedSigner[] = []
  let pending = [...signers.values()]
  for (let round = 0; pending.length > 0; round++) {
    const verdicts = await verifyInChunks(
      provider,
      pending.map(({ identity, attempts }) => ({ identity, item: attempts[round]!.item })),
    )
    for (const [i, { identity, attempts }] of pending.entries())
      if (verdicts[i] === true) verified.push({ identity, at: attempts[round]!.at })
    pending = pending.filter(({ attempts }, i) => verdicts[i] !== true && attempts.length > round + 1)
  }
  return verified.sort((a, b) => a.at - b.at)
}

async function verifyInChunks(
  provider: SignatureVerifier,
  checks: readonly { readonly identity: Identity; readonly item: SignedData }[],
): Promise<readonly boolean[]> {
  const verdicts: boolean[] = []
  while (verdicts.length < checks.length) {
    const chunk: { key: PublicKey; data: Uint8Array; signature: Uint8Array }[] = []
    for (let bytes = 0; verdicts.length + chunk.length < checks.length && bytes <= MAX_JOINED_BYTES; ) {
      const { identity, item } = checks[verdicts.length + chunk.length]!
      // The getter concatenates on every access, so read it once.
      const { data } = item
      chunk.push({ key: identity.publicKey, data, signature: item.signature })
      bytes += data.length
    }
    verdicts.push(...(await provider.verifyAll(chunk)))
  }
  return verdicts
}

/** Resolves only a limited number of distinct identities. Non-members count too, because rejecting them also costs work. */
class BoundedMemberLookup {
  private readonly membership: Membership
  private readonly found = new Map<string, Identity | undefined>()
  private readonly limit: number

  constructor(membership: Membership) {
    this.membership = membership
    this.limit = maxSigners(membership)
  }

  identity(serialized: Uint8Array): Awaitable<Identity | undefined> {
    const key = Buffer.from(serialized.buffer, serialized.byteOffset, serialized.byteLength).toString('latin1')
    if (this.found.has(key) || this.found.size >= this.limit) return this.found.get(key)
    return andThen(this.membership.preverify?.(serialized, 'ledger'), () => {
      this.found.set(key, memberOf(this.membership, serialized))
      return this.found.get(key)
    })
  }
}

/** Returns the member's identity, or undefined if the membership rejects it. Other errors are rethrown. */
export function memberOf(membership: Membership, serialized: Uint8Array): Identity | undefined {
  try {
    return membership.identity(serialized)
  } catch (error) {
    if (isVerdict(error)) return undefined
    throw error
  }
}

/** Returns whether a membership refuses an identity for the type of its key. */
export function hasUnsupportedKey(membership: Membership, serialized: Uint8Array): boolean {
  try {
    membership.identity(serialized)
    return false
  } catch (error) {
    if (isVerdict(error)) return error.code === 'IDENTITY_UNSUPPORTED_KEY'
    throw error
  }
}
