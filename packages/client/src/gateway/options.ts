import type { IdentityProvider } from '@heddle/api'
import type { SignatureFormat, Signer } from '@heddle/api/identity'
import type { Clock, Random } from '@heddle/api/utilities'
import { GatewayError } from './errors.ts'

/** The identity that a gateway acts for. Without a signer, every step must be signed externally (offline signing). */
export interface ClientIdentity {
  readonly mspId: string
  /** A serialized SerializedIdentity. */
  readonly identity: Uint8Array
  readonly signer?: Pick<Signer, 'sign'>
}

/** A member of an organization whose certificate and key this process has. */
export interface UserIdentity extends ClientIdentity {
  readonly name: string
  /** PEM. */
  readonly certificate: string
  /** PKCS#8 PEM. */
  readonly privateKey: string
}

/**
 * The timeout of each step in milliseconds, measured from when its work starts. A call that is queued behind many
 * others keeps waiting as long as those calls get responses.
 */
export interface StepTimeouts {
  readonly evaluate: number
  readonly endorse: number
  readonly submit: number
  readonly commitStatus: number
}

/** The timeouts used in Fabric's client samples. */
export const DEFAULT_TIMEOUTS: StepTimeouts = Object.freeze({
  evaluate: 5_000,
  endorse: 15_000,
  submit: 15_000,
  commitStatus: 60_000,
})

/** The options of a gateway. All have defaults. */
export interface GatewayOptions {
  readonly timeouts?: Partial<StepTimeouts>
  /** The channel used by `gateway.contract()`. Default: the only channel. */
  readonly channel?: string
  /**
   * Signs proposals and transactions in a format that an identity plugin provides, such as batched signatures. Every channel that the gateway
   * uses must have the format's capability. Default: ordinary signatures, which every channel accepts.
   */
  readonly signatureFormat?: Pick<SignatureFormat, 'signer'>
  readonly clock?: Clock
  readonly random?: Random
  /**
   * Decides whether a signature that looks like ECDSA with a high S is normalized. Default: the network's own for `network.gateway`, and
   * otherwise every such signature is.
   */
  readonly identityProvider?: IdentityProvider
}

/** The options of one transaction, passed as the last argument of `submit`, `evaluate` or `newProposal`. */
export interface CallOptions {
  /** Additional arguments of the chaincode function, appended to the positional ones. */
  readonly arguments?: readonly (string | Uint8Array)[]
  /**
   * Data that is passed to the chaincode but never written to the ledger. Unless `endorsingOrganizations` is set, it
   * goes to the client's organization first, and to others only if the transaction needs their endorsement.
   */
  readonly transient?: Readonly<Record<string, string | Uint8Array>>
  /** The MSP IDs of the endorsing organizations. Default: enough to satisfy the endorsement policy. */
  readonly endorsingOrganizations?: readonly string[]
  /**
   * Whether a Heddle gateway holds the proposal while a conflicting transaction is in flight, and holds later ones for this one. Turn it off
   * to provoke a conflict, or if the transaction will not be submitted at once. Default: true.
   */
  readonly avoidConflicts?: boolean
  /** How many times `submit` retries with a new proposal after a read conflict, after a random pause that doubles from 20 ms to 2 s. Default: 0. */
  readonly retryConflicts?: number
  /**
   * Names the operation, for `submit` and `submitAsync`. Of all calls with one key, channel and certificate, at most one takes effect, in
   * whichever process they are made. The others return its result. A call that fails, or is invalid, leaves the key free.
   */
  readonly idempotencyKey?: string
  /** Called before a call with `idempotencyKey` returns the result of another call. */
  readonly onRepetition?: (first: { readonly transactionId: string; readonly blockNumber: number }) => unknown
  /** Evaluates the function, in its current code, on the public state after this block. Default: the present. */
  readonly asOfBlock?: number
  /** Whether this call initializes a chaincode whose definition has `initRequired`. Default: false. */
  readonly isInit?: boolean
  /**
   * The nonce, from which the transaction ID is derived together with the identity. The ledger applies an ID only once, so at most one
   * call with a nonce takes effect. An invalid transaction uses up its nonce too, so prefer `idempotencyKey`. At least 16 bytes. Default: random.
   */
  readonly nonce?: Uint8Array
  readonly signal?: AbortSignal
}

