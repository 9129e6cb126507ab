import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { preverified } from '@heddle/api/internal/channel/preverify'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { MAX_BLOCK_METADATA_BYTES, MAX_BLOCK_RETAINED_VALUE_BYTES } from '@heddle/api/internal/model/protocol-limits'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { Block, NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import type { StateReader } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { isCurrent } from '../channel/config/capabilities.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { LimitListener, LimitWatch } from '../extension-points/interop-rules.ts'
import { isSystemChaincode } from '../lifecycle/definition-rules.ts'
import { LEGACY_LIFECYCLE_NAMESPACE, type LedgerDefinition } from '../lifecycle/definitions.ts'
import { BlockState, isSimple } from './block-state.ts'
import { type ChaincodePolicies, type EndorsementPolicies, isLifecycle } from './chaincode-policies.ts'
import { writeChannelConfig } from './config-state.ts'
import type { DefinitionCache } from './definition-cache.ts'
import { firstWrite, hasManyWrites, isEndorsed, PolicyChanges } from './endorsement.ts'
import { ValidationHalted } from './errors.ts'
import type { LargeValueCache } from './large-value-cache.ts'
import { instantiationPolicies } from './legacy-deployment.ts'
import { forbiddenCall, LegacyLifecycleValidator } from './legacy-lifecycle.ts'
import { findConflict, type ReadConflict } from './mvcc.ts'
import { RangeBudget } from './range-queries.ts'
import { SeenSigners, type SignatureSlots, type SignatureVerdicts } from './signature-checks.ts'
import { signersOf } from './signers.ts'
import type { EndorsedTransaction, TransactionStructure } from './transaction-structure.ts'
import { UpdateBatch } from './update-batch.ts'
import { ValidatedBlock } from './validated-block.ts'
import { applyWrites } from './write-rules.ts'

/** A block whose transactions are being decoded and whose signatures are being checked. The lists are complete when `verdicts` resolves. */
export interface PreparedBlock {
  readonly block: Block
  readonly structures: readonly TransactionStructure[]
  readonly signatures: readonly SignatureSlots[]
  readonly verdicts: Promise<SignatureVerdicts>
}

/**
 * Checks a config transaction against the current configuration and returns the next one. Throws a HeddleError if it is
 * invalid.
 */
export type ConfigCheck = (current: ChannelConfig, view: TransactionStructure['view']) => Awaitable<ChannelConfig>

/** The state of the ledger before the block that is being validated. */
export interface ValidationContext {
  /** The current channel configuration. */
  readonly config: ChannelConfig
  /** The state after the previous block. */
  readonly state: StateReader
  /** May halt the validation instead of letting it give a verdict that depends on a protocol limit. @internal */
  readonly limits?: LimitWatch | undefined
  /** Returns those of the transaction IDs that are already in the ledger. */
  knownTransactions(txIds: readonly string[]): Awaitable<ReadonlySet<string>>
}

/** The only validation plugin, which checks endorsement policies as in Fabric. */
const BUILT_IN_PLUGIN = 'vscc'
const Code = TxValidationCode

/** The validation of one block. */
export class BlockValidation {
  private readonly prepared: PreparedBlock
  private readonly verdicts: SignatureVerdicts
  private readonly context: ValidationContext
  private readonly channel: string
  private readonly policies: EndorsementPolicies
  private readonly large: LargeValueCache
  private readonly flags: Uint8Array
  private membership: Membership
  /**
   * Whether the channel predates `_lifecycle` (application capability below V2_0), so that the legacy endorsement rules
   * apply.
   */
  private readonly isLegacy: boolean
  private readonly updates = new UpdateBatch()
  private readonly signers = new SeenSigners()
  private readonly conflicts = new Map<number, ReadConflict>()
  private readonly onLimit: LimitListener | undefined

  constructor(
    prepared: PreparedBlock,
    verdicts: SignatureVerdicts,
    context: ValidationContext,
    channel: string,
    policies: EndorsementPolicies,
    large: LargeValueCache,
  ) {
    this.large = large
    this.onLimit = context.limits?.onLimit
    this.prepared = prepared
    this.verdicts = verdicts
    this.context = context
    this.membership = context.config.membership
    this.channel = channel
    this.policies = policies
    this.isLegacy = !isCurrent('application', context.config.capabilities.application)
    this.flags = new Uint8Array(prepared.structures.length).fill(Code.NOT_VALIDATED)
  }

  async run(definitions: DefinitionCache, checkConfig: ConfigCheck): Promise<ValidatedBlock> {
    const { block, structures, signatures } = this.prepared
    const signers = signersOf(structures, signatures, this.onLimit === undefined ? this.verdicts : undefined)
    this.membership = await preverified(this.membership, signers)
    const candidates = await inSlices(this.checkCreators())
    await this.checkLedger(candidates)
    const nextConfig = await this.checkConfigs(checkConfig)
    // Under the legacy rules a deployment writes keys without checking their policies, so all metadata must be loaded
    // to be retained.
    const state = new BlockState(this.context.state, this.large, this.isLegacy ? undefined : MAX_BLOCK_METADATA_BYTES)
    const known = await this.loadDefinitions(candidates, definitions)
    await state.loadWritten(this.rwsetsWith(Code.NOT_VALIDATED, this.isLegacy ? candidates : candidates.filter(hasFewWrites)))
    const deployments = this.isLegacy ? await LegacyLifecycleValidator.load(candidates, this.context.state) : undefined
    await this.checkEndorsements(candidates, state, known, deployments)
    const invalidated = deployments?.invalidated(this.flags, candidates)
    this.checkDuplicates(candidates)
    if (invalidated !== undefined) this.invalidateByUpgrades(invalidated)
    // Read sets are loaded only now, so that a transaction without valid endorsements causes no reads.
    await state.loadRead(this.rwsetsWith(Code.VALID, candidates))
    await state.slices.run(this.checkRetainedValues(candidates, state))
    await state.loadRetained(this.rwsetsWith(Code.VALID, candidates))
    await this.checkReads(state)
    const { flags, updates, conflicts } = this
    return new ValidatedBlock({ block, flags, updates, nextConfig, conflicts, structures })
  }

  private rwsetsWith(code: TxValidationCode, candidates: readonly Candidate[]): readonly TxRwSet[] {
    const rwsets: TxRwSet[] = []
    for (const { index, endorsed } of candidates) if (this.flags[index] === code) rwsets.push(endorsed.rwset)
    return rwsets
  }

  /** Checks the structure and creator of each transaction, and returns the endorser transactions that passed. */
  private *checkCreators(): Steps<Candidate[]> {
    const { structures, signatures } = this.prepared
    const candidates: Candidate[] = []
    for (let i = 0; i < structures.length; i++) {
      const { header, body, endorsed } = structures[i]!
      this.context.limits?.onTransaction(structures[i]!, this.membership)
      const creator = header === undefined ? this.validCreator(i) : undefined
      yield this.signers.stepsFor(creator)
      const code = header ?? (creator === undefined ? Code.BAD_CREATOR_SIGNATURE : body)
      if (code !== undefined) this.flags[i] = code
      else if (endorsed !== undefined) candidates.push({ index: i, endorsed, slots: signatures[i]!.endorsements })
    }
    return candidates
  }

  private validCreator(index: number): Identity | undefined {
    const { view } = this.prepared.structures[index]!
    // Fabric looks up the creator in the channel that the header names, so a wrong channel counts as a bad creator
    // signature.
    if (view.channelId !== this.channel || !this.verdicts.isValid(this.prepared.signatures[index]!.creator)) return undefined
    return memberOf(this.membership, view.creator)
  }

  private async checkLedger(candidates: readonly Candidate[]): Promise<void> {
    if (candidates.length === 0) return
    const known = await this.context.knownTransactions(candidates.map(({ endorsed }) => endorsed.txId))
    for (const { index, endorsed } of candidates) {
      if (known.has(endorsed.txId)) this.flags[index] = Code.DUPLICATE_TXID
      else if (endorsed.results !== undefined)
        this.flags[index] =
          this.isLegacy && endorsed.results === Code.INVALID_CHAINCODE ? Code.INVALID_OTHER_REASON : endorsed.results
    }
  }

  private async checkConfigs(checkConfig: ConfigCheck): Promise<ChannelConfig | undefined> {
    const { structures } = this.prepared
    let next: ChannelConfig | undefined
    for (let i = 0; i < structures.length; i++) {
      const { isConfig, view } = structures[i]!
      if (!isConfig || this.flags[i] !== Code.NOT_VALIDATED) continue
      try {
        next = await checkConfig(next ?? this.context.config, view)
        this.flags[i] = Code.VALID
      } catch (error) {
        // Newer nodes accept this configuration. A node that does not know its rules cannot validate the blocks that
        // follow.
        if (error instanceof ChannelError && error.code === 'CHANNEL_UNKNOWN_CAPABILITY') {
          const { number } = this.prepared.block
          const message = `block ${number} cannot be validated here: ${error.message}`
          throw new ValidationHalted('VALIDATION_CAPABILITY_UNKNOWN', message, { block: number, ...error.data }, { cause: error })
        }
        if (!isVerdict(error)) throw error
        // Fabric's peers either apply a config block or exit.
        this.onLimit?.(`what Heddle supports in a channel config (${error.message})`)
        this.flags[i] = Code.INVALID_CONFIG_TRANSACTION
      }
    }
    return next
  }

  /**
   * Loads the definitions of the chaincodes that are written to. For each transaction it stops at the first undefined
   * chaincode.
   */
  private async loadDefinitions(
    candidates: readonly Candidate[],
    definitions: DefinitionCache,
  ): Promise<ReadonlyMap<string, LedgerDefinition>> {
    const found = new Map<string, LedgerDefinition>()
    const missing = new Set<string>()
    for (const { index, endorsed } of candidates) {
      if (this.flags[index] !== Code.NOT_VALIDATED) continue
      for (const name of endorsed.written) {
        if (found.has(name) || isLifecycle(name)) continue
        const definition = missing.has(name) ? undefined : await definitions.get(this.context.state, name, this.onLimit)
        if (definition !== undefined) found.set(name, definition)
        else {
          missing.add(name)
          if (!this.isLegacy || !isSystemChaincode(name)) break
        }
      }
    }
    return found
  }

  private async checkEndorsements(
    candidates: readonly Candidate[],
    state: BlockState,
    known: ReadonlyMap<string, LedgerDefinition>,
    deployments: LegacyLifecycleValidator | undefined,
  ): Promise<void> {
    const changes = new PolicyChanges()
    for (const candidate of candidates) {
      if (this.flags[candidate.index] !== Code.NOT_VALIDATED) continue
      const code =
        deployments !== undefined
          ? state.slices.run(this.legacyEndorsementCode(candidate, known, state, changes, deployments))
          : hasFewWrites(candidate)
            ? state.slices.run(this.endorsementCode(candidate, known, state, changes))
            : this.largeEndorsementCode(candidate, known, state, changes)
      this.flags[candidate.index] = code instanceof Promise ? await code : code
    }
  }

  private *endorsementCode(
    { endorsed, slots }: Candidate,
    definitions: ReadonlyMap<string, LedgerDefinition>,
    state: BlockState,
    changes: PolicyChanges,
  ): Steps<TxValidationCode> {
    const endorsers = yield* this.endorsers(endorsed, slots)
    for (const name of endorsed.written) {
      const rwset = namespaceOf(endorsed.rwset, name)
      const code = yield* this.chaincodeCode(name, rwset, endorsers, definitions, state, changes)
      if (code !== Code.VALID) return code
      if (rwset !== undefined && !isSimple(rwset)) yield* changes.record(rwset)
    }
    return Code.VALID
  }

  /**
   * Like `endorsementCode`, but checks the first write before it loads the other keys. Any member can name a million
   * keys without the endorsements to write one of them, and loading them all takes seconds.
   */
  private async largeEndorsementCode(
    { endorsed, slots }: Candidate,
    definitions: ReadonlyMap<string, LedgerDefinition>,
    state: BlockState,
    changes: PolicyChanges,
  ): Promise<TxValidationCode> {
    const endorsers = await state.slices.run(this.endorsers(endorsed, slots))
    for (const name of endorsed.written) {
      const rwset = namespaceOf(endorsed.rwset, name)
      for (const part of [firstWrite(rwset) ?? rwset, rwset]) {
        if (part !== undefined) await state.loadWritten([{ namespaces: [part] }])
        const code = await state.slices.run(this.chaincodeCode(name, part, endorsers, definitions, state, changes))
        if (code !== Code.VALID) return code
      }
      if (rwset !== undefined) await state.slices.run(changes.record(rwset))
    }
    return Code.VALID
  }

  private *chaincodeCode(
    name: string,
    rwset: NsRwSet | undefined,
    endorsers: readonly Identity[],
    definitions: ReadonlyMap<string, LedgerDefinition>,
    state: BlockState,
    changes: PolicyChanges,
  ): Steps<TxValidationCode> {
    const policies = this.policiesOf(name, definitions)
    if (policies === undefined) return Code.INVALID_CHAINCODE
    return (yield* isEndorsed(endorsers, rwset, policies, this.policies, state, changes, this.onLimit))
      ? Code.VALID
      : Code.ENDORSEMENT_POLICY_FAILURE
  }

  /** Like `endorsementCode`, for a channel whose application capability is below V2_0. */
  private *legacyEndorsementCode(
    { index, endorsed, slots }: Candidate,
    definitions: ReadonlyMap<string, LedgerDefinition>,
    state: BlockState,
    changes: PolicyChanges,
    deployments: LegacyLifecycleValidator,
  ): Steps<TxValidationCode> {
    const forbidden = forbiddenCall(endorsed)
    if (forbidden !== undefined) return forbidden
    const { chaincode, action } = endorsed
    const endorsers = yield* this.endorsers(endorsed, slots)
    for (const name of isSystemChaincode(chaincode) ? [chaincode] : endorsed.written) {
      const isSystem = isSystemChaincode(name)
      const policies = isSystem
        ? this.policies.ofLegacySystemChaincode()
        : isLifecycle(name)
          ? undefined
          : this.policiesOf(name, definitions)
      if (policies === undefined) return Code.INVALID_OTHER_REASON
      if (name === chaincode && !isSystem && definitions.get(name)!.version !== action.chaincodeAction.chaincodeId!.version)
        return Code.EXPIRED_CHAINCODE
      const rwset = namespaceOf(endorsed.rwset, name)
      if (!(yield* isEndorsed(endorsers, rwset, policies, this.policies, state, changes, this.onLimit)))
        return Code.ENDORSEMENT_POLICY_FAILURE
      if (name === LEGACY_LIFECYCLE_NAMESPACE && !this.isDeployment(index, endorsed, deployments))
        return Code.ENDORSEMENT_POLICY_FAILURE
      if (rwset !== undefined) yield* changes.record(rwset)
    }
    return Code.VALID
  }

  private isDeployment(index: number, endorsed: EndorsedTransaction, deployments: LegacyLifecycleValidator): boolean {
    const deployment = deployments.of(index)
    const policies = deployment && instantiationPolicies(deployment, endorsed)
    const creator = memberOf(this.membership, this.prepared.structures[index]!.view.creator)
    return policies !== undefined && creator !== undefined && this.policies.mayInstantiate(creator, policies)
  }

  private invalidateByUpgrades({ upgrades, calls }: ReturnType<LegacyLifecycleValidator['invalidated']>): void {
    for (const index of upgrades) this.flags[index] = Code.CHAINCODE_VERSION_CONFLICT
    for (const index of calls) if (this.flags[index] === Code.VALID) this.flags[index] = Code.CHAINCODE_VERSION_CONFLICT
  }

  private policiesOf(name: string, definitions: ReadonlyMap<string, LedgerDefinition>): ChaincodePolicies | undefined {
    if (isLifecycle(name)) return this.policies.ofLifecycle()
    const definition = definitions.get(name)
    if (definition === undefined || definition.validationPlugin === '' || definition.validationParameter.length === 0)
      return undefined
    if (definition.validationPlugin !== BUILT_IN_PLUGIN) {
      const plugin = definition.validationPlugin
      throw new ValidationHalted('VALIDATION_PLUGIN_UNKNOWN', `chaincode ${name} is validated by plugin ${plugin}`, {
        chaincode: name,
        plugin,
      })
    }
    return this.policies.ofChaincode(definition)
  }

  /** Returns the channel members whose endorsement signatures are valid, in the order of the endorsements. */
  private *endorsers({ action }: EndorsedTransaction, slots: readonly number[]): Steps<readonly Identity[]> {
    const { membership } = this
    const identities: Identity[] = []
    for (let i = 0; i < slots.length; i++) {
      if (!this.verdicts.isValid(slots[i]!)) continue
      const identity = memberOf(membership, action.endorsements[i]!.endorser)
      if (identity !== undefined) identities.push(identity)
      yield this.signers.stepsFor(identity)
    }
    return identities
  }

  /** Among the validly endorsed transactions with the same ID, only the first stays valid. */
  private checkDuplicates(candidates: readonly Candidate[]): void {
    const seen = new Set<string>()
    for (const { index, endorsed } of candidates) {
      if (this.flags[index] !== Code.VALID) continue
      if (seen.has(endorsed.txId)) this.flags[index] = Code.DUPLICATE_TXID
      else seen.add(endorsed.txId)
    }
  }

  /**
   * Limits the values that the block retains. A metadata-only write takes a few bytes, but makes the peer load and
   * rewrite the whole value. A transaction that exceeds the limit alone is invalid; one that only follows others gets a
   * conflict and can be retried.
   */
  private *checkRetainedValues(candidates: readonly Candidate[], state: BlockState): Steps {
    let left = MAX_BLOCK_RETAINED_VALUE_BYTES
    for (const { index, endorsed } of candidates) {
      if (this.flags[index] !== Code.VALID) continue
      const length = endorsed.rwset.namespaces.every(isSimple) ? 0 : yield* state.retainedBytes(endorsed.rwset)
      if (length > left) this.onLimit?.('MAX_BLOCK_RETAINED_VALUE_BYTES')
      if (length <= left) left -= length
      else this.flags[index] = length > MAX_BLOCK_RETAINED_VALUE_BYTES ? Code.INVALID_WRITESET : Code.MVCC_READ_CONFLICT
    }
  }

  private async checkReads(state: BlockState): Promise<void> {
    const { block, structures } = this.prepared
    const ranges = RangeBudget.ofBlock()
    for (let i = 0; i < structures.length; i++) {
      if (this.flags[i] !== Code.VALID) continue
      const { endorsed, view } = structures[i]!
      const version = { blockNumber: block.number, txNumber: i }
      if (endorsed === undefined) {
        writeChannelConfig(view.data, version, this.updates)
        continue
      }
      const found = findConflict(endorsed.rwset, state, this.updates, ranges)
      const conflict = found instanceof Promise ? await found : found
      if (conflict === undefined) {
        const applying = state.slices.run(applyWrites(endorsed.rwset, version, state, this.updates))
        if (applying instanceof Promise) await applying
      } else {
        this.onLimit?.(ranges.limit)
        this.flags[i] = conflict.code
        this.conflicts.set(i, conflict)
      }
    }
  }
}

/** An endorser transaction that has passed the checks so far. */
interface Candidate {
  readonly index: number
  readonly endorsed: EndorsedTransaction
  readonly slots: readonly number[]
}

const hasFewWrites = ({ endorsed }: Candidate): boolean => !hasManyWrites(endorsed.rwset)

function namespaceOf({ namespaces }: TxRwSet, name: string): NsRwSet | undefined {
  for (let i = 0; i < namespaces.length; i++) if (namespaces[i]!.namespace === name) return namespaces[i]
  return undefined
}

/** Returns undefined for an identity that is not a channel member. A failure of the identity plugin halts validation instead. */
function memberOf(membership: Membership, serialized: Uint8Array): Identity | undefined {
  try {
    return membership.identity(serialized)
  } catch (cause) {
    if (isVerdict(cause)) return undefined
    const message = `failed to identify the signer of a transaction: ${messageOf(cause)}`
    throw new ValidationHalted('VALIDATION_SIGNATURES_UNAVAILABLE', message, {}, { cause })
  }
}
