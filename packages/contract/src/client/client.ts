import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import { mayDeclare } from '../calls/uses.ts'
import type { Definition, Signature } from '../definition.ts'
import { type BuiltInErrors, type ContractError, decodeReason } from '../errors.ts'
import { argumentJson, NotJsonError, parseJson, textOf } from '../values/json.ts'
import type { Input, Member, Output, Plain, Received } from '../values/schema.ts'
import { explain } from './explain.ts'
import { type BlockChanges, type ContractEvent, changesOf, eventsOf, type FeedHost, type UnreadableOption } from './feeds.ts'
import { type MaintenanceOptions, maintenanceClient } from './maintenance-client.ts'

/** What a gateway gives to a typed client. `ContractHost` of `@heddle/sdk/types` implements it, and supplies the exact types. */
export interface Host extends FeedHost {
  readonly raw: {
    evaluate(name: string, options: object): Promise<Uint8Array>
    submit(name: string, options: object): Promise<Uint8Array>
    submitAsync(
      name: string,
      options: object,
    ): Promise<{ getTransactionId(): string; getResult(): Uint8Array; getStatus(): unknown }>
    newProposal(name: string, options: object): unknown
  }
  /** Returns the message of the chaincode's response, if that is why a call failed. */
  refusalOf(error: unknown): { readonly message: string; readonly mspId: string; readonly isOwn: boolean } | undefined
  error(code: 'GATEWAY_BAD_ARGUMENT' | 'GATEWAY_BAD_RESULT', message: string): Error
  /** Exists only for its type. */
  readonly callOptions?: object
}

/** The name and the types of a contract, without its code. */
export interface ContractReference<Name extends string, Types> {
  readonly name: Name
  /** Exists only for its type. */
  readonly types?: Types
  /** Exists only for its type, which the gateway narrows to that of its own host. */
  readonly host?: unknown
  /** Called by `gateway.contract()`. */
  createClient(host: Host): ContractClient<Types, Extract<this['host'], Host>>
}

/** The values for a function's transient schemas `T`. A key is optional if its schema accepts `undefined`. */
export type TransientValues<T> = Plain<
  { readonly [K in keyof T as undefined extends Input<T[K]> ? never : K]: Input<T[K]> } & {
    readonly [K in keyof T]?: Input<T[K]>
  }
>

/** The parameters of a call of a function with the signature `S`. */
export type CallParameters<S, Options> =
  object extends TransientValues<Member<S, 'transient'>>
    ? [
        ...(undefined extends Input<Member<S, 'args'>> ? [args?: Input<Member<S, 'args'>>] : [args: Input<Member<S, 'args'>>]),
        options?: Options & { readonly transient?: 'transient' extends keyof S ? TransientValues<S['transient']> : never },
      ]
    : [args: Input<Member<S, 'args'>>, options: Options & { readonly transient: TransientValues<Member<S, 'transient'>> }]

/** The typed client of a contract. Its calls throw the errors of the gateway's own `Contract`. */
export interface ContractClient<
  Types,
  H extends Host,
  F = Member<Types, 'functions'>,
  Options = Omit<NonNullable<H['callOptions']>, 'arguments' | 'transient'>,
  FeedOptions = NonNullable<Parameters<H['writes']>[0]> & UnreadableOption,
  Errors = BuiltInErrors & { [N in keyof Member<Types, 'errors'>]: Received<Member<Types, 'errors'>[N]> },
