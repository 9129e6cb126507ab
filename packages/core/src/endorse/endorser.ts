import type { Signer } from '@heddle/api/identity'
import { PROPOSAL_ELEMENT_BYTES } from '@heddle/api/internal/endorsement/limits'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { ProposalResponse } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import type { FormatProvider } from '../channel/policy/transaction-signatures.ts'
import { NO_STEP, REFUSED, type Step } from '../extension-points/step-recorder.ts'
import { inject, injectable } from '../injection.ts'
import { type OwnSignatures, OwnSignaturesToken } from '../validate/own-signatures.ts'
import { checkAccess } from './access-control.ts'
import { EndorsementSigner } from './endorsement-signer.ts'
import type { Share } from './endorser-capacity.ts'
import { EndorserCapacity, endorserStopped } from './endorser-capacity.ts'
import type { EndorserChannel } from './endorser-channel.ts'
import { EndorserMetrics } from './endorser-metrics.ts'
import { EndorserError } from './errors.ts'
import type { EndorseOptions, EndorserOptions } from './options.ts'
import { EndorserOptionsToken } from './options.ts'
import { checkEndorsable, type ParsedProposal, parseProposal } from './proposal.ts'
import { ProposalChecks } from './proposal-checks.ts'
import { ProposalRunner } from './proposal-runner.ts'

export const EndorserToken = coreToken<Endorser>('Endorser')

/**
 * Endorses proposals: checks them, simulates their chaincode on a view of the state, and signs the read-write set.
 *
 * The checks and their order are Fabric's (core/endorser/endorser.go): structure, creator, signature, duplicate,
 * access. The timestamp is checked after the signature. Chaincode runs only if all of them pass.
 */
@injectable()
export class Endorser {
  private readonly checks: ProposalChecks
  private readonly capacity: EndorserCapacity
  private readonly runner: ProposalRunner
  private readonly endorsements: EndorsementSigner
  private readonly metrics: EndorserMetrics
  private active = 0
  /** Set while `stop` waits for the last proposal. */
  private idle: PromiseWithResolvers<void> | undefined
  private stopped = false

  /**
   * @param ownSignatures lets validation skip this peer's own endorsements when they come back in a block
   * @internal
   */
  constructor(
    @inject(PortTokens.Signer) signer: Signer,
    @inject(PortTokens.IdentityProvider) identityProvider: FormatProvider,
    @inject(PortTokens.Environment) { clock, metrics }: Pick<Environment, 'clock' | 'metrics'>,
    @inject(EndorserOptionsToken) options: EndorserOptions,
    @inject(OwnSignaturesToken) ownSignatures?: OwnSignatures,
  ) {
    const timeLimit = options.timeLimit ?? 30_000
    this.metrics = new EndorserMetrics(metrics, clock)
    this.checks = new ProposalChecks(identityProvider, clock, options)
    this.capacity = new EndorserCapacity(clock, timeLimit, options)
    this.runner = new ProposalRunner({ signer, clock, timeLimit, options, checks: this.checks, metrics: this.metrics })
    this.endorsements = new EndorsementSigner(signer, identityProvider, ownSignatures)
  }

  /** The number of proposals in flight. */
  get load(): number {
    return this.active
  }

  /**
   * Endorses a proposal, given as a serialized protos.SignedProposal or as the result of {@link parseProposal}, which
   * the peers of one process can share.
   *
   * A chaincode response with a status below 400 is returned with an endorsement, any other without. With `evaluate`,
   * only the response is returned and nothing is signed.
   *
   * @throws EndorserError if the proposal is rejected; ChaincodeError if the chaincode produced no response
   */
  async processProposal(proposal: Uint8Array | ParsedProposal, options: EndorseOptions = {}): Promise<ProposalResponse> {
    if (this.stopped) throw endorserStopped()
    const { checks, capacity, runner } = this
    this.active++
    const started = this.metrics.now()
    const { call } = proposal instanceof Uint8Array ? options : proposal
    let channel: EndorserChannel | undefined
    let share: Share | undefined
    let step: Step = NO_STEP
    try {
      const parsed = proposal instanceof Uint8Array ? parseProposal(proposal) : proposal
      if (options.evaluate !== true) checkEndorsable(parsed)
      channel = checks.channelOf(parsed)
      const creator = await checks.authenticate(parsed, channel)
      const system = runner.systemChaincode(parsed.chaincode)
      const request = { transactionId: parsed.txId, traceparent: options.traceparent, clientMspId: creator.mspId }
      // `qscc` and `cscc` run no transaction, so their calls are not measured.
      if (system?.simulates !== false)
        step = channel?.steps?.begin(options.evaluate === true ? 'evaluate' : 'endorse', request) ?? NO_STEP
      share = capacity.admit(creator, channel?.name)
      const { memory } = share
      memory.hold(parsed.proposalBytes.length + parsed.elements * PROPOSAL_ELEMENT_BYTES)
      if (await channel?.hasTransaction(parsed.txId)) throw duplicate(parsed)
      if (system === undefined) {
        if (channel !== undefined) checkAccess('peer/Propose', channel.config, creator)
        const coming = capacity.simulationTurn(share, call)
        share.turn = coming instanceof Promise ? await coming : coming
      } else if (system.isBulkRead?.(parsed.args) === true) share.bulkRead = await capacity.bulkReadTurn(creator, call)
      const answer = await (parsed.asOfBlock === undefined
        ? runner.answer(parsed, channel, creator, options, share, step)
        : runner.answerFromPast(parsed, channel, creator, memory, step))
      const isRefused = answer.response!.status >= 400
      // If the transaction has committed since the check above, the chaincode may have refused because of its effects.
      if (isRefused && options.evaluate !== true && (await channel?.hasTransaction(parsed.txId))) throw duplicate(parsed)
      share.turn?.release()
      memory.hold(answer.payload.length + answer.response!.payload.length)
      const name = channel?.name ?? ''
      if (isRefused) step.end(REFUSED)
      if (answer.payload.length === 0 || isRefused) {
        this.metrics.responded(name, parsed.chaincode, isRefused ? 'refused' : 'evaluated', started)
        return answer
      }
      // Signing can queue for a long time, so the simulation has already released its view.
      answer.endorsement = await this.endorsements.sign(answer.payload, channel?.config)
      answer.version = 1
      this.metrics.responded(name, parsed.chaincode, 'endorsed', started)
      return answer
    } catch (cause) {
      const error = share?.memory.refusal ?? channel?.mapError?.(cause) ?? cause
      if (error !== call?.signal.reason) this.metrics.failed(channel?.name ?? '', error)
      step.end(error)
      throw error
    } finally {
      step.end()
      if (share !== undefined) capacity.release(share)
      this.active--
      if (this.active === 0) this.idle?.resolve()
    }
  }

  /**
   * Rejects new proposals, aborts invocations that have not responded (they might never), and resolves when the rest
   * have finished. Callers receive ENDORSER_STOPPED: nothing was ordered, and they can retry on another peer.
   */
  async stop(): Promise<void> {
    this.stopped = true
    this.capacity.stop()
    this.runner.stop()
    if (this.active === 0) return
    this.idle ??= Promise.withResolvers()
    await this.idle.promise
  }
}

function duplicate({ txId }: ParsedProposal): EndorserError {
  return new EndorserError('ENDORSER_DUPLICATE_TRANSACTION', `transaction ${txId} is already in the ledger`, { txId })
}
