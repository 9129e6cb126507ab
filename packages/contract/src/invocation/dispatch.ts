import { CALL_PREFIX, SECRET, withReport } from '../calls/call-report.ts'
import { CalleeError } from '../calls/calls.ts'
import { createContext } from '../context.ts'
import type { Definition } from '../definition.ts'
import { builtInError, ContractError, encodeReason, type Issue } from '../errors.ts'
import { GET_METADATA, metadataOf } from '../metadata/metadata.ts'
import { MAINTENANCE } from '../tables/maintenance.ts'
import { checkRecordedKeys } from '../tables/recorded-keys.ts'
import { canonicalJson, parseJson, textOf } from '../values/json.ts'
import { accepts, decodeInput, encode, MAX_NAME_CHARS } from '../values/schema.ts'
import { deadlineMessage } from './deadline.ts'
import { EVALUATE_ONLY, hasPrivateTable, ignoredField } from './disclosure.ts'
import { finish } from './effects.ts'
import { isCalled } from './proposal.ts'
import type { Secret } from './secrets.ts'
import type { Stub } from './stub.ts'
import { Transaction } from './transaction.ts'

/** The size of an error's message as a JSON string. A longer one would be cut on its way to a remote client, so it fails in a test too. */
const MAX_ERROR_BYTES = 6 * 1024

type Response = { status: number; message: string; payload: Uint8Array }

/** A call of one of the contract's own functions. */
interface Request {
  readonly name: string
  /** The arguments after the name. */
  readonly texts: readonly string[]
  /** Whether it comes from `ctx.contracts` of another contract. */
  readonly isTyped: boolean
  /** The JSON of the secrets that such a caller has found in the argument. */
  readonly secrets?: string | undefined
}

const success = (json: string, message = ''): Response => ({ status: 200, message, payload: Buffer.from(json) })

/** Runs the function that an invocation names, and responds with the JSON of its result. The message of what it throws is for the client. */
export async function dispatch(definition: Definition, stub: Stub): Promise<Response> {
  const [qualified = '', ...texts] = stub.getStringArgs()
  if (qualified === GET_METADATA) return success(JSON.stringify(await metadataOf(definition)))
  const prefix = [CALL_PREFIX, `${definition.name}:`].find((each) => qualified.startsWith(each)) ?? ''
  const name = qualified.slice(prefix.length)
  const transaction = new Transaction(stub, definition.functions[name]?.readOnly === true)
  const seemsCalled = isCalled(stub, definition.name)
  if (seemsCalled !== false) transaction.isCalled = (await transaction.join())?.caller !== undefined || seemsCalled === true
  // A client could use a typed call to get past the guards for private data.
  const isTyped = prefix === CALL_PREFIX && transaction.isCalled
  // A typed call says whether its argument may derive from private data. For any other call, only the peer can tell.
  if (transaction.isCalled) {
    transaction.salts.hasMetOthers = true
    transaction.hasSecrets ||= isTyped ? texts[1] === SECRET : transaction.peer?.hasReadPrivateData !== false
    for (const text of isTyped ? texts.slice(3) : texts) transaction.salts.add(text)
  }
  try {
    if (Object.hasOwn(MAINTENANCE, qualified))
      return success(JSON.stringify(await MAINTENANCE[qualified]!(definition, transaction, texts[0])))
    if (!isTyped) return await call(definition, transaction, { name: prefix === CALL_PREFIX ? qualified : name, texts, isTyped })
    return await call(definition, transaction, { name, texts: texts[0] ? [texts[0]] : [], isTyped, secrets: texts[2] })
  } catch (thrown) {
    const error = await publicError(definition, thrown).catch((invalid: unknown) => invalid)
    if (!isTyped) throw error
    throw new Error(withReport(transaction, messageOf(error)), { cause: error })
  }
}

const messageOf = (error: unknown): string => String((error as Error | undefined)?.message ?? error)

async function publicError(definition: Definition, error: unknown): Promise<unknown> {
  if (error instanceof CalleeError) return error
  if (error instanceof ContractError) {
    const { name, data } = error.reason
    const schema = definition.errors?.[name]
    if (schema !== undefined) error.message = encodeReason(name, (await encode(schema, data, `error ${name}`)) || 'null')
    if (schema === undefined || Buffer.byteLength(JSON.stringify(error.message)) <= MAX_ERROR_BYTES) return error
    const issues = [{ path: [], message: `has more than ${MAX_ERROR_BYTES} bytes` }]
    return builtInError('InvalidOutput', { of: `error ${name}`, issues })
  }
  // The text may come from a client or from another chaincode, and must not pass for a declared error, even if a gateway shortens it.
  const message = messageOf(error)
  return message.startsWith('[') ? new Error(`Error: ${message}`, { cause: error }) : error
}

