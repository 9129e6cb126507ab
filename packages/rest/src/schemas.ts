// The JSON Schemas of requests and responses. Requests are validated against them, and both appear in the OpenAPI document.

import { MAX_CALL_ITEMS } from './limits.ts'

type Schema = Readonly<Record<string, unknown>>

export const text = (description: string, more: Schema = {}): Schema => ({ type: 'string', description, ...more })
export const count = (description: string, more: Schema = {}): Schema => ({
  type: 'integer',
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
  description,
  ...more,
})
export const list = (items: Schema): Schema => ({ type: 'array', items })
export const object = (properties: Readonly<Record<string, Schema>>, required: readonly string[] = []): Schema => ({
  type: 'object',
  properties,
  required,
})

/** An object that rejects unknown names. Fastify would silently drop them for `additionalProperties: false`. */
export const strict = (properties: Readonly<Record<string, Schema>>, required: readonly string[] = []): Schema => ({
  ...object(properties, required),
  propertyNames: Object.keys(properties).length > 0 && { enum: Object.keys(properties) },
})

const STRING = { type: 'string' }
const INTEGER = { type: 'integer' }
const BOOLEAN = { type: 'boolean' }

export const CHANNEL = { channel: text('The name of the channel.') }
export const CHAINCODE_NAME = /^[a-zA-Z0-9_-]+$/
export const CHAINCODE = { ...CHANNEL, chaincode: text('The name of the chaincode.', { pattern: CHAINCODE_NAME.source }) }
export const TRANSACTION = { ...CHANNEL, id: text('The transaction ID.') }

const POSITION = object({ blockNumber: INTEGER, txNumber: INTEGER })

const VALUE = object(
  {
    size: count('The length of the whole value, in bytes.'),
    text: text('The value, if it is text.'),
    base64: text('The value, if it is not text.'),
    truncated: { ...BOOLEAN, description: 'Present if only the start of the value is given.' },
    decoded: { description: 'In a transaction, the content of an argument or value of `_lifecycle`.' },
  },
  ['size'],
)

export const RESULT = {
  ...VALUE,
  description: "The chaincode's result.",
  properties: {
    ...(VALUE.properties as Schema),
    json: { description: 'The parsed value, if it is JSON without inexact numbers, very deep nesting or very many objects.' },
  },
}

/** Returns the schema of a call's body, given those of its arguments and its transient data. */
export const callBody = (args: Schema = { type: 'array', items: {} }, transient: Schema = {}): Schema =>
  strict({
    args: {
      ...args,
      maxItems: args.maxItems ?? MAX_CALL_ITEMS,
      description: 'A string is passed as it is, and any other value as JSON.',
    },
    transient: {
      ...transient,
      type: 'object',
      additionalProperties: true,
      maxProperties: MAX_CALL_ITEMS,
      description: 'Data for the chaincode that is not written to the ledger.',
    },
    encoding: text('With `base64`, all arguments and transient values are strings of encoded bytes.', {
      enum: ['utf8', 'base64'],
    }),
    endorsingOrganizations: {
      ...list(STRING),
      minItems: 1,
      maxItems: MAX_CALL_ITEMS,
      description: 'MSP IDs. Default: those that the policies need.',
    },
    avoidConflicts: { ...BOOLEAN, description: 'If false, the gateway does not hold the call for conflicting transactions.' },
    asOfBlock: { ...INTEGER, minimum: 0, description: 'Only for a query: reads the public state after this block.' },
    isInit: { ...BOOLEAN, description: 'Initializes a chaincode whose definition requires it.' },
  })

export const SUBMITTED = object({ transactionId: STRING, blockNumber: INTEGER, result: RESULT }, ['transactionId'])
export const COMMIT_STATUS = object({
  transactionId: STRING,
  blockNumber: INTEGER,
  code: INTEGER,
  status: STRING,
  successful: BOOLEAN,
})

const IDENTITY = object({ mspId: STRING, name: STRING })
const KEY = { chaincode: STRING, collection: STRING, key: STRING, isHash: BOOLEAN }
const BLOCK_FIELDS = {
  number: INTEGER,
  hash: STRING,
  transactions: INTEGER,
  invalid: INTEGER,
  conflicts: INTEGER,
  isConfig: BOOLEAN,
  timestamp: STRING,
}
const TRANSACTION_FIELDS = {
  blockNumber: INTEGER,
  txNumber: INTEGER,
  transactionId: STRING,
  type: STRING,
  status: text('The name of the validation code.'),
  timestamp: STRING,
  creator: IDENTITY,
  chaincode: STRING,
  function: STRING,
}

