import { ContractError, decodeReason, encodeReason } from '../errors.ts'
import { adoptDeadline } from '../invocation/deadline.ts'
import { EVALUATE_ONLY } from '../invocation/disclosure.ts'
import { publicWrites, untypedReads } from '../invocation/peer.ts'
import type { Stub } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { argumentJson, canonicalJson, parseJson, textOf } from '../values/json.ts'
import { accepts } from '../values/schema.ts'
import { CALL_PREFIX, type Report, SECRET, splitReport } from './call-report.ts'
import { mayDeclare, type Outputs } from './uses.ts'

type Response = Awaited<ReturnType<Stub['invokeChaincode']>>

/** The error of a callee. It reaches the client as it is, whatever the caller declares under the same name. */
export class CalleeError extends ContractError {}

/** These are about one function, which the client would take for the one that it has called. */
const ABOUT_THE_CALL = ['UnknownFunction', 'InvalidArguments', 'InvalidTransient', 'NotCallable']

/**
 * Makes the calls of one invocation to other chaincodes, in order with its other operations.
 *
 * A peer that has answered `join` keeps the transaction one unit. On any other peer, a call sees no earlier write and a refusal undoes
 * nothing, so this class fails the transaction wherever that would matter.
 */
export class Calls {
  private readonly transaction: Transaction

  constructor(transaction: Transaction) {
    this.transaction = transaction
  }

  /** @param known the callee's schemas, if the caller has more than their types */
  typed(chaincode: string, name: string, args: unknown, known: Outputs | undefined): Promise<unknown> {
    const { transaction } = this
    const call = `${chaincode}.${name}`
    // The contract may change its object before the operations ahead of this one have ended.
    const json = args === undefined ? '' : argumentJson(args)
    return this.inTurn(async () => {
      const sent = [
        CALL_PREFIX + name,
        json,
        transaction.hasSecrets ? SECRET : '',
        JSON.stringify(transaction.disclosure.passedIn(json)),
        transaction.salts.digest,
      ]
      // Such a failure may be this peer's alone, as when a worker restarts. A transaction must not record it as the callee's answer.
      const response = await transaction.stub.invokeChaincode(chaincode, sent, '').catch((cause: Error) => {
        throw transaction.fail(new Error(`${call} cannot be called: ${withCycleHint(cause.message)}`, { cause }))
      })
      const isRefused = response.status >= 400
      const { report, text } = splitReport(isRefused ? (response.message ?? '') : textOf(response.payload ?? new Uint8Array(0)))
      if (report === undefined) {
        const advice = 'deploy it with @heddle/contract 0.6 or later, or call it with ctx.stub.invokeChaincode'
        const problem = `${call} cannot be called, because ${chaincode} is not a typed contract that takes such calls; ${advice}`
        throw transaction.fail(new Error(isRefused ? `${problem} (it has responded: ${text})` : problem))
      }
      this.account(chaincode, report, response)
      const mismatch = (what: string) => {
        const problem = `${what} of ${call} does not match its schema in the caller, so another version of ${chaincode} is deployed`
        return transaction.fail(new Error(`${problem}; deploy versions that fit together`))
      }
      if (isRefused) {
        const error = errorOf(call, text)
        throw error instanceof CalleeError && !mayDeclare(known, error.reason)
          ? mismatch(`the error ${error.reason.name}`)
          : error
      }
      const result = text === '' ? undefined : parseJson(text)
      const returns = known?.functions[name]?.returns
      if (returns === undefined || report.isTransformed || accepts(returns, result)) return result
      throw mismatch('the result')
    })
  }

