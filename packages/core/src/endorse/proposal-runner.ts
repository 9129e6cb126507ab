import type { Identity } from '@heddle/api'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Signer } from '@heddle/api/identity'
import { Deadlines, type Expiring } from '@heddle/api/internal/concurrency/deadlines'
import { type SimulationLimits, simulationLimits } from '@heddle/api/internal/endorsement/limits'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { MIN_COSTLY_BYTES } from '@heddle/api/internal/model/transaction-cost'
import type { ProposalResponse } from '@heddle/api/model'
import type { Clock } from '@heddle/api/utilities'
import { InFlightSet } from '@heddle/api/utilities'
import type { Step } from '../extension-points/step-recorder.ts'
import { checkAccess } from './access-control.ts'
import type { Share } from './endorser-capacity.ts'
import { endorserStopped } from './endorser-capacity.ts'
import type { EndorserChannel, EndorserChannelConfig } from './endorser-channel.ts'
import type { EndorserMetrics } from './endorser-metrics.ts'
import { EndorserError } from './errors.ts'
import { checkKeyPolicies } from './key-policy-check.ts'
import type { EndorseOptions, EndorserOptions } from './options.ts'
import { openPast } from './past/open-past.ts'
import type { ParsedProposal } from './proposal.ts'
import type { ProposalChecks } from './proposal-checks.ts'
import type { ProposalMemory } from './proposal-memory.ts'
import { checkCost, respond } from './proposal-response.ts'
import { ReadBudget } from './read-budget.ts'
import { RunningDefinitions } from './running-definitions.ts'
import { TransactionSimulator } from './simulator.ts'
import type { SystemChaincode } from './system-chaincode.ts'
import { type CallScope, type Outcome, TransactionContext, type TransactionHost } from './transaction-context.ts'

const NONE = new Uint8Array(0)

interface ProposalRunnerDeps {
  readonly signer: Signer
  readonly clock: Clock
  /** Milliseconds for one transaction. */
  readonly timeLimit: number
  readonly options: EndorserOptions
  readonly checks: ProposalChecks
  readonly metrics: EndorserMetrics
}

/** Runs the chaincode of a proposal on a view of the state, and builds the response that the endorser signs. */
export class ProposalRunner {
  private readonly signer: Signer
  private readonly timeLimit: number
  private readonly options: EndorserOptions
  private readonly metrics: EndorserMetrics
  private readonly host: TransactionHost
  private readonly deadlines: Deadlines
  private readonly limitsByConfig = new WeakMap<EndorserChannelConfig, SimulationLimits>()
  /** The invocations that have not responded yet. */
  private readonly invocations = new InFlightSet<Invocation>()
  private stopped = false

  constructor({ signer, clock, timeLimit, options, checks, metrics }: ProposalRunnerDeps) {
    this.signer = signer
    this.timeLimit = timeLimit
    this.options = options
    this.metrics = metrics
    this.deadlines = new Deadlines(clock, timeLimit)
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
        new TransactionSimulator(await channel.view(), this.simulatorOptions(channel, budget)),
      identify: (creator, channel) => checks.identify(creator, channel.config.membership),
    }
  }

  systemChaincode(name: string): SystemChaincode | undefined {
    return this.host.systemChaincodes.get(name)
  }

  /** Aborts the invocations that have not responded, because they might never, and all later ones. */
  stop(): void {
    this.stopped = true
    for (const invocation of this.invocations.all()) invocation.abort(endorserStopped())
  }

  /** Runs the chaincode. The result is to be endorsed if it has a payload and a status below 400. */
  async answer(
    proposal: ParsedProposal,
    channel: EndorserChannel | undefined,
    creator: Identity,
    { evaluate = false, interest = false, height = 0 }: EndorseOptions,
    { turn, memory }: Share,
    step: Step,
  ): Promise<ProposalResponse> {
    const simulates = this.host.systemChaincodes.get(proposal.chaincode)?.simulates ?? true
    const simulator = channel === undefined || !simulates ? undefined : await this.host.simulator(channel)
    if (simulator !== undefined) simulator.budget.memory = memory
    const unsigned = evaluate || channel === undefined
    try {
      const outcome = await this.simulate(proposal, { channel, simulator, creator, isEvaluated: evaluate, step })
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
      // Distribution waits for other peers, and an open view makes the store keep old values.
      simulator.release()
      turn?.release()
      await channel!.distribute(proposal.txId, results!.privateSets, creator.mspId, height, step)
      return answer
    } finally {
      simulator?.release()
    }
  }

  /** Evaluates a proposal on the state after the block that it names. */
  async answerFromPast(
    proposal: ParsedProposal,
    current: EndorserChannel | undefined,
    creator: Identity,
    memory: ProposalMemory,
    step: Step,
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
      const outcome = await this.simulate(proposal, { channel, simulator, creator, isEvaluated: true, step }, host)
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
      if (this.stopped) invocation.abort(endorserStopped())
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
