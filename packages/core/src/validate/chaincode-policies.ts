import type { Identity } from '@heddle/api'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { compareUtf8, implicitCollectionOwner } from '@heddle/api/ledger'
import type { SignaturePolicyEnvelope } from '@heddle/api/model'
import { ApplicationPolicy, sha256Hex } from '@heddle/api/model'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { compileApplicationPolicy } from '../channel/policy/application-policy.ts'
import { type Policy, RejectPolicy } from '../channel/policy/policy.ts'
import { anyOrganization, outOf, signaturePolicy, signedBy } from '../channel/policy/policy-expression.ts'
import { compileSerializedPolicy, compileSignaturePolicy } from '../channel/policy/signature-policy.ts'
import type { LedgerDefinition } from '../lifecycle/definitions.ts'
import { limitBehind } from './errors.ts'

const LIFECYCLE_ENDORSEMENT = '/Channel/Application/LifecycleEndorsement'
/** The capacity of the cache of compiled key-level policies. A compiled policy takes up to 30 times its serialized size. */
const MAX_CACHED_KEY_POLICIES = 1_000
const MAX_CACHED_KEY_POLICY_BYTES = 2_000_000

/** The policies that govern the writes of one chaincode. */
export interface ChaincodePolicies {
  readonly chaincode: Policy
  /** Returns the policy of a collection, or undefined if the collection does not exist and therefore cannot be written. */
  collection(name: string): Policy | undefined
}

/** Compiles and caches endorsement policies for one channel configuration. */
export class EndorsementPolicies {
  private readonly config: ChannelConfig
  private readonly byDefinition = new WeakMap<LedgerDefinition, ChaincodePolicies>()
  private readonly byKeyPolicy = new Map<string, Policy>()
  private keyPolicyBytes = 0
  private readonly implicit = new Map<string, Policy>()
  private lifecycle: ChaincodePolicies | undefined
  private system: ChaincodePolicies | undefined

  constructor(config: ChannelConfig) {
    this.config = config
  }

  ofChaincode(definition: LedgerDefinition): ChaincodePolicies {
    let policies = this.byDefinition.get(definition)
    if (policies === undefined) {
      policies = this.compile(definition)
      this.byDefinition.set(definition, policies)
    }
    return policies
  }

  /**
   * Returns the policies of `_lifecycle`: the channel's LifecycleEndorsement policy, or else a majority of its
   * organizations.
   */
  ofLifecycle(): ChaincodePolicies {
    this.lifecycle ??= { chaincode: this.lifecyclePolicy(), collection: (name) => this.implicitCollection(name) }
    return this.lifecycle
  }

  /** Returns the policies of system chaincodes before capability V2_0, which any channel member satisfies. */
  ofLegacySystemChaincode(): ChaincodePolicies {
    if (this.system === undefined) {
      const mspIds = this.config.organizations.application.map(({ mspId }) => mspId)
      const chaincode = this.compileSignature(signaturePolicy(anyOrganization(mspIds, 'member')))
      this.system = { chaincode, collection: () => chaincode }
    }
    return this.system
  }

  /** Whether the creator of a deployment satisfies its instantiation policies. */
  mayInstantiate(creator: Identity, policies: readonly SignaturePolicyEnvelope[]): boolean {
    return policies.every((policy) => this.compileSignature(policy).evaluate([creator]))
  }

  /**
   * Compiles a key-level policy from a serialized SignaturePolicyEnvelope. Malformed bytes give a policy that always
   * rejects.
   *
   * @param key the hash of the bytes. They cannot be the key themselves, because V8 hashes a long string by its length alone
   */
  ofKey(bytes: Uint8Array, key = sha256Hex(bytes)): Policy {
    let policy = this.byKeyPolicy.get(key)
    if (policy === undefined) {
      policy = this.orReject(() => compileSerializedPolicy(bytes, this.config.membership))
      this.keyPolicyBytes += bytes.length
      if (this.byKeyPolicy.size >= MAX_CACHED_KEY_POLICIES || this.keyPolicyBytes > MAX_CACHED_KEY_POLICY_BYTES) {
        this.byKeyPolicy.clear()
        this.keyPolicyBytes = bytes.length
      }
      this.byKeyPolicy.set(key, policy)
    }
    return policy
  }

  private compile(definition: LedgerDefinition): ChaincodePolicies {
    const chaincode = this.compileApplication(definition.endorsementPolicy, definition.validationParameter)
    if (definition.isLegacy) return { chaincode, collection: () => chaincode }
    const collections = new Map<string, Policy>()
    for (const { name, endorsementPolicy } of definition.collections) {
      // The first collection of a name wins. As in Fabric, an empty policy falls back to the chaincode's.
      if (collections.has(name)) continue
      const own =
        endorsementPolicy?.signaturePolicy !== undefined || endorsementPolicy?.channelConfigPolicyReference !== undefined
      collections.set(name, own ? this.compileApplication(endorsementPolicy) : chaincode)
    }
    return {
      chaincode,
      collection: (name) => (implicitCollectionOwner(name) === undefined ? collections.get(name) : this.implicitCollection(name)),
    }
  }

  private lifecyclePolicy(): Policy {
    const policy = this.config.policies.policy(LIFECYCLE_ENDORSEMENT)
    if (policy !== undefined) return policy
    const mspIds = this.config.organizations.application.map(({ mspId }) => mspId).sort(compareUtf8)
    const majority = outOf(Math.floor(mspIds.length / 2) + 1, ...mspIds.map((mspId) => signedBy(mspId)))
    return this.compileSignature(signaturePolicy(majority))
  }

  /** Returns the policy of an organization's implicit collection, which is the organization's own endorsement policy. */
  private implicitCollection(name: string): Policy | undefined {
    const policy = this.implicit.get(name) ?? this.compileImplicit(name)
    // Unknown names are not cached, because any member can invent arbitrarily many.
    if (policy !== undefined) this.implicit.set(name, policy)
    return policy
  }

  private compileImplicit(name: string): Policy | undefined {
    const owner = implicitCollectionOwner(name)
    const organization = this.config.organizations.application.find(({ mspId }) => mspId === owner)
    if (owner === undefined || organization === undefined) return undefined
    const policy = this.config.policies.policy(`/Channel/Application/${organization.name}/Endorsement`)
    return policy ?? this.compileSignature(signaturePolicy(anyOrganization([owner], 'member')))
  }

  /** @param bytes what the policy was read from */
  private compileApplication(policy: ApplicationPolicy | undefined, bytes: Uint8Array = new Uint8Array(0)): Policy {
    return this.orReject(() => {
      if (policy !== undefined) return compileApplicationPolicy(policy, this.config)
      // This throws the reason if the bytes cannot be decoded.
      ApplicationPolicy.decode(bytes)
      return new RejectPolicy('the chaincode definition holds no endorsement policy')
    })
  }

  private compileSignature(envelope: SignaturePolicyEnvelope): Policy {
    return this.orReject(() => compileSignaturePolicy(envelope, this.config.membership))
  }

  private orReject(compile: () => Policy): Policy {
    try {
      return compile()
    } catch (error) {
      if (isVerdict(error)) return new RejectPolicy(error.message, limitBehind(error))
      throw error
    }
  }
}

/** Whether a namespace is `_lifecycle`, whose policy comes from the channel configuration. */
export function isLifecycle(namespace: string): boolean {
  return namespace === LIFECYCLE_NAMESPACE
}