  /** Implements `invokeChaincode` of the stub. A refusal resolves, as in Fabric, and fails the caller unless that reads its `status`. */
  untyped(target: string, args: string[], channel?: string): Promise<Response> {
    const { transaction } = this
    const { stub } = transaction
    const sent = Array.isArray(args) ? [...args] : args
    return this.inTurn(async () => {
      const [, chaincode = '', named = ''] = /^([^:/]*)[^/]*\/?(.*)$/s.exec(target) ?? []
      // Another channel has a state of its own, and discards writes.
      const isJoint = ['', stub.getChannelID()].includes(channel || named)
      const report = { entered: [], written: [], hasWritten: !transaction.isReadOnly, hasSecrets: true }
      const response = await stub.invokeChaincode(target, sent, channel as string).catch((error: Error) => {
        throw transaction.peer === undefined && isJoint && !transaction.isReadOnly ? transaction.fail(error) : error
      })
      // A peer that has answered `join` knows what the callee has done, and applies the same rules itself.
      if (isJoint && transaction.peer === undefined) this.account(chaincode, report, response)
      else this.noteMessage(response)
      const { status, message, payload } = response
      await this.guardSecrets(sent, message)
      if (payload) transaction.salts.add(textOf(payload))
      if (status < 400) return response
      const refusal = transaction.refuse(errorOf(chaincode, message ?? ''))
      return {
        get status() {
          transaction.refusals.delete(refusal)
          return status
        },
        message: message!,
        payload: payload!,
      }
    })
  }

  /** An untyped callee guards no secrets, so the peer must say what it has done with them. */
  private async guardSecrets(sent: unknown, message: string | undefined): Promise<void> {
    const { disclosure, stub, peer, isReadOnly } = this.transaction
    disclosure.mayHaveWritten ||= message !== EVALUATE_ONLY
    if (peer === undefined) return
    if (isReadOnly) disclosure.hasRead ||= (await untypedReads(stub)) !== ''
    else if (disclosure.passedIn(sent).length > 0) for (const text of await publicWrites(stub)) disclosure.published.push(text)
  }

  private inTurn<T>(call: () => Promise<T>): Promise<T> {
    const { transaction } = this
    const result = transaction.read(async () => {
      await transaction.join()
      transaction.salts.hasMetOthers = true
      return call()
    })
    // The error fails the transaction even if the contract does not await the call.
    result.catch(() => {})
    return result
  }

  private account(chaincode: string, report: Report, response: Response): void {
    const { transaction } = this
    const isRefused = response.status >= 400
    transaction.callees ??= { entered: new Set(), written: new Set() }
    const { callees } = transaction
    const entered = [chaincode, ...report.entered]
    const written = report.hasWritten ? [chaincode, ...report.written] : report.written
    const fail = (problem: string) => transaction.fail(new Error(problem))
    if (transaction.peer === undefined) {
      const again = entered.find((each) => callees.written.has(each))
      if (again !== undefined)
        throw fail(
          `this peer cannot show a call of ${again} what an earlier call has written; do all of it in one call of ${again}`,
        )
      if (isRefused && written.length > 0) {
        const refusal = errorOf(chaincode, splitReport(response.message ?? '').text)
        const problem = `this peer cannot undo what ${written[0]} may have written before ${chaincode} refused`
        transaction.fail(new Error(`${problem}, so the refusal cannot be dismissed: ${refusal.message}`))
      } else if (transaction.isReadOnly && written.length > 0)
        throw fail(`a read-only function cannot call one that writes, as ${written[0]} has done; remove its \`readOnly\``)
    }
    for (const each of entered) callees.entered.add(each)
    if (!isRefused || transaction.peer === undefined) for (const each of written) callees.written.add(each)
    transaction.hasSecrets ||= report.hasSecrets
    transaction.salts.add(report.digest ?? '')
    transaction.disclosure.hasRead ||= report.isEvaluateOnly === true
    transaction.disclosure.adopt(report.secrets ?? [])
    transaction.uncheckedRead ??= report.uncheckedRead
    this.noteMessage(response)
  }

  private noteMessage({ status, message = '' }: Response): void {
    if (status >= 400) return
    this.transaction.disclosure.hasRead ||= message === EVALUATE_ONLY
    adoptDeadline(this.transaction, message)
  }
}

function errorOf(call: string, message: string): Error {
  const reason = decodeReason(message)
  if (reason === undefined) return new Error(`${call} has failed: ${message}`)
  if (!ABOUT_THE_CALL.includes(reason.name)) return Object.assign(new CalleeError(reason.name, reason.data), { message })
  const data = { call, ...(reason.data as object) }
  return Object.assign(new CalleeError(reason.name, data), { message: encodeReason(reason.name, canonicalJson(data)) })
}

/** Fabric's peer says only `txid: ID(CHANNEL) exists` when a chaincode is entered while it is running. */
function withCycleHint(message: string): string {
  return /txid: \S+ exists/.test(message) ? `a typed contract cannot be part of a cycle of calls (${message})` : message
}
