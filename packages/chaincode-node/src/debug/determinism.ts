import type { ChaincodeInstance } from '@heddle/api'
import type { ChaincodeResponse, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { sha256Hex } from '@heddle/api/model'
import { RESPONSE_CODE } from '../shim/response.ts'
import { describeCall, type LedgerCall, ledgerOf, show, writtenKey } from './ledger-call.ts'
import { Perturbation } from './perturbation.ts'
import { Recorder } from './recorder.ts'

/** One execution of an invocation. */
export interface Run {
  readonly calls: readonly LedgerCall[]
  readonly response: ChaincodeResponse
}

const MAX_NAMED_SOURCES = 3

/**
 * Runs an invocation twice more, as endorsers with other clocks, random numbers, time zones and locales would. They get the answers that the
 * ledger gave to the first run, so they change nothing.
 *
 * @throws ChaincodeError CHAINCODE_NOT_DETERMINISTIC if one of them would sign another result
 */
export async function checkDeterminism(
  instance: ChaincodeInstance,
  invocation: Invocation,
  first: Run,
  signal: AbortSignal,
): Promise<void> {
  for (const direction of [1, -1] as const) {
    const perturbation = new Perturbation(direction)
    const recorder = new Recorder(recordedLedger(first.calls), Number.POSITIVE_INFINITY)
    const response = await perturbation.run(() => instance.invoke(invocation, recorder.ledger, signal), signal)
    const difference = differenceOf(first, { calls: recorder.end(), response })
    if (difference === undefined) continue
    const { chaincode, args } = invocation
    const advise = (sources: ReadonlySet<string>, advice: string) =>
      sources.size === 0 ? [] : [`It calls ${[...sources].slice(0, MAX_NAMED_SOURCES).join(', and ')}; ${advice}`]
    const cause =
      [
        ...advise(perturbation.sources, "use the transaction's time or ID instead"),
        ...advise(perturbation.regionSources, "use the UTC methods, or name the time zone and locale, instead of the machine's"),
      ].join('. ') ||
      'Look for a variable that outlives the call, a value that is computed when the module loads, or random bytes'
    const message = `'${show(args[0])}' of chaincode ${chaincode} is not deterministic: ${difference}. ${cause}`
    throw new ChaincodeError('CHAINCODE_NOT_DETERMINISTIC', message, { chaincode })
  }
}

function recordedLedger(calls: readonly LedgerCall[]): LedgerAccess {
  const recorded = Map.groupBy(calls.toReversed(), signatureOf)
  return ledgerOf((method, args) => {
    const same = recorded.get(signatureOf({ method, args }))
    if (same === undefined && /^(get|queryNext|invoke)/.test(method)) throw new Error('the first run did not read this')
    const outcome = (same !== undefined && same.length > 1 ? same.pop() : same?.[0])?.outcome
    if (outcome?.status === 'rejected') throw outcome.reason
    return outcome?.value
  })
}

function signatureOf({ method, args }: Pick<LedgerCall, 'method' | 'args'>): string {
  return JSON.stringify([method, ...args.flat().map((arg) => (arg instanceof Uint8Array ? sha256Hex(arg) : arg))])
}

/** Returns what an endorser signs: each distinct read, the last write of each key and the last event, in any order. */
function effectsOf(calls: readonly LedgerCall[]): Map<string, LedgerCall> {
  const targetOf = (call: LedgerCall): string => {
    const key = writtenKey(call)
    if (key !== undefined) return JSON.stringify([0, call.collection, key])
    return call.method === 'setEvent' ? call.method : signatureOf(call)
  }
  return new Map(calls.filter(({ method }) => method !== 'queryClose').map((call) => [targetOf(call), call]))
}

function differenceOf(first: Run, second: Run): string | undefined {
  const [ours, theirs] = [effectsOf(first.calls), effectsOf(second.calls)]
  const called = (each: LedgerCall): string => {
    const { call, at } = describeCall(each)
    return `called ${call}${at === undefined ? '' : ` at ${at}`}`
  }
  for (const [target, call] of theirs) {
    const original = ours.get(target)
    if (original === undefined) return `only one of two runs ${called(call)}`
    if (signatureOf(original) !== signatureOf(call)) return `one run ${called(original)}, and another ${describeCall(call).call}`
  }
  const [a, b] = [first.response, second.response]
  if (b.status >= RESPONSE_CODE.ERRORTHRESHOLD) return `one run succeeded, and another failed with ${show(b.message)}`
  for (const [target, call] of ours) if (!theirs.has(target)) return `only one of two runs ${called(call)}`
  if (Buffer.compare(a.payload, b.payload) !== 0) return `one run returned ${show(a.payload)}, and another ${show(b.payload)}`
  return a.status === b.status && a.message === b.message ? undefined : 'two runs returned different statuses or messages'
}
