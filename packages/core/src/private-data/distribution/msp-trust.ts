import type { IdentityProvider } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { sha256Hex } from '@heddle/api/model'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { memberOf } from '../../channel/policy/signed-data.ts'
import type { EndorserEndpoint } from '../../node/directory.ts'
import type { TrustedMember } from '../collections.ts'
import { changedFields } from './signed-msp-change.ts'

/** A change of a member's MSP that its administrators did not sign. It gives no access to a peer's private data until that peer accepts it. */
export interface MspChange {
  readonly mspId: string
  /** The SHA-256 of the new definition in hex, by which an administrator accepts exactly this one. */
  readonly fingerprint: string
  /** The fields of the MSP that differ from the definition that the peer trusts, such as `rootCerts`. */
  readonly fields: readonly string[]
}

/** Decides who may get private values under one channel config. Every path on which such values leave a peer asks it. */
export class MspTrust {
  /** The MSPs that the config defines differently than the peer trusts. It is normally empty. */
  readonly changes: readonly MspChange[]
  /** For each of those, the membership of the trusted definition. */
  private readonly memberships = new Map<string, Membership | undefined>()

  /** @param trusted the serialized msp.MSPConfigs that the peer trusts, by MSP ID */
  constructor(
    private readonly config: ChannelConfig,
    private readonly trusted: ReadonlyMap<string, Uint8Array>,
    provider: IdentityProvider,
  ) {
    this.changes = [...config.mspDefinitions].flatMap(([mspId, current]) => {
      if (this.isTrusted(mspId, current)) return []
      const definition = trusted.get(mspId)
      this.memberships.set(mspId, definition && membershipOf(definition, config, provider))
      return { mspId, fingerprint: sha256Hex(current), fields: definition ? changedFields(definition, current) : [] }
    })
  }

  /**
   * Returns a member that both the channel config and the trusted definition of its MSP accept, with the roles that the latter gives it.
   * A change that awaits acceptance can thus take access away, as a revocation must, but never grant it.
   */
  member(serialized: Uint8Array): TrustedMember | undefined {
    const listed = memberOf(this.config.membership, serialized)
    if (listed === undefined) return undefined
    if (!this.memberships.has(listed.mspId)) return { identity: listed, membership: this.config.membership }
    const membership = this.memberships.get(listed.mspId)
    const identity = membership && memberOf(membership, serialized)
    return identity && { identity, membership }
  }

  /**
   * Returns the endorsers to which a gateway may send transient data. The certificate that is listed for a peer in another process proves
   * nothing, because the connection accepts any certificate with that name under the definition of its MSP.
   */
  endorsers(endpoints: readonly EndorserEndpoint[]): readonly EndorserEndpoint[] {
    return endpoints.filter(({ mspId, identity, mspDefinition }) =>
      mspDefinition === undefined ? this.member(identity) !== undefined : this.isTrusted(mspId, mspDefinition),
    )
  }

  private isTrusted(mspId: string, definition: Uint8Array): boolean {
    const trusted = this.trusted.get(mspId)
    return trusted !== undefined && Buffer.compare(trusted, definition) === 0
  }
}

/** Returns the membership of a single MSP under the capabilities of a config; undefined if the definition is invalid under them. */
export function membershipOf(definition: Uint8Array, config: ChannelConfig, provider: IdentityProvider): Membership | undefined {
  return unlessRefused(() => provider.createMembership([definition], config.membershipRules))
}
