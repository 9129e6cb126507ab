import { createContext } from './context.ts'
import type { Definition } from './definition.ts'
import { EVALUATE_ONLY, hasPrivateTable, ignoredField } from './disclosure.ts'
import { builtInError, ContractError, encodeReason, type Issue } from './errors.ts'
import { textOf } from './json.ts'
import { MAINTENANCE } from './maintenance.ts'
import { GET_METADATA, metadataOf } from './metadata.ts'
import { checkRecordedKeys } from './recorded-keys.ts'
import { decodeInput, encode, MAX_NAME_CHARS } from './schema.ts'
import type { Stub } from './stub.ts'
import { Transaction } from './transaction.ts'

/** The size of an error's message as a JSON string. A longer one would be cut on its way to a remote client, so it fails in a test too. */
const MAX_ERROR_BYTES = 6 * 1024

type Response = { status: number; message: string; payload: Uint8Array }

const success = (json: string, message = ''): Response => ({ status: 200, message, payload: Buffer.from(json) })

/** Runs the function that an invocation names, and responds with the JSON of its result. The message of what it throws is for the client. */
export async function dispatch(definition: Definition, stub: Stub): Promise<Response> {
  try {
    return await call(definition, stub)
  } catch (error) {
    if (error instanceof ContractError) {
      const { name, data } = error.reason
      const schema = definition.errors?.[name]
      if (schema !== undefined) error.message = encodeReason(name, (await encode(schema, data, `error ${name}`)) || 'null')
      if (schema === undefined || Buffer.byteLength(JSON.stringify(error.message)) <= MAX_ERROR_BYTES) throw error
      const issues = [{ path: [], message: `has more than ${MAX_ERROR_BYTES} bytes` }]
      throw builtInError('InvalidOutput', { of: `error ${name}`, issues })
    }
    // The text may come from a client or from another chaincode, and must not pass for a declared error, even if a gateway shortens it.
    const message = String((error as Error | undefined)?.message ?? error)
    throw message.startsWith('[') ? new Error(`Error: ${message}`, { cause: error }) : error
  }
}

async function call(definition: Definition, stub: Stub): Promise<Response> {
  const { functions } = definition
  const [qualified = '', ...texts] = stub.getStringArgs()
  if (qualified === GET_METADATA) return success(JSON.stringify(await metadataOf(definition)))
  if (Object.hasOwn(MAINTENANCE, qualified))
    return success(JSON.stringify(await MAINTENANCE[qualified]!(definition, new Transaction(stub, false), texts[0])))
  const name = qualified.startsWith(`${definition.name}:`) ? qualified.slice(definition.name.length + 1) : qualified
  if (!Object.hasOwn(functions, name)) throw builtInError('UnknownFunction', { functions: Object.keys(functions) })
  const called = functions[name]!

  const refuse = (issues: readonly Issue[]) => builtInError('InvalidArguments', { issues })
  if (texts.length > (called.args ? 1 : 0))
    throw refuse([{ path: [], message: `${name} takes ${called.args ? 'one argument, as JSON' : 'no arguments'}` }])
  const args = called.args && (await decodeInput(called.args, texts[0], false, refuse))
  const isGuarded = hasPrivateTable(definition)
  if (isGuarded && !called.readOnly && texts[0] !== undefined) {
    const field = await ignoredField(called.args!, texts[0])
    const message = 'is not in the schema; remove it, because every organization can read the argument'
    if (field !== undefined) throw refuse([{ path: [field.slice(0, MAX_NAME_CHARS)], message }])
  }
  const transient: Record<string, unknown> = {}
  for (const [key, schema] of Object.entries(called.transient ?? {})) {
    const bytes = stub.getTransient().get(key)
    transient[key] = await decodeInput(schema, bytes && textOf(bytes), true, (issues) =>
      builtInError('InvalidTransient', { issues: issues.map(({ path, message }) => ({ path: [key, ...path], message })) }),
    )
  }

  const transaction = new Transaction(stub, called.readOnly === true)
  let result: unknown
  try {
    result = await called.run(createContext(definition, transaction, transient), args)
  } catch (error) {
    await transaction.settle()
    await checkRecordedKeys(definition, transaction)
    // An access check without `await` explains the failure better than what the call ran into without it.
    const isDeclared = (each: unknown) =>
      each instanceof ContractError && Object.hasOwn(definition.errors ?? {}, each.reason.name)
    throw [error, ...transaction.refusals].find(isDeclared) ?? error
  }
  await transaction.settle()
  await checkRecordedKeys(definition, transaction)
  transaction.finish()
  const of = `the result of ${name}`
  const message = isGuarded && called.readOnly ? EVALUATE_ONLY : ''
  if (called.returns !== undefined) return success(await encode(called.returns, result, of), message)
  if (result === undefined) return success('', message)
  throw builtInError('InvalidOutput', { of, issues: [{ path: [], message: 'has no schema; declare `returns`' }] })
}
