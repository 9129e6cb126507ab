import type { Identity } from '@heddle/api'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Membership, Signer } from '@heddle/api/identity'
import { Deadlines, type Expiring } from '@heddle/api/internal/concurrency/deadlines'
import { EndorserError } from '@heddle/api/internal/endorsement/errors'
import {
  MAX_CONCURRENT_BULK_READS,
  MAX_PENDING_ENDORSEMENT_BYTES,
  PROPOSAL_ELEMENT_BYTES,
  PROPOSAL_TIME_WINDOW_MS,
  type SimulationLimits,
  simulationLimits,
} from '@heddle/api/internal/endorsement/limits'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { MIN_COSTLY_BYTES } from '@heddle/api/internal/model/transaction-cost'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { ProposalResponse } from '@heddle/api/model'
import type { Awaitable, Clock, Environment } from '@heddle/api/utilities'
import { FairPool, InFlightSet, type Lease, scaledToMemory } from '@heddle/api/utilities'
import { enabledFormat, type FormatProvider, transactionVerifier } from '../../channel/policy/transaction-signatures.ts'
import { inject, injectable } from '../../injection.ts'
import { type OwnSignatures, OwnSignaturesToken } from '../validate/own-signatures.ts'
import { checkAccess, refuseCreator, validMember } from './access-control.ts'
import { EndorsementSigner } from './endorsement-signer.ts'
import type { EndorserChannel, EndorserChannelConfig } from './endorser-channel.ts'
import { EndorserMetrics } from './endorser-metrics.ts'
import { checkKeyPolicies } from './key-policy-check.ts'
import { openPast } from './past/open-past.ts'
import { checkCreator, checkEndorsable, checkTimestamp, type ParsedProposal, parseProposal } from './proposal.ts'
import { ProposalMemory } from './proposal-memory.ts'
import { checkCost, respond } from './proposal-response.ts'
import { ReadBudget } from './read-budget.ts'
import { RunningDefinitions } from './running-definitions.ts'
import { SimulationQueue, type SimulationTurn } from './simulation-queue.ts'
import { TransactionSimulator } from './simulator.ts'
import type { SystemChaincode } from './system-chaincode.ts'
import { type CallScope, type Outcome, TransactionContext, type TransactionHost } from './transaction-context.ts'

export interface EndorserOptions {
  /** A channel that this peer has joined. */
  readonly channel: (name: string) => EndorserChannel | undefined
  readonly systemChaincodes?: readonly SystemChaincode[]
  /** Returns the local MSP, for each proposal without a channel. If it is absent, such proposals are rejected. */
  readonly localMembership?: (() => Membership) | undefined
  /** Milliseconds for one transaction, chaincodes that it calls included; 30,000 as in Fabric. */
  readonly timeLimit?: number
  /** The limit of concurrent proposals, which their creators share; 2,500 by default, as in Fabric. Further ones are rejected, not queued. */
  readonly maxConcurrent?: number
  /** How many of them run a chaincode at a time. Default: all. */
  readonly maxSimulations?: number
  /** How far a proposal's timestamp may be from the peer's clock, in milliseconds; 15 minutes by default, as in Fabric. */
  readonly timeWindow?: number
  /** Called between the reads of a transaction that reads much. Without it, such a transaction blocks the event loop. */
  readonly yieldToEventLoop?: () => Promise<void>
  /** Replaces the limits that follow from each channel's configuration. */
  readonly limits?: Partial<SimulationLimits>
}

/** Options for processing one proposal. */
export interface EndorseOptions {
  /** Returns only the chaincode's response, without an endorsement. */
  readonly evaluate?: boolean
  /** Adds the chaincode interest with which discovery finds further endorsers. */
  readonly interest?: boolean
  /** The height of the gateway that asks. Private data is distributed by definitions that are at least as new. */
  readonly height?: number
  /** The call that brought a serialized proposal. */
  readonly call?: ParsedProposal['call']
}

const NONE = new Uint8Array(0)

export const EndorserToken = coreToken<Endorser>('Endorser')
export const EndorserOptionsToken = coreToken<EndorserOptions>('EndorserOptions')