/** The arguments of a chaincode function, optionally followed by options. */
export type CallArguments =
  | readonly (string | Uint8Array)[]
  | readonly [...arguments: (string | Uint8Array)[], options: CallOptions]

const MIN_NONCE_BYTES = 16
const CALL_OPTIONS = [
  'arguments',
  'transient',
  'endorsingOrganizations',
  'avoidConflicts',
  'retryConflicts',
  'idempotencyKey',
  'onRepetition',
  'asOfBlock',
  'isInit',
  'nonce',
  'signal',
]
/** The options that a method could not honor, with the methods that can. An evaluation has no conflicts, so it honors those about them. */
const NOT_HONORED = {
  submit: { asOfBlock: 'evaluate' },
  submitAsync: { asOfBlock: 'evaluate', retryConflicts: 'submit' },
  evaluate: { idempotencyKey: 'submit or submitAsync' },
  newProposal: { idempotencyKey: 'submit or submitAsync', retryConflicts: 'submit' },
} as const
const GATEWAY_OPTIONS = ['timeouts', 'channel', 'signatureFormat', 'clock', 'random', 'identityProvider', 'ended']

/** A parsed call. */
export interface Call {
  readonly name: string
  readonly args: readonly (string | Uint8Array)[]
  readonly options: CallOptions
  /** Set for one attempt of a call with an idempotency key. */
  readonly attempt?: { readonly nonce: Uint8Array; readonly decoration: readonly [name: string, value: Uint8Array] }
}

const NO_OPTIONS: CallOptions = Object.freeze({})

