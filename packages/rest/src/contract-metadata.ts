import { EvaluateError, type Gateway } from '@heddle/sdk'
import { isTooDeep } from './json.ts'
import { MAX_METADATA_BYTES } from './limits.ts'

/** A function of a contract. */
export interface ContractFunction {
  /** The name to call it by, with the contract's name unless that is the default contract. */
  readonly name: string
  readonly description: string | undefined
  /** Whether it is marked as a query. Otherwise it is meant to be submitted. */
  readonly isQuery: boolean
  /** Present if each argument is JSON text, even a string, as the contract says with `x-encoding`. */
  readonly isJson?: true
  /** `schema` is a JSON Schema, which may refer to `#/components/schemas/NAME`. */
  readonly parameters: readonly { readonly name: string; readonly schema: unknown; readonly isOptional?: true }[]
  /** The JSON Schema of its result, if the contract has one and encodes results as JSON. */
  readonly returns?: unknown
  /** The transient keys that it declares in the extension `x-transient`. Each value is JSON text that matches `schema`. */
  readonly transient: readonly { readonly name: string; readonly required: boolean; readonly schema: unknown }[]
}

export interface ContractMetadata {
  readonly functions: readonly ContractFunction[]
  /** The schemas that parameters refer to, by name. */
  readonly schemas: Readonly<Record<string, unknown>>
  /** The items of the extension `x-tables`, which are not checked. */
  readonly tables: readonly unknown[]
}

/** The contract that the contract APIs for Node, Go and Java all add to a chaincode. */
const SYSTEM_CONTRACT = 'org.hyperledger.fabric'

/** A contract's name is repeated for each of its functions. */
const MAX_NAME_CHARS = 256

/** The metadata as the contract APIs write it. Go calls the tags `tag`, and each API spells them differently. */
interface Document {
  readonly contracts: Record<
    string,
    {
      default?: boolean
      'x-encoding'?: unknown
      'x-tables'?: unknown
      contractInstance?: { default?: boolean }
      transactions?: readonly Transaction[]
    }
  >
  readonly components?: { readonly schemas?: Record<string, unknown> }
}

interface Transaction {
  readonly name: string
  readonly description?: unknown
  readonly tag?: readonly string[]
  readonly tags?: readonly string[]
  readonly parameters?: readonly { readonly name: string; readonly required?: unknown; readonly schema?: unknown }[]
  readonly returns?: unknown
  readonly 'x-transient'?: readonly { readonly name: string; readonly required?: unknown; readonly schema?: unknown }[]
}

/**
 * Queries a chaincode's metadata. Returns undefined if it has none or too much.
 *
 * @param onMissing is told why. A chaincode without metadata cannot be told from one whose function throws.
 * @throws EvaluateError if the chaincode has not answered, for example because it cannot be loaded
 */
export async function contractMetadata(
  gateway: Gateway,
  channel: string,
  chaincode: string,
  onMissing?: (reason: string) => void,
): Promise<ContractMetadata | undefined> {
  const missing = (reason: string): undefined => void onMissing?.(reason)
  let bytes: Uint8Array
  try {
    bytes = await gateway.channel(channel).contract(chaincode, SYSTEM_CONTRACT).evaluate('GetMetadata')
  } catch (error) {
    if (error instanceof EvaluateError && error.data.status !== undefined) return missing(error.message)
    throw error
  }
  if (bytes.length > MAX_METADATA_BYTES) return missing('its metadata is too large')
  try {
    const document = JSON.parse(Buffer.from(bytes).toString()) as Document
    return isTooDeep(document) ? missing('its metadata is nested too deeply') : parseMetadata(document)
  } catch {
    // A chaincode without the contract API may answer any function with anything.
    return missing('its answer is not the metadata of a contract')
  }
}

function parseMetadata({ contracts, components }: Document): ContractMetadata {
  const own = Object.entries(contracts).filter(([name]) => name !== SYSTEM_CONTRACT)
  const functions = own.flatMap(([contract, { transactions = [], ...marks }]) => {
    const isDefault = own.length === 1 || (marks.default ?? marks.contractInstance?.default) === true
    return transactions.map(
      ({ name, description, tag, tags = tag ?? [], parameters = [], returns, 'x-transient': transient = [] }) => ({
        name: (isDefault ? String(name) : `${contract.slice(0, MAX_NAME_CHARS)}:${name}`).toWellFormed(),
        description: typeof description === 'string' ? description : undefined,
        isQuery: tags.some((each) => /^evaluate/i.test(each)),
        ...(marks['x-encoding'] === 'json' && {
          isJson: true as const,
          returns: returns === undefined ? undefined : schemaOf(returns),
        }),
        parameters: parameters.map(({ name, required, schema }) => ({
          name: String(name),
          schema: schemaOf(schema),
          ...(required === false && { isOptional: true as const }),
        })),
        transient: transient.map(({ name, required, schema }) => ({
          name: String(name),
          required: required === true,
          schema: schemaOf(schema),
        })),
      }),
    )
  })
  return { functions, schemas: { ...components?.schemas }, tables: own.flatMap(([, contract]) => contract['x-tables'] ?? []) }
}

const schemaOf = (value: unknown): object => (typeof value === 'object' && value !== null && !Array.isArray(value) ? value : {})