/**
 * Endorses proposals: checks them, simulates their chaincode on a snapshot of the state, and signs the read-write set.
 *
 * The checks and their order are Fabric's (core/endorser/endorser.go): structure, creator, signature, duplicate,
 * access. The timestamp is checked after the signature. Chaincode runs only if all of them pass.
 */
@injectable()
export class Endorser {
  private readonly clock: Clock
  private readonly host: TransactionHost
  private readonly limitsByConfig = new WeakMap<EndorserChannelConfig, SimulationLimits>()
  private readonly timeLimit: number
  private readonly slots: FairPool
  private readonly simulations: SimulationQueue
  private readonly bulkReads = new FairPool(MAX_CONCURRENT_BULK_READS)
  private readonly memory = new FairPool(scaledToMemory(MAX_PENDING_ENDORSEMENT_BYTES))
  private active = 0
  /** The invocations that have not responded yet. */
  private readonly invocations = new InFlightSet<Invocation>()
  private readonly endorsements: EndorsementSigner
  private readonly deadlines: Deadlines
  private readonly metrics: EndorserMetrics
  /** Set while `stop` waits for the last proposal. */
  private idle: PromiseWithResolvers<void> | undefined
  private stopped = false

  /** @param ownSignatures lets validation skip this peer's own endorsements when they come back in a block */
  constructor(
    @inject(PortTokens.Signer) private readonly signer: Signer,
    @inject(PortTokens.IdentityProvider) private readonly identityProvider: FormatProvider,
    @inject(PortTokens.Environment) { clock, metrics }: Pick<Environment, 'clock' | 'metrics'>,
    @inject(EndorserOptionsToken) private readonly options: EndorserOptions,
    @inject(OwnSignaturesToken) private readonly ownSignatures?: OwnSignatures,
  ) {
    this.endorsements = new EndorsementSigner(signer, identityProvider, this.ownSignatures)
    this.clock = clock
    this.timeLimit = options.timeLimit ?? 30_000
    this.deadlines = new Deadlines(clock, this.timeLimit)
    this.metrics = new EndorserMetrics(metrics, clock)
    this.slots = new FairPool(options.maxConcurrent ?? 2_500)
    this.simulations = new SimulationQueue(clock, options.maxSimulations ?? Number.POSITIVE_INFINITY)
    const definitions = new Map<string, RunningDefinitions>()
    this.host = {
      mspId: signer.mspId,
      limits: simulationLimits(0, options.limits),
      systemChaincodes: new Map((options.systemChaincodes ?? []).map((each) => [each.name, each])),
      get localMembership() {
        return options.localMembership?.()
      },
      channel: options.channel,
      definitions: (channel) => {
        let found = definitions.get(channel)
        if (found === undefined) {
          found = new RunningDefinitions(channel, signer.mspId)
          definitions.set(channel, found)
        }
        return found
      },
      simulator: async (channel, budget) =>
        new TransactionSimulator(await channel.snapshot(), this.simulatorOptions(channel, budget)),
      identify: (creator, channel) => this.identify(creator, channel.config.membership),
    }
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
    if (this.stopped) throw stopping()
    this.active++
    const started = this.metrics.now()
    const { call } = proposal instanceof Uint8Array ? options : proposal
    let channel: EndorserChannel | undefined
    let slot: Lease | undefined
    let turn: SimulationTurn | undefined
    let bulkRead: Lease | undefined
    let memory: ProposalMemory | undefined
    try {
      const parsed = proposal instanceof Uint8Array ? parseProposal(proposal) : proposal
      if (options.evaluate !== true) checkEndorsable(parsed)
      channel = this.channelOf(parsed)
      const pending = this.membershipFor(channel).preverify?.(parsed.creator, 'request')
      if (pending !== undefined) await pending.catch(refuseCreator)
      const creator = this.identify(parsed.creator, this.membershipFor(channel))
      const verdicts = await transactionVerifier(this.identityProvider, channel?.config).verifyAll([
        { key: creator.publicKey, data: parsed.proposalBytes, signature: parsed.signature },
      ])
      if (verdicts[0] !== true) throw badSignature(creator, this.identityProvider, channel?.config)
      checkCreator(parsed, creator)
      checkTimestamp(parsed, this.clock.now(), this.options.timeWindow ?? PROPOSAL_TIME_WINDOW_MS)
      // A caller has a share for each channel, because its proposals on one channel may all be waiting for a slow commit.
      const caller = { mspId: creator.mspId, id: `${channel?.name} ${creator.id}` }
      slot = this.slots.take(caller)
      if (slot === undefined) throw overloaded(this.slots.limit, 'concurrent proposals (limits.concurrentEndorsements)')
      memory = new ProposalMemory(this.memory, creator)
      memory.hold(parsed.proposalBytes.length + parsed.elements * PROPOSAL_ELEMENT_BYTES)
      const system = this.host.systemChaincodes.get(parsed.chaincode)
      if (channel !== undefined) {
        if (await channel.hasTransaction(parsed.txId)) throw duplicate(parsed)
        if (system === undefined) checkAccess('peer/Propose', channel.config, creator)
      }
      if (system === undefined) {
        const coming = this.simulations.enter(caller, call)
        turn = coming instanceof Promise || this.stopped ? await this.waitFor(coming) : coming
      } else if (system.isBulkRead?.(parsed.args) === true)
        bulkRead = await this.waitFor(this.bulkReads.acquire(creator, 1, call?.signal))
      const answer = await (parsed.asOfBlock === undefined
        ? this.answer(parsed, channel, creator, options, turn, memory)
        : this.answerFromPast(parsed, channel, creator, memory))
      // If the transaction has committed since the check above, the chaincode may have refused because of its effects.
      if (answer.response!.status >= 400 && options.evaluate !== true && (await channel?.hasTransaction(parsed.txId)))
        throw duplicate(parsed)
      turn?.release()
      memory.hold(answer.payload.length + answer.response!.payload.length)
      const name = channel?.name ?? ''
      if (answer.payload.length === 0 || answer.response!.status >= 400) {
        this.metrics.responded(name, parsed.chaincode, answer.response!.status >= 400 ? 'refused' : 'evaluated', started)
        return answer
      }
      // Signing can queue for a long time, so the simulation has already released its snapshot.
      answer.endorsement = await this.endorsements.sign(answer.payload, channel?.config)
      answer.version = 1
      this.metrics.responded(name, parsed.chaincode, 'endorsed', started)
      return answer
    } catch (cause) {
      const error = memory?.refusal ?? channel?.mapError?.(cause) ?? cause
      if (error !== call?.signal.reason) this.metrics.failed(channel?.name ?? '', error)
      throw error
    } finally {
      slot?.release()
      turn?.release()
      const lease = memory?.close()
      if (bulkRead !== undefined || lease !== undefined) this.releaseLater(bulkRead, lease)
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
    for (const invocation of this.invocations.all()) invocation.abort(stopping())
    if (this.active === 0) return
    this.idle ??= Promise.withResolvers()
    await this.idle.promise
  }

  /**
   * Returns a turn, unless it comes too late.
   *
   * @throws EndorserError ENDORSER_STOPPED, ENDORSER_OVERLOADED
   */
  private async waitFor<T extends SimulationTurn>(coming: Awaitable<T>): Promise<T> {
    const deadline = this.clock.monotonic() + this.timeLimit
    const turn = await coming
    if (!this.stopped && this.clock.monotonic() <= deadline) return turn
    turn.release()
    if (this.stopped) throw stopping()
    const message = `the proposal waited more than ${this.timeLimit} ms for the caller's earlier ones (limits.concurrentSimulations)`
    throw new EndorserError('ENDORSER_OVERLOADED', message, { limit: this.timeLimit })
  }

  /** Releases after this turn of the event loop, by when the server has charged the response or dropped it. */
  private releaseLater(...leases: (Lease | undefined)[]): void {
    const release = (): void => {
      for (const lease of leases) lease?.release()
    }
    if (this.clock.manual === true) release()
    else this.clock.setTimer(0, release, true)
  }

  /** Runs the chaincode. The result is to be endorsed if it has a payload and a status below 400. */
  private async answer(
    proposal: ParsedProposal,
    channel: EndorserChannel | undefined,
    creator: Identity,
    { evaluate = false, interest = false, height = 0 }: EndorseOptions,
    turn: SimulationTurn | undefined,
    memory: ProposalMemory,
  ): Promise<ProposalResponse> {
    const simulates = this.host.systemChaincodes.get(proposal.chaincode)?.simulates ?? true
    const simulator = channel === undefined || !simulates ? undefined : await this.host.simulator(channel)
    if (simulator !== undefined) simulator.budget.memory = memory
    const unsigned = evaluate || channel === undefined
    try {
      const outcome = await this.simulate(proposal, { channel, simulator, creator, isEvaluated: evaluate })
      if (memory.refusal !== undefined) throw memory.refusal
      const results = simulator?.results()
      // A gateway compares an endorsement with that of a member's peer, but nothing checks an evaluation.
      simulator?.missed.check(outcome.response, [this.signer.mspId, ...(evaluate ? [creator.mspId] : [])])
      const refusal = results && !unsigned ? channel?.refusalOf?.(results.bytes) : undefined
      if (refusal !== undefined) throw new EndorserError('ENDORSER_REFUSED_FOR_FABRIC', refusal)
      const answer = respond(proposal, outcome, results, unsigned)
      // Fabric's endorser adds no interest to a refusal.
      if (simulator === undefined || answer.payload.length === 0) return answer
      // Fabric's clients ask for an endorsement of their queries too, which are never ordered.
      if (results!.hasWrites && outcome.response.status < 400) {
        if (results!.hasRanges || proposal.bytes.length + answer.payload.length >= MIN_COSTLY_BYTES)
          checkCost(proposal, answer.payload, this.signer.identity, channel!.config)
        checkKeyPolicies(simulator.keyPolicies(), channel!.config)
      }
      answer.interest = interest && !unsigned ? await simulator.interest((name) => this.isSystem(name)) : undefined
      const parties = answer.interest && outcome.parties?.interest(proposal.chaincode, creator.mspId)
      if (parties !== undefined) answer.interest = { chaincodes: [...answer.interest!.chaincodes, parties] }
      if (results!.privateSets.length === 0 || outcome.response.status >= 400) return answer
      // Distribution waits for other peers, and an open snapshot makes the store keep old values.
      simulator.release()
      turn?.release()
      await channel!.distribute(proposal.txId, results!.privateSets, creator.mspId, height)
      return answer
    } finally {
      simulator?.release()
    }
  }

  /** Evaluates a proposal on the state after the block that it names. */
  private async answerFromPast(
    proposal: ParsedProposal,
    current: EndorserChannel | undefined,
    creator: Identity,
    memory: ProposalMemory,
  ): Promise<ProposalResponse> {
    // A contract's own access rules are those of the past too, so this must show no more than the caller could read in the blocks.
    if (current !== undefined) checkAccess('event/Block', current.config, creator)
    const { host, channel, simulator, state } = await openPast(proposal, proposal.asOfBlock!, {
      host: this.host,
      channel: current,
      simulatorOptions: (each) => this.simulatorOptions(each),
      yieldToEventLoop: this.options.yieldToEventLoop,
    })
    simulator.budget.memory = memory
    try {
      const outcome = await this.simulate(proposal, { channel, simulator, creator, isEvaluated: true }, host)
      const refusal = memory.refusal ?? state.refusal
      if (refusal !== undefined) throw refusal
      return respond(proposal, outcome, simulator.results(), true)
    } catch (error) {
      throw state.refusal ?? error
    } finally {
      simulator.release()
    }
  }

  private simulatorOptions(channel: EndorserChannel, budget?: ReadBudget) {
    const { config } = channel
    let limits = this.limitsByConfig.get(config)
    if (limits === undefined) {
      limits = simulationLimits(config.ordering?.batchSize.absoluteMaxBytes ?? 0, this.options.limits)
      this.limitsByConfig.set(config, limits)
    }
    return {
      limits,
      channel,
      budget: budget ?? new ReadBudget(limits, this.options.yieldToEventLoop),
      onRefusedRead: (code: string) => this.metrics.refusedRead(channel.name, code),
    }
  }

  private isSystem(namespace: string): boolean {
    return namespace === LIFECYCLE_NAMESPACE || this.host.systemChaincodes.has(namespace)
  }

  private channelOf(proposal: ParsedProposal): EndorserChannel | undefined {
    if (proposal.channelId === '') return undefined
    const channel = this.options.channel(proposal.channelId)
    if (channel !== undefined) return channel
    const data = { channel: proposal.channelId.slice(0, 250) }
    throw new EndorserError('ENDORSER_UNKNOWN_CHANNEL', `channel '${proposal.channelId.slice(0, 250)}' not found`, data)
  }

  private membershipFor(channel: EndorserChannel | undefined): Membership {
    const membership = channel === undefined ? this.options.localMembership?.() : channel.config.membership
    if (membership !== undefined) return membership
    throw new EndorserError('ENDORSER_UNKNOWN_CHANNEL', 'the proposal names no channel', { channel: '' })
  }

  private identify(creator: Uint8Array, membership: Membership): Identity {
    try {
      return validMember(creator, membership, this.clock.now())
    } catch (cause) {
      return refuseCreator(cause)
    }
  }

  /** Runs the chaincode, until it responds, its time is over or the peer stops. */
  private simulate(proposal: ParsedProposal, callScope: CallScope, host = this.host): Promise<Outcome> {
    const context = new TransactionContext(host, proposal, callScope)
    return new Promise((resolve, reject) => {
      const invocation = new Invocation(proposal, context, this.timeLimit, reject)
      const deadline = isInstallation(proposal) ? undefined : this.deadlines.set(invocation)
      const scope = this.invocations.add(invocation)
      const settle = (): void => {
        if (deadline !== undefined) this.deadlines.cancel(deadline)
        this.invocations.delete(scope)
        context.end()
      }
      invocation.settle = settle
      if (this.stopped) invocation.abort(stopping())
      context.run().then(
        (outcome) => {
          settle()
          resolve(outcome)
        },
        (error: unknown) => {
          settle()
          reject(error)
        },
      )
    })
  }
}

/** A chaincode invocation that has not responded yet. */
class Invocation implements Expiring {
  settle: (() => void) | undefined
  private readonly proposal: ParsedProposal
  private readonly context: TransactionContext
  private readonly timeLimit: number
  private readonly reject: (error: Error) => void