/**
 * @param prefix the contract prefix, for a chaincode with several contracts
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function parseCall(method: keyof typeof NOT_HONORED, name: string, given: CallArguments, prefix = ''): Call {
  if (typeof name !== 'string') throw badArgument(`the function's name must be a string, not ${typeof name}`)
  let options = NO_OPTIONS
  let args = given as readonly (string | Uint8Array)[]
  const last: unknown = given.at(-1)
  if (isPlainObject(last)) {
    options = last
    args = given.slice(0, -1) as (string | Uint8Array)[]
    checkOptions(method, options)
    if (options.arguments !== undefined) args = [...args, ...options.arguments]
  }
  for (let i = 0; i < args.length; i++) {
    const argument: unknown = args[i]
    if (!isText(argument))
      throw badArgument(
        `argument ${i + 1} of '${name}' must be a string or bytes, not ${kindOf(argument)}; convert it with String() or JSON.stringify()`,
      )
  }
  return { name: prefix + name, args, options }
}

/**
 * Rejects unknown options, so that a typo is not silently ignored.
 *
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function checkNames(what: string, options: object, known: readonly string[]): void {
  for (const key of Object.keys(options))
    if (!known.includes(key)) throw badArgument(`unknown ${what} option '${key}'; valid options: ${known.join(', ')}`)
}

/**
 * Validates call options, which may come from untyped JavaScript.
 *
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
function checkOptions(method: keyof typeof NOT_HONORED, options: CallOptions): void {
  checkNames('call', options, CALL_OPTIONS)
  const { arguments: args, transient, endorsingOrganizations, retryConflicts, idempotencyKey, nonce } = options
  if (args !== undefined && !Array.isArray(args)) throw badArgument('the option arguments must be a list of strings or bytes')
  if (transient !== undefined) {
    // The entries of a Map are not its properties, and would be left out.
    const isRecord = typeof transient === 'object' && transient !== null && !(Symbol.iterator in transient)
    if (!isRecord || !Object.values(transient).every(isText))
      throw badArgument('the option transient must be an object of strings or bytes')
  }
  if (endorsingOrganizations !== undefined) {
    const isList = Array.isArray(endorsingOrganizations) && endorsingOrganizations.length > 0
    if (!isList || !endorsingOrganizations.every((each) => typeof each === 'string'))
      throw badArgument('the option endorsingOrganizations must be a list of at least one MSP id')
  }
  if (retryConflicts !== undefined && !(Number.isSafeInteger(retryConflicts) && retryConflicts >= 0))
    throw badArgument('the option retryConflicts must be a non-negative integer')
  for (const name of ['isInit', 'avoidConflicts'] as const)
    if (options[name] !== undefined && typeof options[name] !== 'boolean')
      throw badArgument(`the option ${name} must be true or false`)
  if (nonce !== undefined && !(nonce instanceof Uint8Array && nonce.length >= MIN_NONCE_BYTES))
    throw badArgument(`the option nonce must be at least ${MIN_NONCE_BYTES} bytes`)
  if (nonce !== undefined && retryConflicts)
    throw badArgument('retryConflicts needs a new transaction ID for each attempt; omit the option nonce')
  if (idempotencyKey !== undefined && (typeof idempotencyKey !== 'string' || idempotencyKey === ''))
    throw badArgument('the option idempotencyKey must be a string that is not empty')
  if (idempotencyKey !== undefined && nonce !== undefined)
    throw badArgument('idempotencyKey determines the nonce; omit the option nonce')
  if (options.onRepetition !== undefined && typeof options.onRepetition !== 'function')
    throw badArgument('the option onRepetition must be a function')
  checkBlockNumber('asOfBlock', options.asOfBlock)
  checkSignal(options.signal)
  for (const [name, instead] of Object.entries(NOT_HONORED[method]))
    if (name === 'retryConflicts' ? retryConflicts : options[name as keyof CallOptions] !== undefined)
      throw badArgument(`${method} cannot honor the option ${name}; omit it, or call ${instead}`)
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
export function checkBlockNumber(name: string, value: unknown): void {
  if (value === undefined) return
  // Fabric's client takes a bigint, which would print like a valid number.
  if (typeof value !== 'number') throw badArgument(`${name} must be of type number, not ${typeof value}`)
  if (!Number.isSafeInteger(value) || value < 0) throw badArgument(`${name} must be a block number, not ${value}`)
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
export function checkSignal(signal: unknown): void {
  if (signal !== undefined && !(signal instanceof AbortSignal)) throw badArgument('the option signal must be an AbortSignal')
}

/**
 * Validates the bytes from which a step is restored.
 *
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function checkBytes(what: string, bytes: unknown): void {
  if (!(bytes instanceof Uint8Array))
    throw badArgument(`${what} must be restored from the bytes returned by getBytes(), not ${kindOf(bytes)}`)
}

/**
 * Rejects a missing signature, so that the gateway's signer never silently signs instead.
 *
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function checkSignature(signature: unknown): void {
  if (!(signature instanceof Uint8Array)) throw badArgument(`a signature must be bytes, not ${kindOf(signature)}`)
  if (signature.length === 0) throw badArgument('a signature must have at least one byte')
}

function kindOf(value: unknown): string {
  return value === null ? 'null' : typeof value
}

/** The longest delay of a Node.js timer: 2^31 - 1. */
const MAX_TIMEOUT_MS = 2_147_483_647

/**
 * Validates gateway settings, which may come from untyped JavaScript.
 *
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function checkGateway(identity: ClientIdentity, options: GatewayOptions): void {
  checkNames('gateway', options, GATEWAY_OPTIONS)
  const { timeouts = {}, signatureFormat } = options
  if (signatureFormat !== undefined && typeof signatureFormat?.signer !== 'function')
    throw badArgument('the option signatureFormat must be the format that a plugin exports, which has a function `signer`')
  if (typeof identity?.mspId !== 'string' || identity.mspId === '' || !(identity.identity instanceof Uint8Array))
    throw badArgument('an identity needs an mspId and the bytes of a SerializedIdentity')
  for (const [step, timeout] of Object.entries(timeouts)) {
    if (!Object.hasOwn(DEFAULT_TIMEOUTS, step))
      throw badArgument(`unknown step '${step}' in timeouts; valid steps: ${Object.keys(DEFAULT_TIMEOUTS).join(', ')}`)
    if (!(typeof timeout === 'number' && timeout > 0 && timeout <= MAX_TIMEOUT_MS))
      throw badArgument(`the ${step} timeout must be between 0 and ${MAX_TIMEOUT_MS} ms`)
  }
}

/**
 * Matches object literals from any realm. A Date, Map or ArrayBuffer is not options, but an argument that the caller
 * forgot to encode.
 */
function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

function isText(value: unknown): value is string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array
}

function badArgument(message: string): InstanceType<typeof GatewayError> {
  return new GatewayError('GATEWAY_BAD_ARGUMENT', message)
}
