import type { Identity } from '@heddle/api'
import type { SignaturePolicyEnvelope } from '@heddle/api/model'

/** The structure of a policy, for endorsement planning and display. */
export type PolicyShape =
  | { readonly kind: 'signature'; readonly envelope: SignaturePolicyEnvelope }
  | {
      readonly kind: 'implicit-meta'
      readonly rule: 'ANY' | 'ALL' | 'MAJORITY'
      readonly subPolicy: string
      /** How many of `parts` must be satisfied. */
      readonly threshold: number
      readonly parts: readonly PolicyShape[]
    }
  | { readonly kind: 'reject'; readonly reason: string }

/** An immutable policy, compiled for one channel configuration. */
export interface Policy {
  /**
   * Whether the identities satisfy the policy. The caller must have verified their signatures. Duplicates count once,
   * and order matters because evaluation is greedy, as in Fabric.
   */
  evaluate(identities: readonly Identity[]): boolean
  /** Returns the name of the protocol limit that an evaluation for this many identities reaches, if there is one. */
  reachedLimit(identities: number): string | undefined
  readonly shape: PolicyShape
}

/** The policies of a config group and its subgroups. */
export interface PolicyManager {
  /** Path of this group, such as `/Channel/Application`. */
  readonly path: string
  /** Returns a policy by absolute path (`/Channel/Application/Writers`) or relative path (`Writers`, `Org1MSP/Admins`). */
  policy(path: string): Policy | undefined
  /** Returns the manager of a subgroup. */
  manager(path: readonly string[]): PolicyManager | undefined
}

/** A policy caches its last result only for sets of up to this many identities. */
const MAX_CACHED_IDENTITIES = 16

function sameObjects(a: readonly Identity[], b: readonly Identity[]): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** A policy that deduplicates identities once, so that its sub-policies need not do it again. */
export abstract class DistinctPolicy implements Policy {
  abstract readonly shape: PolicyShape
  /** The last result is cached, because the same few endorsers sign many consecutive transactions. */
  private lastIdentities: readonly Identity[] | undefined
  private lastResult = false

  evaluate(identities: readonly Identity[]): boolean {
    if (this.lastIdentities === undefined || !sameObjects(this.lastIdentities, identities)) {
      this.lastResult = this.satisfied(distinctIdentities(identities))
      this.lastIdentities = identities.length <= MAX_CACHED_IDENTITIES ? [...identities] : undefined
    }
    return this.lastResult
  }

  /** Evaluates the policy for identities that contain no duplicates. */
  abstract satisfied(identities: readonly Identity[]): boolean
  abstract reachedLimit(identities: number): string | undefined
}

/** Returns the first occurrence of each identity, in order, or the same array if there are no duplicates. */
function distinctIdentities(identities: readonly Identity[]): readonly Identity[] {
  if (identities.length < 2) return identities
  if (identities.length === 2) return same(identities[0]!, identities[1]!) ? [identities[0]!] : identities
  const seen = new Set<string>()
  const distinct = identities.filter((identity) => {
    const key = `${identity.mspId}\0${identity.id}`
    return !seen.has(key) && seen.add(key)
  })
  return distinct.length === identities.length ? identities : distinct
}

function same(a: Identity, b: Identity): boolean {
  return a === b || (a.id === b.id && a.mspId === b.mspId)
}

/** A policy that is never satisfied, used in place of a missing one. */
export class RejectPolicy extends DistinctPolicy {
  readonly shape: PolicyShape

  /** @param limit the protocol limit that the real policy exceeds, if that is the reason */
  constructor(
    reason: string,
    private readonly limit?: string,
  ) {
    super()
    this.shape = { kind: 'reject', reason }
  }

  satisfied(): boolean {
    return false
  }

  reachedLimit(): string | undefined {
    return this.limit
  }
}
