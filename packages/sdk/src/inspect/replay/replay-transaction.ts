import type { ChaincodeInstance } from '@heddle/api'
import { simulationLimits } from '@heddle/api/internal/endorsement/limits'
import { hashedKey, hashedNamespace, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { Trace } from '@heddle/api/internal/model/trace'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import type { EnvelopeView } from '@heddle/api/ledger'
import { validationCodeName } from '@heddle/api/ledger'
import { ChaincodeProposalPayload, decodeTxRwSet, Header, KVMetadataWrite, Payload, Proposal } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { textOf } from '@heddle/chaincode-node/internal/debug/ledger-call'
import { Recorder } from '@heddle/chaincode-node/internal/debug/recorder'
import { unpackTrace } from '@heddle/chaincode-node/internal/debug/remote-trace'
import { RESPONSE_CODE, thrownResponse } from '@heddle/chaincode-node/internal/shim/response'
import type { EndorserChannel } from '@heddle/core/internal/endorse/endorser-channel'
import { parseProposalParts } from '@heddle/core/internal/endorse/proposal'
import { TransactionSimulator } from '@heddle/core/internal/endorse/simulator'
import { TransactionContext, type TransactionHost } from '@heddle/core/internal/endorse/transaction-context'
import { LEGACY_LIFECYCLE_NAMESPACE, readDefinition } from '@heddle/core/internal/lifecycle/definitions'
import { applyNamedIndex } from '@heddle/storage/internal/state-db/rich-query/named-index'
import { actionOf } from '../block-view.ts'
import type { InspectedLedger } from '../inspected-ledger.ts'
import { LedgerPast } from '../ledger-past.ts'
import { differencesOf, type Effects, type ReplayDifference } from './differences.ts'
import { ReplayError } from './errors.ts'
import { PastState } from './past-state.ts'

/** The result of running a committed transaction again. */
export interface ReplayResult {
  readonly transactionId: string
  readonly blockNumber: number
  /** The name of the committed transaction's validation code. */
  readonly status: string
  readonly chaincode: string
  /** The function and its arguments, as text or hex. */
  readonly args: readonly string[]
  /** The response of the replay. The payload is text or hex. */
  readonly response: { readonly status: number; readonly message: string; readonly payload: string }
  /** Empty if the replay gave the committed result. If the chaincode failed, only the response is compared. */
  readonly differences: readonly ReplayDifference[]
  /** What the replay needed, or may have needed, and did not have. Each can explain a difference. */
  readonly gaps: readonly string[]
  readonly trace: Trace
}

export interface ReplayCode {
  readonly instance: ChaincodeInstance
  readonly indexes?: readonly ChaincodeIndex[] | undefined
  readonly otherVersion?: string
}

export interface ReplaySetup {
  readonly ledger: InspectedLedger
  readonly transient: ReadonlyMap<string, Uint8Array>
  /** The result of `findCall` for that ledger and transient data. */
  readonly call: Awaited<ReturnType<typeof findCall>>
  /** Returns the code for a version of a chaincode. `otherVersion` is set if only other code is left. */
  code(name: string, version: string): Promise<ReplayCode | undefined>
}

/** The ledger does not keep the signature of a proposal. */
const NO_SIGNATURE = new Uint8Array(1)

/**
 * Simulates a committed transaction as an endorser would, on the state that it read. It writes nothing.
 *
 * @throws ReplayError
 */
export async function replayTransaction(
  transactionId: string,
  { ledger, transient, call, code }: ReplaySetup,
): Promise<ReplayResult> {
  const { at, proposal, committed, endorsedVersion, config, creator } = call
  const state = new PastState(ledger, at, committed.rwset)
  const loaded = new Map<string, ReplayCode>()
  let trace: Trace = { stack: [], calls: [], omitted: 0 }
  const find = async (_: unknown, name: string) => {
    const definition = await readDefinition(state, name).catch(async (error: unknown) => {
      if (!(error instanceof ReplayError)) throw error
      // The definition has been replaced, and its block was pruned.
      return { ...(await readDefinition(ledger.state, name)), ...(name === proposal.chaincode && { version: endorsedVersion }) }
    })
    const { version = '', initRequired = false } = definition ?? {}
    const found = await code(name, version)
    if (found === undefined && name === proposal.chaincode)
      throw new ReplayError('REPLAY_NO_CODE', `the replay needs the code of chaincode ${name}, version ${version}`, {
        name,
        version,
      })
    if (found === undefined) throw state.lacks(`the code of chaincode ${name}, which was called`)
    if (found.otherVersion !== undefined)
      state.lacks(`version ${version} of chaincode ${name}; version ${found.otherVersion} ran instead`)
    loaded.set(name, { ...found, instance: traced(found.instance, (recorded) => (trace = recorded)) })
    return { name, version, initRequired, sequence: 0, packageId: undefined, endorsementPlugin: '' }
  }
  const simulator = new PastSimulator(state, config.ordering.batchSize.absoluteMaxBytes)
  const channel: EndorserChannel = {
    name: proposal.channelId,
    config,
    view: () => state,
    hasTransaction: () => false,
    chaincode: ({ name }) => loaded.get(name)?.instance,
    applyIndex: ({ name }, query, collection) => applyNamedIndex(query, loaded.get(name)?.indexes ?? [], collection),
    distribute: async () => {},
    history: (namespace, key) => state.history(namespace, key),
    replayedValue: (namespace, collection, key) => state.writtenValue(namespace, collection, key),
  }
  const host: TransactionHost = {
    mspId: creator.mspId,
    limits: simulator.limits,
    systemChaincodes: new Map(),
    localMembership: undefined,
    channel(name) {
      throw state.lacks(`the state of channel ${name}: the ledger does not record what a call read there`)
    },
    definitions: () => ({ find }),
    simulator: () => simulator,
    identify: () => creator,
  }
  const context = new TransactionContext(host, proposal, {
    channel,
    simulator,
    creator,
    isEvaluated: true,
  })
  try {
    const { response, event } = await context.run()
    const hasFailed = response.status >= RESPONSE_CODE.ERRORTHRESHOLD
    const rwset = decodeTxRwSet(simulator.results().bytes)
    const differences = differencesOf(committed, hasFailed ? { ...committed, response } : { response, event, rwset })
    const gaps = [...state.gaps, ...(differences.length > 0 ? state.doubts : [])]
    if (transient.size === 0 && differences.length > 0)
      gaps.push('the transient data, if the call had any: the ledger never has it')
    return {
      transactionId,
      blockNumber: at.blockNumber,
      status: validationCodeName(at.code),
      chaincode: proposal.chaincode,
      args: proposal.args.map(textOf),
      response: { status: response.status, message: response.message, payload: textOf(response.payload) },
      differences,
      gaps,
      trace,
    }
  } finally {
    context.end()
    simulator.release()
  }
}

/**
 * Returns a committed call with what it needs in order to run again.
 *
 * @throws ReplayError REPLAY_UNKNOWN_TRANSACTION, REPLAY_NOT_A_CALL
 */
export async function findCall(ledger: InspectedLedger, transactionId: string, transient: ReplaySetup['transient']) {
  const at = await ledger.transaction(transactionId)
  const block = at && (await ledger.block(at.blockNumber))
  if (at === undefined || block === undefined) {
    const message = `the ledger has no transaction ${transactionId}${ledger.first ? ` from block ${ledger.first} on, where it starts` : ''}`
    throw new ReplayError('REPLAY_UNKNOWN_TRANSACTION', message, { transactionId })
  }
  const config = await new LedgerPast(ledger).configBefore(at.blockNumber)
  try {
    const call = decodeCall(block.envelope(at.txNumber), transient)
    return { ...call, at, config, creator: config.membership.identity(call.proposal.creator) }
  } catch (cause) {
    const message = `transaction ${transactionId} cannot be replayed: ${messageOf(cause)}`
    throw new ReplayError('REPLAY_NOT_A_CALL', message, { transactionId }, { cause })
  }
}

function decodeCall(envelope: EnvelopeView, transientMap: ReplaySetup['transient']) {
  const action = actionOf(envelope)
  const response = action?.chaincodeAction.response
  if (action === undefined || response === undefined) throw new Error('it does not call a chaincode')
  const { input } = ChaincodeProposalPayload.decode(action.chaincodeProposalPayload)
  const header = Header.encode(Payload.decode(envelope.payload).header!)
  const payload = ChaincodeProposalPayload.encode({ input, transientMap })
  const proposal = parseProposalParts(Proposal.encode({ header, payload }), NO_SIGNATURE)
  if ([LIFECYCLE_NAMESPACE, LEGACY_LIFECYCLE_NAMESPACE].includes(proposal.chaincode))
    throw new Error('it calls a system chaincode')
  const event = action.events.length === 0 ? undefined : { name: action.event.eventName, payload: action.event.payload }
  const committed: Effects = { response, event, rwset: action.rwset() }
  return { proposal, committed, endorsedVersion: action.chaincodeAction.chaincodeId?.version ?? '' }
}

/** Reports the trace of the outermost invocation. A crash or a timeout becomes a response, so that its trace is not lost. */
function traced(instance: ChaincodeInstance, report: (trace: Trace) => void): ChaincodeInstance {
  return {
    close: async () => {},
    async invoke(invocation, ledger, signal) {
      if (invocation.isCalled) return instance.invoke(invocation, ledger, signal)
      const recorder = new Recorder(ledger)
      const run = async () => instance.invoke({ ...invocation, isTraced: true }, recorder.ledger, signal)
      const response = await run().then(unpackTrace, thrownResponse)
      report(response.trace ?? recorder.trace(response.thrown))
      return response
    },
  }
}

class PastSimulator extends TransactionSimulator {
  private readonly state: PastState

  constructor(state: PastState, absoluteMaxBytes: number) {
    super(state, { limits: simulationLimits(absoluteMaxBytes) })
    this.state = state
  }

  override async getStateMetadata(namespace: string, key: string, collection?: string) {
    await super.getStateMetadata(namespace, key, collection)
    const metadata = await (collection === undefined
      ? this.state.metadata(namespace, key)
      : this.state.metadata(hashedNamespace(namespace, collection), hashedKey(key)))
    return metadata && new Map(KVMetadataWrite.decode(metadata).entries.map(({ name, value }) => [name, value]))
  }
}
