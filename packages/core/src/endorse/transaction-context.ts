import type { ChaincodeInstance, Identity } from '@heddle/api'
import type { ChaincodeResponse, Invocation } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Membership } from '@heddle/api/identity'
import type { SimulationLimits } from '@heddle/api/internal/endorsement/limits'
import type { EmittedEvent } from '@heddle/api/internal/model/called-events'
import { CALLER_DECORATION } from '@heddle/api/internal/model/namespace'
import type { Awaitable } from '@heddle/api/utilities'
import { REFUSED, type Step } from '../extension-points/step-recorder.ts'
import { checkAccess, checkPeerAccess, isPeerResource } from './access-control.ts'
import { CallFrame } from './calls/call-frame.ts'
import type { PartyRecords } from './calls/party-records.ts'
import { CollectionAccess } from './collection-access.ts'
import type { EndorserChannel } from './endorser-channel.ts'
import { EndorserError } from './errors.ts'
import { InvocationLedger } from './invocation-ledger.ts'
import type { ParsedProposal } from './proposal.ts'
import type { ReadBudget } from './read-budget.ts'
import { cannotRun, type EndorsementDefinition, type RunningDefinitions } from './running-definitions.ts'
import type { TransactionSimulator } from './simulator.ts'
import { failure, SYSTEM_CHAINCODE_VERSION, type SystemChaincode } from './system-chaincode.ts'

/** The key in a chaincode's namespace that records which version was initialized (Fabric's InitializedKeyName). */
export const INITIALIZED = '\u0000\u{10ffff}initialized'

const NO_DECORATIONS: ReadonlyMap<string, Uint8Array> = new Map()

/** The signal for runtimes that ignore signals. Creating one costs about as much as the rest of an invocation. */
const NEVER = new AbortController().signal

/** The services of the peer that a transaction needs. */
export interface TransactionHost {
  readonly mspId: string
  /** The limits that do not depend on the channel. A simulator has the others. */
  readonly limits: SimulationLimits
  readonly systemChaincodes: ReadonlyMap<string, SystemChaincode>
  readonly localMembership: Membership | undefined
  channel(name: string): EndorserChannel | undefined
  definitions(channel: string): Pick<RunningDefinitions, 'find'>
  simulator(channel: EndorserChannel, budget?: ReadBudget): Awaitable<TransactionSimulator>
  identify(creator: Uint8Array, channel: EndorserChannel): Identity
}

/** The channel on which a chaincode runs, with this transaction's simulator for it. */
export interface CallScope {
  readonly channel: EndorserChannel | undefined
  readonly simulator: TransactionSimulator | undefined
  readonly creator: Identity
  readonly isEvaluated?: boolean
  readonly step?: Step
}

export interface Outcome {
  readonly response: ChaincodeResponse
  readonly event: EmittedEvent | undefined
  readonly version: string
  /** Present if the transaction has used a collection. */
  readonly parties?: PartyRecords | undefined
}

/** One simulated transaction: its chaincode, the chaincodes that it calls, and the simulators that they share. */
export class TransactionContext {
  private readonly host: TransactionHost
  private readonly proposal: ParsedProposal
  /**
   * One controller for each invocation in flight. A shared signal would scan all its listeners whenever one is added or
   * removed.
   */
  private cancellations: Set<AbortController> | undefined
  private readonly ledgers: InvocationLedger[] = []
  private readonly own: CallScope
  /** A large proposal would decode this again for each chaincode that is called. */
  private transient: ParsedProposal['transient'] | undefined
  private calls = 0
  private invocations = 0
  /** The error that fails the entire transaction, even if its chaincodes catch it. */
  private failure: ChaincodeError | undefined
  private ended = false

  constructor(host: TransactionHost, proposal: ParsedProposal, scope: CallScope) {
    this.host = host
    this.proposal = proposal
    this.own = scope
  }

  /** Runs the chaincode that the proposal names. */
  run(): Promise<Outcome> {
    return this.call(this.own, new CallFrame(this.proposal.chaincode), this.proposal.args, this.proposal.isInit, 1)
  }