> {
  /** Runs a read-only function on one peer. */
  readonly evaluate: {
    readonly [N in keyof F as F[N] extends { callableBy: unknown } ? never : F[N] extends { readOnly: true } ? N : never]: (
      ...call: CallParameters<F[N], Options>
    ) => Promise<Output<Member<F[N], 'returns'>>>
  }
  /** Endorses and submits a transaction, and waits for its commit. */
  readonly submit: {
    readonly [N in keyof F as F[N] extends { readOnly: true } | { callableBy: unknown } ? never : N]: (
      ...call: CallParameters<F[N], Options>
    ) => Promise<Output<Member<F[N], 'returns'>>>
  }
  /** Endorses and submits a transaction. Its result counts only if its status is successful. */
  readonly submitAsync: {
    readonly [N in keyof F as F[N] extends { readOnly: true } | { callableBy: unknown } ? never : N]: (
      ...call: CallParameters<F[N], Options>
    ) => Promise<
      Pick<Awaited<ReturnType<H['raw']['submitAsync']>>, 'getTransactionId' | 'getStatus'> & {
        getResult(): Output<Member<F[N], 'returns'>>
      }
    >
  }
  /** Creates a proposal, for running the steps separately or signing offline. Its result is JSON in bytes. */
  readonly newProposal: {
    readonly [N in keyof F]: (...call: CallParameters<F[N], Options>) => ReturnType<H['raw']['newProposal']>
  }
  /**
   * Adds the records that are older than an index to it, in as many transactions as that takes, and resolves with their number. It also
   * records the key fields of new tables on the ledger. Call it after each deployment. After a failure, the next call continues.
   */
  fillIndexes(options?: MaintenanceOptions): Promise<number>
  /** Moves the additions of all counters into their totals, which keeps reads fast, and resolves with their number. No sum changes. */
  foldCounters(options?: MaintenanceOptions): Promise<number>
  /** The untyped contract. */
  readonly raw: H['raw']
  /**
   * Streams the events of valid transactions in ledger order, each in its current version.
   *
   * @throws EventsError EVENTS_UNREADABLE for one that does not fit its schema, and the errors of the gateway's streams
   */
  events(options?: FeedOptions): AsyncIterableIterator<ContractEvent<Member<Types, 'events'>>>
  /**
   * Streams what each block did to the tables, with records in their current version. It reads blocks, so it does not call the contract. A
   * client from `contractReference` cannot do that, since it lacks the schemas. With `events: true`, the events of each
   * transaction follow its changes, so that one position serves both.
   *
   * @throws EventsError EVENTS_UNREADABLE for a record that does not fit its table, and the errors of the gateway's streams
   */
  changes<HasEvents extends boolean = false>(
    options?: FeedOptions & { readonly events?: HasEvents },
  ): AsyncIterableIterator<BlockChanges<Types, HasEvents>>
  /**
   * Tests whether a call failed with a declared or built-in error, or with the named one, which `error.reason` then holds.
   * `error.refusedBy` is the MSP ID of the peer that says so.
   */
  isError<N extends keyof Errors = keyof Errors>(
    error: unknown,
    name?: N,
  ): error is Error & {
    readonly refusedBy: string
    readonly reason: { [K in N]: { readonly name: K; readonly data: Errors[K] } }[N]
  }
}

/** The types of a contract for a client that cannot apply upgrades. The payload of an event that has some may be of an older version. */
export type ReferencedTypes<Types, E = Member<Types, 'events'>> = Omit<Types, 'events'> & {
  readonly events: { [N in keyof E]: E[N] extends { readonly upgrades: unknown } ? Schema<unknown> : E[N] }
}

/**
 * Refers to a contract by its type, so that a client loads neither its code nor its schemas. Use it too if the chaincode was deployed under
 * another name, which is then the second type argument. Without the schemas, the client has no `changes`, checks no payload of an event, and
 * reports each event that has a version above 1 as unreadable.
 *
 * ```ts
 * import type marbles from './contract.ts'
 * const client = gateway.contract(contractReference<typeof marbles>('marbles'))
 * ```
 */
export function contractReference<
  C extends { readonly types?: unknown },
  Name extends string = C extends { readonly name: infer N extends string } ? N : string,
>(chaincode: Name): ContractReference<Name, ReferencedTypes<NonNullable<C['types']>>> {
  return { name: chaincode, createClient: (host) => createClient(host) as never }
}

