import type { IdentityProvider, Role } from '@heddle/api/identity'
import type { BackendHooks } from '../backend.ts'

/** An identity with its private key. */
export interface TestMember {
  /** SerializedIdentity bytes. */
  readonly identity: Uint8Array
  /** PKCS#8 DER. */
  readonly privateKey: Uint8Array
  /** All roles of the member, including `member`. */
  readonly roles: readonly Role[]
}

/** An organization whose members can sign. */
export interface TestOrganization {
  readonly mspId: string
  /** A serialized msp.MSPConfig. */
  readonly mspConfig: Uint8Array
  /** At least two members. */
  readonly members: readonly TestMember[]
}

/** An identity that a membership of all organizations must reject, with the expected error code. */
export interface RefusedIdentity {
  readonly what: string
  readonly identity: Uint8Array
  readonly code: string
}

/** An identity provider under test, with identities in its format. */
export interface IdentitySubject extends BackendHooks {
  /** The type of key for the X.509 members that rules create themselves. Default: `p256`. */
  readonly keyType?: string | undefined
  readonly provider: IdentityProvider
  /** At least two organizations. */
  readonly organizations: readonly TestOrganization[]
  /**
   * One identity for each reason that the provider distinguishes: self-signed, from another CA, revoked, without a
   * role, and so on.
   */
  readonly refused: readonly RefusedIdentity[]
  /** A member whose certificate has expired. */
  readonly expired?: TestMember
  dispose(): Promise<void>
}