  constructor(proposal: ParsedProposal, context: TransactionContext, timeLimit: number, reject: (error: Error) => void) {
    this.proposal = proposal
    this.context = context
    this.timeLimit = timeLimit
    this.reject = reject
  }

  expire(): void {
    const { chaincode, txId } = this.proposal
    const { timeLimit } = this
    const message = `chaincode ${chaincode} did not answer within ${timeLimit} ms`
    this.abort(new ChaincodeError('CHAINCODE_TIMEOUT', message, { chaincode, txId, timeLimit }))
  }

  abort(error: Error): void {
    this.settle?.()
    this.context.abort(error)
    this.reject(error)
  }
}

/** An installation builds its package, which can take minutes. The runtime that builds it has its own timeouts. */
function isInstallation({ chaincode, args }: ParsedProposal): boolean {
  return chaincode === LIFECYCLE_NAMESPACE && Buffer.from(args[0] ?? NONE).toString() === 'InstallChaincode'
}

function badSignature({ mspId }: Identity, provider: FormatProvider, config: EndorserChannelConfig | undefined): EndorserError {
  const missing = enabledFormat(provider, config) === undefined ? provider.signatureFormat?.().capability : undefined
  const hint = missing === undefined ? '' : `; a client with a signatureFormat needs a channel with the capability ${missing}`
  const message = `the proposal has an invalid signature for its creator (${mspId})${hint}`
  return new EndorserError('ENDORSER_BAD_SIGNATURE', message, { mspId })
}

function duplicate({ txId }: ParsedProposal): EndorserError {
  return new EndorserError('ENDORSER_DUPLICATE_TRANSACTION', `transaction ${txId} is already in the ledger`, { txId })
}

function overloaded(limit: number, what: string): EndorserError {
  return new EndorserError('ENDORSER_OVERLOADED', `the caller has used its share of the peer's ${limit} ${what}`, { limit })
}

function stopping(): EndorserError {
  return new EndorserError('ENDORSER_STOPPED', 'the peer is stopping')
}