/** @param model undefined for a reference */
export function createClient(host: Host, model?: Definition): object {
  const { raw } = host
  const isError = (error: unknown, name?: string): error is Error & Pick<ContractError, 'reason'> => {
    const refusal = host.refusalOf(error)
    const reason = decodeReason(refusal?.message ?? '')
    if (refusal === undefined || reason === undefined) return false
    if (!refusal.isOwn && !mayDeclare(model, reason)) return false
    Object.assign(error as Error, { reason, refusedBy: refusal.mspId })
    return name === undefined || name === reason.name
  }
  const resultOf = (name: string, bytes: Uint8Array): unknown => {
    const result = bytes.length === 0 ? undefined : parseJson(textOf(bytes))
    if (result !== undefined || bytes.length === 0) return result
    throw host.error('GATEWAY_BAD_RESULT', `the result of '${name}' is not JSON, so the chaincode is not this contract`)
  }
  const badArgument = (message: string) => host.error('GATEWAY_BAD_ARGUMENT', message)
  const signatureOf = (name: string) => (model && Object.hasOwn(model.functions, name) ? model.functions[name] : undefined)
  const encode = (name: string, call: readonly unknown[]) => encodeCall(name, signatureOf(name), call, badArgument)
  const sending =
    (send: (name: string, options: object) => Promise<unknown>) =>
    async (name: string, ...call: unknown[]) => {
      try {
        return await send(name, encode(name, call))
      } catch (error) {
        if (isError(error)) explain(error, host.refusalOf(error)!.message, name, Object(call[1]).asOfBlock !== undefined)
        throw error
      }
    }
  const calls = (send: Parameters<typeof sending>[0]) => methods(sending(send))
  const evaluate = sending(async (name, options) => {
    const signature = signatureOf(name)
    if (signature !== undefined && !signature.readOnly)
      throw badArgument(
        `'${name}' is not readOnly, and evaluating it would write nothing; call submit.${name}(), or newProposal.${name}().evaluate() for a trial`,
      )
    return resultOf(name, await raw.evaluate(name, options))
  })
  const submit = sending(async (name, options) => resultOf(name, await raw.submit(name, options)))
  return {
    raw,
    isError,
    ...maintenanceClient(evaluate, submit, badArgument),
    evaluate: methods(evaluate),
    submit: methods(submit),
    submitAsync: calls(async (name, options) => {
      const submitted = await raw.submitAsync(name, options)
      return {
        getTransactionId: () => submitted.getTransactionId(),
        getStatus: () => submitted.getStatus(),
        getResult: () => resultOf(name, submitted.getResult()),
      }
    }),
    newProposal: methods((name, ...call) => raw.newProposal(name, encode(name, call))),
    events: (options?: object) => eventsOf(host, model, options),
    changes(options?: object) {
      if (model !== undefined) return changesOf(host, model, options)
      throw badArgument('changes() needs the schemas; pass the contract itself instead of a reference')
    },
  }
}

/** Returns an object with a method of every name, because a reference does not know the functions. */
function methods(call: (name: string, ...call: unknown[]) => unknown): object {
  const isFunction = (name: string | symbol): name is string => typeof name === 'string' && name !== 'then' && name !== 'toJSON'
  return new Proxy({}, { get: (_, name) => (isFunction(name) ? call.bind(undefined, name) : undefined) })
}

/**
 * Returns the options of the untyped call. The gateway checks their names, and this refuses whatever else of the call would be dropped.
 *
 * @param signature undefined if the client does not know the function
 */
function encodeCall(
  name: string,
  signature: Signature | undefined,
  [args, callOptions = {}, ...others]: readonly unknown[],
  refuse: (message: string) => Error,
): object {
  if (others.length > 0 || !isRecord(callOptions) || 'arguments' in callOptions)
    throw refuse(`'${name}' takes one argument, and then an object of options; put several values into one object`)
  const { transient, ...options } = callOptions as { transient?: object }
  if (transient !== undefined && !isRecord(transient))
    throw refuse('the option transient must be a plain object of values by key')
  const json = (value: unknown, key?: string): string => {
    try {
      return argumentJson(value)
    } catch (error) {
      if (!(error instanceof NotJsonError)) throw error
      const path = key === undefined ? ['args', ...error.path] : ['transient', key]
      throw refuse(`${path.join('.')}: ${error.message}`)
    }
  }
  const given = Object.entries(transient ?? {}).filter(([, value]) => value !== undefined)
  const declared = signature?.transient
  for (const [key] of given)
    if (declared !== undefined && !Object.hasOwn(declared, key))
      throw refuse(`'${name}' has no transient key '${key}'; valid keys: ${Object.keys(declared).join(', ')}`)
  return {
    ...options,
    arguments: args === undefined ? [] : [json(args)],
    ...(transient && { transient: Object.fromEntries(given.map(([key, value]) => [key, json(value, key)])) }),
  }
}

function isRecord(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]'
}