  /** Revokes ledger access from all code that is still running for this transaction. */
  end(): void {
    this.ended = true
    for (const ledger of this.ledgers) ledger.end()
    this.ledgers.length = 0
  }

  /** Signals the runtimes that can stop code to stop this transaction's invocations. */
  abort(reason: Error): void {
    for (const cancellation of this.cancellations ?? []) cancellation.abort(reason)
  }

  private async call(
    scope: CallScope,
    frame: CallFrame,
    args: readonly Uint8Array[],
    isInit: boolean,
    depth: number,
  ): Promise<Outcome> {
    const name = frame.chaincode
    const system = this.host.systemChaincodes.get(name)
    if (system !== undefined) return this.callSystem(system, scope, args, depth)
    const { simulator, channel } = scope
    if (simulator === undefined || channel === undefined) {
      throw new ChaincodeError('CHAINCODE_NOT_DEFINED', `${name} is not a system chaincode, and the proposal names no channel`, {
        name,
      })
    }
    const definition = await this.host.definitions(channel.name).find(simulator, name, channel.config.organizations.application)
    if (isInit || definition.initRequired) await this.checkInit(simulator, definition, isInit)
    const instance = channel.chaincode(definition)
    if (instance === undefined) {
      const why = `chaincode definition for '${name}' exists, but chaincode is not installed`
      const message = cannotRun(name, channel.name, why)
      throw new ChaincodeError('CHAINCODE_NOT_INSTALLED', message, {
        name,
        version: definition.version,
        packageId: definition.packageId,
      })
    }
    // The transaction may have ended while the definition was read.
    this.checkRunning()
    const ledger = new InvocationLedger({
      simulator,
      txId: this.proposal.txId,
      frame,
      limits: simulator.limits,
      history: channel.history,
      facts: {
        mspId: this.host.mspId,
        hasWholeHistory: channel.history !== undefined && !channel.blocks?.first,
        predatesSalts: definition.predatesSalts === true,
        replayedValue: channel.replayedValue,
      },
      applyIndex: (query, collection) => channel.applyIndex?.(definition, query, collection) ?? query,
      access: () => new CollectionAccess({ simulator, channel, namespace: name, creator: scope.creator, isInit }),
      invoke: (target, targetArgs, targetChannel) => this.invoke(scope, frame, target, targetArgs, targetChannel, depth + 1),
      refuse: (reason) => this.refuse(reason),
    })
    this.ledgers.push(ledger)
    const cancellation = this.cancellationFor(instance)
    const number = ++this.invocations
    const step = this.own.step?.child('chaincode', name)
    let checked: ChaincodeResponse | undefined
    try {
      const invocation = this.invocation(channel.name, frame, args, isInit, simulator.limits)
      const response = await instance.invoke(invocation, ledger, cancellation?.signal ?? NEVER)
      for (let writes = ledger.pendingWrites; writes !== undefined; writes = ledger.pendingWrites) {
        ledger.pendingWrites = undefined
        await writes
      }
      if (this.failure !== undefined) throw this.failure
      checkResponse(response, name, this.host.limits)
      if (frame.isTyped && response.status < 400) {
        if (frame.isIsolated) ledger.writeEvent(number)
        if (frame.hasUncheckedRead && (frame.isIsolated ? frame.hasWrites : simulator.hasWrites)) this.refuse(uncheckedRead(name))
      }
      checked = response
      if (response.status >= 400) step?.end(REFUSED)
    } catch (error) {
      // Only a test network throws this, so a calling chaincode must not be able to handle it.
      if (error instanceof ChaincodeError && error.code === 'CHAINCODE_NOT_DETERMINISTIC') this.failure ??= error
      step?.end(error)
      throw error
    } finally {
      step?.end()
      this.endLedger(ledger)
      if (cancellation !== undefined) this.cancellations?.delete(cancellation)
      // A callee that is still running would leave a part of its writes.
      if (frame.pendingCalls !== undefined) await frame.pendingCalls
      frame.end(checked, simulator)
    }
    if (this.failure !== undefined) throw this.failure
    const response = depth === 1 ? frame.withDeadline(checked) : checked
    return { response, event: ledger.event, version: definition.version, parties: frame.tree.parties }
  }

