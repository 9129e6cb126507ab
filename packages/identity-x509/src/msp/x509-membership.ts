import type { Identity } from '@heddle/api'
import type { IdentityOrigin, Membership, MembershipRules, Principal } from '@heddle/api/identity'
import { IdentityError } from '@heddle/api/identity'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { BytesCache } from '@heddle/api/internal/model/bytes-cache'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { MAX_IDENTITY_BYTES } from '@heddle/api/internal/model/protocol-limits'
import { MSPConfig, SerializedIdentity } from '@heddle/api/model'
import { sameBytes } from './chain.ts'
import { CheckQueue } from './check-queue.ts'
import type { IdentityCheck } from './identity-check.ts'
import { badConfig } from './msp-authorities.ts'
import type { MspCache } from './msp-cache.ts'
import { CompiledPrincipal } from './principals.ts'
import { X509Identity } from './x509-identity.ts'
import type { X509Msp } from './x509-msp.ts'

/** msp.MSPConfig.type of an X.509 MSP. Idemix (1) is not supported. */
const FABRIC_MSP = 0

/**
 * The fields of a cached error. The error itself is not cached, because its stack retains the caller's data, such as an
 * entire block.
 */
type Rejection = Pick<IdentityError, 'code' | 'message' | 'data'>

/** The size of the largest identity that is remembered as cheap to check. */
const MAX_SCREENED_BYTES = 4096
/** A smaller principal, such as a role, takes less time to compile than to add to a WeakMap. */
const MIN_REMEMBERED_PRINCIPAL_BYTES = 64

/** The MSPs of one channel config. Validation results, including failures, are cached by the identity's bytes. */
export class X509Membership implements Membership {
  readonly mspIds: readonly string[]
  readonly closedMsps: ReadonlyMap<string, string>
  private readonly msps: ReadonlyMap<string, X509Msp>
  private readonly verdicts: BytesCache<X509Identity | Rejection>
  /** The identities that `screen` has found cheap. An orderer screens the same endorsers again and again, and never validates them. */
  private readonly cheap: BytesCache<true>
  private readonly queue = new CheckQueue()
  private readonly principals = new WeakMap<Principal, CompiledPrincipal>()

  /** Throws IdentityError (IDENTITY_BAD_MSP_CONFIG). */
  constructor(configs: readonly Uint8Array[], known: MspCache, cacheSize: number, rules: MembershipRules = {}) {
    const msps = new Map<string, { readonly config: Uint8Array; readonly msp: X509Msp }>()
    for (const bytes of configs) {
      const { type, config } = decodeMspConfig(bytes)
      if (type !== FABRIC_MSP)
        throw badConfig('', `MSP type ${type}${type === 1 ? ' (Idemix)' : ''} is not supported, only X.509 (0)`)
      const msp = known.read(config, rules)
      const same = msps.get(msp.mspId)
      // An organization that both orders and endorses appears in the config twice.
      if (same !== undefined && !sameBytes(same.config, config)) throw badConfig(msp.mspId, 'it has two conflicting definitions')
      if (same === undefined) msps.set(msp.mspId, { config, msp })
    }
    this.msps = new Map([...msps].map(([mspId, { msp }]) => [mspId, msp]))
    this.mspIds = [...msps.keys()]
    this.closedMsps = new Map([...msps].flatMap(([mspId, { msp }]) => (msp.closed === undefined ? [] : [[mspId, msp.closed]])))
    this.verdicts = new BytesCache(cacheSize)
    this.cheap = new BytesCache(cacheSize)
  }

  identity(serialized: Uint8Array): X509Identity {
    const known = this.verdicts.get(serialized)
    if (known instanceof X509Identity) return known
    if (known !== undefined) throw new IdentityError(known.code, known.message, known.data)
    try {
      const identity = this.validate(serialized)
      this.verdicts.set(serialized, identity)
      return identity
    } catch (error) {
      if (error instanceof IdentityError && serialized.length <= MAX_IDENTITY_BYTES) {
        const { code, message, data } = error as IdentityError
        this.verdicts.set(serialized, { code, message, data })
      }
      throw error
    }
  }