export const BLOCK_SUMMARY = object(BLOCK_FIELDS)
export const BLOCK_VIEW = object({
  ...BLOCK_FIELDS,
  previousHash: STRING,
  dataHash: STRING,
  size: INTEGER,
  signers: list(IDENTITY),
  page: list(object(TRANSACTION_FIELDS)),
})
export const TRANSACTION_VIEW = object({
  ...TRANSACTION_FIELDS,
  size: INTEGER,
  arguments: list(VALUE),
  endorsers: list(IDENTITY),
  result: VALUE,
  event: object({ name: STRING, payload: VALUE }),
  reads: list(object({ ...KEY, version: POSITION })),
  ranges: list(object({ chaincode: STRING, startKey: STRING, endKey: STRING })),
  writes: list(object({ ...KEY, kind: STRING, before: { ...VALUE, type: ['object', 'null'] }, after: VALUE, valueHash: STRING })),
  configChanges: list(object({ path: STRING, before: {}, after: {} })),
  omitted: count('The number of list items that were left out.'),
  decodeError: STRING,
  failure: object({ summary: STRING, conflict: { type: 'object' }, policy: { type: 'object' }, original: POSITION }),
})
export const CHANNEL_VIEW = object({
  name: STRING,
  height: INTEGER,
  firstBlock: INTEGER,
  consensus: STRING,
  organizations: list(STRING),
  ordererOrganizations: list(STRING),
})
export const CHAINCODE_VIEW = object({ name: STRING, version: STRING, sequence: INTEGER, collections: list(STRING) })
export const DEFINITION_VIEW = object({
  name: STRING,
  version: STRING,
  sequence: INTEGER,
  initRequired: BOOLEAN,
  endorsement: text('A signature policy, or the path of a channel policy.'),
  channelPolicy: text('What that channel policy requires now.'),
  collections: list(
    object({
      name: STRING,
      policy: STRING,
      endorsement: STRING,
      requiredPeerCount: INTEGER,
      maxPeerCount: INTEGER,
      blockToLive: INTEGER,
      memberOnlyRead: BOOLEAN,
      memberOnlyWrite: BOOLEAN,
    }),
  ),
  omittedCollections: count('The number of collections after the first 100.'),
})
export const FUNCTION_VIEW = object({
  name: STRING,
  description: STRING,
  isQuery: BOOLEAN,
  isJson: BOOLEAN,
  parameters: list(object({ name: STRING, schema: {}, isOptional: BOOLEAN })),
  returns: {},
  transient: list(object({ name: STRING, required: BOOLEAN, schema: {} })),
})

export const ENTRY = object({ key: STRING, value: VALUE, version: POSITION })
const BOOKMARK = text('Pass it to get the next page. Absent after the last page.')
export const TRANSACTION_PAGE = object({ transactions: list(object(TRANSACTION_FIELDS)), bookmark: BOOKMARK })
export const STATE_PAGE = object({
  entries: list(ENTRY),
  bookmark: BOOKMARK,
  statistics: object({ index: STRING, examined: INTEGER }),
})
export const HISTORY_PAGE = object({
  changes: list(object({ transactionId: STRING, timestamp: STRING, value: VALUE })),
  bookmark: BOOKMARK,
  firstBlock: { ...INTEGER, description: 'Present if the peer lacks the blocks before this one, and therefore their changes.' },
})

const PROBLEM = object(
  {
    title: STRING,
    status: INTEGER,
    detail: STRING,
    code: text("Heddle's stable error code."),
    duty: text('What the caller should do.', {
      enum: ['retry', 'ask-status', 'fix-input', 'fix-config', 'fix-chaincode', 'tell-operator'],
    }),
    transactionId: STRING,
    blockNumber: INTEGER,
    conflict: { type: 'object', description: 'For a read conflict, the key and the transaction that changed it.' },
    details: list(object({ node: STRING, mspId: STRING, code: STRING, message: STRING })),
  },
  ['status', 'detail', 'code', 'duty'],
)

/** Returns the schema of a route. Client generators name their methods after `operationId`. Every route can fail with a problem. */
export function route(
  operationId: string,
  summary: string,
  params: Readonly<Record<string, Schema>>,
  response: Schema,
  more: Schema = {},
) {
  const problem = { description: 'An error.', content: { 'application/problem+json': { schema: PROBLEM } } }
  return {
    schema: {
      operationId,
      summary,
      params: object(params, Object.keys(params)),
      ...more,
      response: { 200: { description: 'Success.', ...response }, ...(more.response as Schema), default: problem },
    },
  }
}