async function call(definition: Definition, transaction: Transaction, request: Request): Promise<Response> {
  const { functions } = definition
  const { name, texts, isTyped } = request
  if (!Object.hasOwn(functions, name)) throw builtInError('UnknownFunction', { functions: Object.keys(functions) })
  const called = functions[name]!
  if (called.callableBy !== undefined) checkCaller(called.callableBy, transaction)

  const refuse = (issues: readonly Issue[]) => builtInError('InvalidArguments', { issues })
  if (texts.length > (called.args ? 1 : 0))
    throw refuse([{ path: [], message: `${name} takes ${called.args ? 'one argument, as JSON' : 'no arguments'}` }])
  const isSecret = transaction.isCalled && transaction.hasSecrets
  const args = called.args && (await decodeInput(called.args, texts[0], isSecret, refuse))
  const isGuarded = hasPrivateTable(definition.tables)
  // A caller that was written for another version of this contract may rely on a field that this one ignores.
  const mayIgnore = texts[0] !== undefined && (isTyped || isGuarded) && !isJsonOf(args, texts[0])
  const field = mayIgnore ? await ignoredField(called.args!, texts[0]!) : undefined
  if (field !== undefined && (isTyped || !called.readOnly)) {
    const advice = isTyped ? 'or deploy the version that has it' : 'because every organization can read the argument'
    const path = [isSecret ? '*' : field.slice(0, MAX_NAME_CHARS)]
    throw refuse([{ path, message: `is not in the schema; remove it, ${advice}` }])
  }
  const { disclosure } = transaction
  disclosure.argument = texts[0] ?? ''
  disclosure.tracksRecords = !called.publishes && (!called.readOnly || transaction.isCalled)
  if (request.secrets) disclosure.adopt(parseJson(request.secrets) as Secret[])
  const transient: Record<string, unknown> = {}
  for (const [key, schema] of Object.entries(called.transient ?? {})) {
    const bytes = transaction.stub.getTransient().get(key)
    transient[key] = await decodeInput(schema, bytes && textOf(bytes), true, (issues) =>
      builtInError('InvalidTransient', { issues: issues.map(({ path, message }) => ({ path: [key, ...path], message })) }),
    )
    // A single transient value is often an ID, which the call may use in public too.
    if (!called.publishes && typeof transient[key] === 'object') disclosure.add(transient[key], `the transient value ${key}`)
  }

  let result: unknown
  try {
    result = await called.run(createContext(definition, transaction, transient), args)
  } catch (error) {
    await transaction.settle()
    await checkRecordedKeys(definition, transaction)
    // An access check without `await` explains the failure better than what the call ran into without it.
    const isDeclared = (each: unknown) =>
      each instanceof CalleeError || (each instanceof ContractError && Object.hasOwn(definition.errors ?? {}, each.reason.name))
    throw [error, ...transaction.refusals].find(isDeclared) ?? error
  }
  await transaction.settle()
  await checkRecordedKeys(definition, transaction)
  const finishing = finish(transaction)
  if (finishing !== undefined) await finishing

  const of = `the result of ${name}`
  if (called.returns === undefined && result !== undefined)
    throw builtInError('InvalidOutput', { of, issues: [{ path: [], message: 'has no schema; declare `returns`' }] })
  const json = called.returns === undefined ? '' : await encode(called.returns, result, of)
  // Beside a private table, a query may be submitted only if nothing suggests that it has to do with private data.
  const isSuspect = isGuarded && (disclosure.hasTouched || field !== undefined || transaction.stub.getTransient().size > 0)
  const isEvaluateOnly =
    !called.publishes &&
    ((called.readOnly === true && (disclosure.hasRead || isSuspect)) || disclosure.check(transaction, [texts[0], args], json))
  // The result of a callee is not in the block, whereas its deadline must reach the orderers.
  const deadline = isEvaluateOnly && !transaction.isCalled ? undefined : deadlineMessage(transaction)
  const message = deadline ?? (isEvaluateOnly ? EVALUATE_ONLY : '')
  if (!isTyped) return success(json, message)
  const isTransformed = called.returns !== undefined && !accepts(called.returns, json === '' ? undefined : parseJson(json))
  const ofResult = { isTransformed, isEvaluateOnly, secrets: disclosure.passedIn(json) }
  return success(withReport(transaction, json, ofResult), message)
}

/** @throws ContractError NotCallable */
function checkCaller(callableBy: readonly string[], { isCalled, peer }: Transaction): void {
  if (isCalled && peer === undefined) throw builtInError('NotCallable', { callableBy, isCallerUnknown: true })
  if (!callableBy.includes(peer?.caller ?? '')) throw builtInError('NotCallable', { callableBy })
}

/** Whether a schema has returned exactly what it was given, and so has dropped no field. */
function isJsonOf(value: unknown, json: string): boolean {
  try {
    return canonicalJson(value) === json
  } catch {
    return false
  }
}