  preverify(serialized: Uint8Array, origin: IdentityOrigin): Promise<void> | undefined {
    const unfinished = this.queue.find(serialized, origin)
    if (unfinished !== undefined || this.verdicts.get(serialized) !== undefined) return unfinished
    const check = this.checkOf(serialized)
    if (check === undefined || check.isQuick) return undefined
    const bytes = Uint8Array.from(serialized)
    return this.queue.add(bytes, origin, check.mspId, async () => {
      if (origin === 'request') await check.assertWorthwhile()
      await check.preverify()
      // This caches the verdict, which the caller then asks for.
      unlessRefused(() => this.identity(bytes))
    })
  }

  screen(serialized: Uint8Array, origin: IdentityOrigin): void {
    if (origin === 'request' && this.verdicts.get(serialized) !== undefined) return
    if (this.cheap.get(serialized) === true) return
    const check = this.checkOf(serialized)
    if (check?.isExpensive !== true) {
      if (serialized.length <= MAX_SCREENED_BYTES) this.cheap.set(serialized, true)
      return
    }
    if (origin === 'request') {
      const pending = this.preverify(serialized, origin)
      if (pending === undefined) return
      // The caller cannot wait. If it is a member, its next attempt finds the work done.
      void handled(pending)
    }
    throw check.refusal()
  }

  /** Returns undefined for an identity that is rejected before any real work. */
  private checkOf(serialized: Uint8Array): IdentityCheck | undefined {
    return unlessRefused(() => {
      const { mspid, idBytes } = decodeSerializedIdentity(serialized)
      return this.msps.get(mspid)?.checkOf(idBytes)
    })
  }

  private validate(serialized: Uint8Array): X509Identity {
    // Copy the bytes, so that the cached identity does not retain the buffer of the message that carried it.
    const bytes = serialized.length <= MAX_IDENTITY_BYTES ? Uint8Array.from(serialized) : serialized
    const { mspid, idBytes } = decodeSerializedIdentity(bytes)
    const msp = this.msps.get(mspid)
    if (msp === undefined)
      throw new IdentityError(
        'IDENTITY_UNKNOWN_MSP',
        `MSP ${mspid.slice(0, 100) || '(no name)'} is not a member of the channel`,
        {
          mspId: mspid.slice(0, 100),
        },
      )
    return msp.identity(bytes, idBytes)
  }

  satisfies(identity: Identity, principal: Principal): boolean {
    if (!(identity instanceof X509Identity)) return false
    const msp = this.msps.get(identity.mspId)
    if (msp === undefined) return false
    if (principal.principal.length < MIN_REMEMBERED_PRINCIPAL_BYTES)
      return new CompiledPrincipal(principal).isSatisfiedBy(identity, msp)
    if (!this.principals.has(principal)) this.principals.set(principal, new CompiledPrincipal(principal))
    return this.principals.get(principal)!.isSatisfiedBy(identity, msp)
  }
}

function decodeMspConfig(bytes: Uint8Array): MSPConfig {
  try {
    return MSPConfig.decode(bytes)
  } catch (error) {
    throw badConfig('', 'its config cannot be decoded', error)
  }
}

/** Throws IdentityError (IDENTITY_MALFORMED). */
export function decodeSerializedIdentity(bytes: Uint8Array): SerializedIdentity {
  if (bytes.length > MAX_IDENTITY_BYTES)
    throw new IdentityError(
      'IDENTITY_MALFORMED',
      `an identity of ${bytes.length} bytes is over the limit of ${MAX_IDENTITY_BYTES}`,
      {
        length: bytes.length,
        protocolLimit: 'MAX_IDENTITY_BYTES',
      },
    )
  try {
    return SerializedIdentity.decode(bytes)
  } catch (error) {
    throw new IdentityError('IDENTITY_MALFORMED', 'the bytes are not a serialized identity', {}, { cause: error })
  }
}