  private endLedger(ledger: InvocationLedger): void {
    ledger.end()
    const at = this.ledgers.lastIndexOf(ledger)
    if (at >= 0) this.ledgers.splice(at, 1)
  }

  private cancellationFor({ usesSignal = true }: ChaincodeInstance): AbortController | undefined {
    if (!usesSignal) return undefined
    const cancellation = new AbortController()
    this.cancellations ??= new Set()
    this.cancellations.add(cancellation)
    return cancellation
  }

  private async callSystem(
    system: SystemChaincode,
    scope: CallScope,
    args: readonly Uint8Array[],
    depth: number,
  ): Promise<Outcome> {
    const isAllowed = depth === 1 || system.acceptsChaincodeCalls === true
    const response = isAllowed
      ? await system.invoke({
          proposal: this.proposal,
          args,
          creator: scope.creator,
          channel: scope.channel,
          simulator: scope.simulator,
          checkAccess: (resource, channel) => this.checkAccess(resource, scope, channel),
        })
      : failure(500, `${system.name} cannot be invoked by another chaincode`)
    return { response, event: undefined, version: SYSTEM_CHAINCODE_VERSION }
  }

  private checkAccess(resource: string, scope: CallScope, name: string | undefined): void {
    const membership = this.host.localMembership ?? scope.channel?.config.membership
    if (isPeerResource(resource) && membership !== undefined) {
      checkPeerAccess(resource, membership, this.host.mspId, scope.creator)
      return
    }
    const channel = name === undefined || name === scope.channel?.name ? scope.channel : this.host.channel(name)
    if (channel === undefined) throw new EndorserError('ENDORSER_ACCESS_DENIED', `${resource} needs a channel`, { resource })
    // A member of one channel, or of the peer's organization, may be unknown on another channel.
    const creator = channel === scope.channel ? scope.creator : this.host.identify(this.proposal.creator, channel)
    checkAccess(resource, channel.config, creator)
  }

  /** Calls another chaincode. On the same channel it shares the simulator; on another channel its writes are discarded. */
  private invoke(
    scope: CallScope,
    caller: CallFrame,
    target: string,
    args: readonly Uint8Array[],
    channelName: string,
    depth: number,
  ): Promise<ChaincodeResponse> {
    if (depth > this.host.limits.maxCallDepth) {
      throw new ChaincodeError(
        'CHAINCODE_CALLS_TOO_DEEP',
        `chaincodes call each other more than ${this.host.limits.maxCallDepth} deep`,
      )
    }
    this.countCall()
    return caller.inTurn(async () => {
      this.checkRunning()
      if (channelName !== '' && channelName !== scope.channel?.name)
        return this.invokeOnOtherChannel(new CallFrame(target, caller, channelName), args, channelName, depth)
      this.checkCall(target, scope.channel!, scope.creator)
      const frame = new CallFrame(target, caller)
      const cycle = frame.cycle()
      // The contract that is entered again would miss what its unfinished invocation holds in memory.
      if (cycle !== undefined) this.refuse(`a typed contract cannot be part of a cycle of calls: ${cycle.join(' > ')}`)
      return (await this.call(scope, frame, args, false, depth)).response
    })
  }

  private refuse(reason: string): never {
    this.failure ??= new ChaincodeError('CHAINCODE_CALL_REFUSED', reason)
    throw this.failure
  }

  /** Counts a call. Exceeding the limit aborts all calls, because rejecting each one would take as long as running it. */
  private countCall(): void {
    this.checkRunning()
    if (++this.calls <= this.host.limits.maxCalls) return
    const message = `the chaincodes of one transaction call each other more than ${this.host.limits.maxCalls} times`
    this.failure = new ChaincodeError('CHAINCODE_TOO_MANY_CALLS', message)
    this.abort(this.failure)
    throw this.failure
  }

  private checkRunning(): void {
    if (this.failure !== undefined) throw this.failure
    if (this.ended) throw new ChaincodeError('CHAINCODE_INVOCATION_ENDED', 'the invocation has ended')
  }

