import { unlessRefused } from '../model/errors.ts'
import type { Identity, Membership } from '../ports/identity.ts'
import type { Awaitable } from '../ports/lifecycle.ts'

const keyOf = (bytes: Uint8Array): string => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')

/**
 * Checks those of some identities that are slow to check, without blocking the event loop, and returns a membership that gives the
 * same verdicts at once. The result holds them itself, because a plugin's cache may be too small for all. If none is slow, which is
 * the usual case, it returns `membership` synchronously.
 */
export function preverified(membership: Membership, identities: readonly Uint8Array[]): Awaitable<Membership> {
  for (const [at, serialized] of identities.entries()) {
    const pending = membership.preverify?.(serialized, 'ledger')
    if (pending !== undefined) return pending.then(() => withVerdicts(membership, identities.slice(at)))
  }
  return membership
}

async function withVerdicts(membership: Membership, identities: readonly Uint8Array[]): Promise<Membership> {
  const verdicts = new Map<string, { readonly identity: Identity } | { readonly error: unknown }>()
  for (const [at, serialized] of identities.entries()) {
    if (verdicts.has(keyOf(serialized))) continue
    const pending = membership.preverify!(serialized, 'ledger')
    if (pending === undefined && at > 0) continue
    await pending
    try {
      verdicts.set(keyOf(serialized), { identity: membership.identity(serialized) })
    } catch (error) {
      verdicts.set(keyOf(serialized), { error })
    }
  }
  return {
    mspIds: membership.mspIds,
    satisfies: (identity, principal) => membership.satisfies(identity, principal),
    identity(serialized) {
      const verdict = verdicts.get(keyOf(serialized))
      if (verdict === undefined) return membership.identity(serialized)
      if ('error' in verdict) throw verdict.error
      return verdict.identity
    },
  }
}

/**
 * Returns the member that a request claims to come from. An entry point that can wait should await `Membership.preverify` first.
 *
 * @throws as `Membership.identity`; IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function callerOf(membership: Membership, serialized: Uint8Array): Identity {
  membership.screen?.(serialized, 'request')
  return membership.identity(serialized)
}

/** Returns undefined unless an identity is a member that may sign a transaction: orderers refuse one that is expensive to check. */
export function acceptedSigner(membership: Membership, serialized: Uint8Array): Identity | undefined {
  return unlessRefused(() => {
    membership.screen?.(serialized, 'ledger')
    return membership.identity(serialized)
  })
}
