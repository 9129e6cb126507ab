import type { IdentityProvider } from '@heddle/api'
import type { SignatureVerifier } from '@heddle/api/identity'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Steps } from '@heddle/api/internal/model/steps'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { transactionVerifier } from '../channel/policy/transaction-signatures.ts'
import { validateConfigTransaction } from '../channel/update/config-transaction.ts'
import { inject, injectable } from '../injection.ts'
import { BlockValidation, type ConfigCheck, type PreparedBlock, type ValidationContext } from './block-validation.ts'
import { EndorsementPolicies } from './chaincode-policies.ts'
import { DefinitionCache } from './definition-cache.ts'
import { ValidationHalted } from './errors.ts'
import { LargeValueCache } from './large-value-cache.ts'
import { type OwnSignatures, OwnSignaturesToken } from './own-signatures.ts'
import { SignatureChecks, type SignatureSlots, type SignatureVerdicts } from './signature-checks.ts'
import { checkStructureInSteps, type TransactionStructure } from './transaction-structure.ts'
import { ValidatedBlock } from './validated-block.ts'

export const BlockValidatorToken = coreToken<BlockValidator>('BlockValidator')

/**
 * Validates the blocks of one channel on one node, in order. Given the same blocks and state, every node computes the
 * same flags and updates.
 *
 * The checks run in Fabric's order: structure and creator, duplicates in the ledger, the endorsed payload, endorsement
 * policies, duplicates in the block, and then the read set of each transaction.
 *
 * A malformed transaction never makes validation throw. If the node itself fails, validation throws ValidationHalted
 * and marks nothing invalid.
 */
@injectable()
export class BlockValidator {
  /** @internal */
  protected readonly checkConfig: ConfigCheck = (current, view) => validateConfigTransaction(current, view, this.provider)
  private readonly definitions = new DefinitionCache()
  private readonly large = new LargeValueCache()
  private policies: { readonly config: ChannelConfig; readonly endorsement: EndorsementPolicies } | undefined

  /** @param own the signatures that this peer made itself, which need no verification */
  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.IdentityProvider) private readonly provider: IdentityProvider,
    @inject(OwnSignaturesToken, { isOptional: true }) private readonly own?: OwnSignatures,
  ) {}

  /** Decodes the transactions and starts verifying all signatures. It may be called before the previous block is committed. */
  prepare(block: Block): PreparedBlock {
    const { length } = block.data
    const decoded: DecodedBlock = { block, structures: new Array(length), signatures: new Array(length) }
    const checks = new SignatureChecks(this.provider, this.own)
    // An earlier block may yet change the config, so `validate` checks this guess.
    const verifier = transactionVerifier(this.provider, this.policies?.config)
    // The caller may discard a prepared block without awaiting the verdicts.
    return { ...decoded, verdicts: handled(Promise.resolve(inSlices(decode(decoded, checks, verifier)))) }
  }

  /**
   * Validates a prepared block. The previous block must be committed to `context.state`.
   *
   * @throws ValidationHalted
   */
  async validate(prepared: PreparedBlock, context: ValidationContext): Promise<ValidatedBlock> {
    const verdicts = await (await prepared.verdicts).by(transactionVerifier(this.provider, context.config))
    try {
      const validation = new BlockValidation(
        prepared,
        verdicts,
        context,
        this.channel,
        this.policiesOf(context.config),
        this.large,
      )
      const validated = await validation.run(this.definitions, this.checkConfig)
      this.definitions.invalidate(validated.updates)
      this.large.invalidate(validated.updates)
      return validated
    } catch (error) {
      if (error instanceof ValidationHalted) throw error
      const { number } = prepared.block
      const message = `block ${number} could not be validated: ${messageOf(error)}`
      throw new ValidationHalted('VALIDATION_STATE_UNAVAILABLE', message, { block: number }, { cause: error })
    }
  }

  private policiesOf(config: ChannelConfig): EndorsementPolicies {
    if (this.policies?.config !== config) this.policies = { config, endorsement: new EndorsementPolicies(config) }
    return this.policies.endorsement
  }
}

interface DecodedBlock {
  readonly block: Block
  readonly structures: TransactionStructure[]
  readonly signatures: SignatureSlots[]
}

/**
 * Decodes each transaction into `structures` and `signatures`, and then starts to verify the signatures. If this generator were nested in
 * `prepare`, V8 would move every decoded block to the old generation.
 */
function* decode(
  { block, structures, signatures }: DecodedBlock,
  checks: SignatureChecks,
  verifier: SignatureVerifier,
): Steps<Promise<SignatureVerdicts>> {
  for (let i = 0; i < structures.length; i++) {
    structures[i] = yield* checkStructureInSteps(block.envelope(i))
    signatures[i] = yield* checks.add(structures[i]!)
  }
  return checks.verify(verifier)
}