  private async invokeOnOtherChannel(
    frame: CallFrame,
    args: readonly Uint8Array[],
    channelName: string,
    depth: number,
  ): Promise<ChaincodeResponse> {
    const channel = this.host.channel(channelName)
    if (channel === undefined) {
      throw new EndorserError('ENDORSER_UNKNOWN_CHANNEL', `this peer has not joined channel ${channelName}`, {
        channel: channelName,
      })
    }
    const creator = this.host.identify(this.proposal.creator, channel)
    this.checkCall(frame.chaincode, channel, creator)
    const simulator = await this.host.simulator(channel, this.own.simulator?.budget)
    try {
      this.checkRunning()
      return (await this.call({ channel, simulator, creator }, frame, args, false, depth)).response
    } finally {
      this.own.simulator?.inheritFailure(simulator)
      simulator.release()
    }
  }

  private checkCall(target: string, channel: EndorserChannel, creator: Identity): void {
    if (!this.host.systemChaincodes.has(target)) checkAccess('peer/ChaincodeToChaincode', channel.config, creator)
  }

  /** Enforces that a chaincode with `initRequired` is invoked as init exactly once for each version. */
  private async checkInit(simulator: TransactionSimulator, definition: EndorsementDefinition, isInit: boolean): Promise<void> {
    const { name, version } = definition
    if (!definition.initRequired)
      throw new ChaincodeError('CHAINCODE_INIT_REFUSED', `chaincode ${name} does not require initialization`, { name })
    const value = await simulator.getState(name, INITIALIZED)
    const wanted = Buffer.from(version)
    const initialized = value !== undefined && wanted.equals(value)
    if (isInit && initialized)
      throw new ChaincodeError('CHAINCODE_INIT_REFUSED', `chaincode ${name} is already initialized`, { name })
    if (isInit) simulator.putState(name, INITIALIZED, wanted)
    else if (!initialized) {
      throw new ChaincodeError('CHAINCODE_NOT_INITIALIZED', `chaincode ${name} ${version} is not initialized`, {
        name,
        version,
      })
    }
  }

  private invocation(
    channelId: string,
    { chaincode, callerName }: CallFrame,
    args: readonly Uint8Array[],
    isInit: boolean,
    { maxValueBytes }: SimulationLimits,
  ): Invocation {
    const { txId, creator, nonce, timestamp, bytes } = this.proposal
    this.transient ??= this.proposal.transient
    // Plain data, so that any runtime can transfer it.
    return {
      channelId,
      txId,
      chaincode,
      args,
      isInit,
      isCalled: callerName !== undefined,
      isEvaluated: this.own.isEvaluated === true,
      maxValueBytes,
      creator,
      nonce,
      transient: this.transient,
      timestamp,
      signedProposal: bytes,
      decorations: callerName === undefined ? NO_DECORATIONS : new Map([[CALLER_DECORATION, Buffer.from(callerName)]]),
    }
  }
}

function uncheckedRead(chaincode: string): string {
  const problem = `${chaincode} and its callees cannot both write and use a rich query or a history`
  return `${problem}, because no peer checks that the result still holds at the commit; read keys or ranges instead`
}

/** Validates a response. Runtimes are plugins, so their output is checked like any other input. */
function checkResponse(response: ChaincodeResponse, chaincode: string, limits: SimulationLimits): void {
  const { status, message, payload } = response ?? {}
  if (
    !Number.isInteger(status) ||
    status < 0 ||
    status > 0x7fffffff ||
    typeof message !== 'string' ||
    !(payload instanceof Uint8Array)
  ) {
    const text = `chaincode ${chaincode} returned no response of status, message and payload`
    throw new ChaincodeError('CHAINCODE_BAD_RESPONSE', text, { chaincode })
  }
  const size = message.length + payload.length
  if (size > limits.maxResponseBytes) {
    const data = { chaincode, size, limit: limits.maxResponseBytes }
    throw new ChaincodeError(
      'CHAINCODE_RESPONSE_TOO_LARGE',
      `a response of ${size} bytes exceeds the limit of ${data.limit}`,
      data,
    )
  }
}
