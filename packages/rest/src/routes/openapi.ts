import { setImmediate } from 'node:timers/promises'
import swagger from '@fastify/swagger'
import { HeddleError } from '@heddle/sdk'
import type { FastifyInstance } from 'fastify'
import type { Caller, CallerOf } from '../caller.ts'
import { type ContractMetadata, contractMetadata } from '../contract-metadata.ts'
import { MAX_DOCUMENTED_CHAINCODES, MAX_DOCUMENTED_FUNCTIONS } from '../limits.ts'
import { callBody, object } from '../schemas.ts'

interface Operation {
  readonly parameters: readonly { readonly in: string }[]
  readonly responses: unknown
}

interface Document {
  readonly paths: Record<string, { readonly post: Operation }>
  readonly components: { readonly schemas: Record<string, unknown> }
}

/** Serves the OpenAPI document. It must be called before the routes that it describes are added. */
export async function openApiRoute(app: FastifyInstance, callerOf: CallerOf): Promise<void> {
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: { title: 'Heddle REST gateway', version: '1' },
      components: { securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } } },
      security: [{ bearer: [] }],
    },
  })
  app.get('/openapi.json', { schema: { hide: true } }, async (request) => {
    const document = structuredClone(app.swagger()) as unknown as Document
    const caller = callerOf(request)
    let room = MAX_DOCUMENTED_FUNCTIONS
    for (const { channel, chaincode, metadata } of await contractsOf(caller)) {
      if (metadata === undefined || metadata.functions.length > room) continue
      room -= metadata.functions.length
      addContract(document, app.prefix, channel, chaincode, metadata)
      await setImmediate()
    }
    return document
  })
}

async function contractsOf(caller: Caller) {
  if (caller.identity === undefined) return []
  const defined = await Promise.all(
    caller.channels().map(async (channel) => {
      const chaincodes = await caller.inspect(channel, 'qscc/GetChainInfo').chaincodes()
      return chaincodes.map(({ name }) => ({ channel, chaincode: name }))
    }),
  )
  return Promise.all(
    defined
      .flat()
      .slice(0, MAX_DOCUMENTED_CHAINCODES)
      .map(async (each) => ({
        ...each,
        metadata: await contractMetadata(caller.gateway(), each.channel, each.chaincode).catch(unlessChaincodeFails),
      })),
  )
}

/** One chaincode that cannot be reached must not take the others out of the document. */
function unlessChaincodeFails(error: unknown): undefined {
  if (!(error instanceof HeddleError)) throw error
}

/** Adds a path for each function, as a copy of the general one with typed arguments and transient keys. */
function addContract(document: Document, prefix: string, channel: string, chaincode: string, metadata: ContractMetadata): void {
  // The schemas of different chaincodes may have the same names. An `$id` would change the base of their references.
  const scope = `${channel}.${chaincode}.`
  const scoped = (schema: unknown): Record<string, unknown> =>
    JSON.parse(JSON.stringify(schema), (key, value) => {
      if (typeof value !== 'string') return value
      if (key === '$id') return undefined
      if (key !== '$ref') return value
      // A reference within an inline schema, such as a recursive one, would dangle in this document.
      const target = value.split('/').at(-1)!
      return Object.hasOwn(metadata.schemas, target) ? `#/components/schemas/${scope}${target}` : undefined
    })
  for (const [name, schema] of Object.entries(metadata.schemas)) document.components.schemas[scope + name] = scoped(schema)
  for (const { name, description, isQuery, isJson, parameters, returns, transient } of metadata.functions) {
    const verb = isQuery ? 'evaluate' : 'submit'
    const general = document.paths[`${prefix}/channels/{channel}/chaincodes/{chaincode}/${verb}/{function}`]!.post
    const prefixItems = parameters.map((each) => ({
      title: each.name,
      ...(isJson ? asJsonText(scoped(each.schema)) : scoped(each.schema)),
    }))
    const minItems = parameters.findLastIndex(({ isOptional }) => !isOptional) + 1
    // The metadata of a JavaScript contract lists no parameters, whatever the function takes.
    const args = prefixItems.length === 0 ? undefined : { type: 'array', prefixItems, minItems, maxItems: prefixItems.length }
    const keys = Object.fromEntries(transient.map((each) => [each.name, asJsonText(scoped(each.schema))]))
    const required = [...new Set(transient.filter((each) => each.required).map((each) => each.name))]
    const fields = [...(minItems > 0 ? ['args'] : []), ...(required.length > 0 ? ['transient'] : [])]
    const schema = { ...callBody(args, object(keys, required)), required: fields }
    const post = {
      ...general,
      // Channel and chaincode names cannot contain a slash, so the ID is unique.
      operationId: `${channel}/${chaincode}/${name}`,
      summary: name,
      description,
      tags: [`${chaincode} on ${channel}`],
      parameters: general.parameters.filter((each) => each.in !== 'path'),
      requestBody: { required: fields.length > 0, content: { 'application/json': { schema } } },
      responses: returns === undefined ? general.responses : withResult(general.responses, scoped(returns)),
    }
    document.paths[`${prefix}/channels/${channel}/chaincodes/${chaincode}/${verb}/${encodeURIComponent(name)}`] = { post }
  }
}

/** Gives a schema to `result.json` in each successful response. */
function withResult(responses: unknown, schema: object): unknown {
  return JSON.parse(JSON.stringify(responses), (key, value) => (key === 'json' ? { ...value, ...schema } : value))
}

/** The gateway passes a string as it is, so the caller has to write the JSON text of any value that may be a string. */
function asJsonText(schema: Record<string, unknown>): Record<string, unknown> {
  if (typeof schema.type === 'string' && schema.type !== 'string') return schema
  // Digits without quotes are the JSON text of an integer.
  if (schema.format === 'bigint') return schema
  const description = 'JSON text. A string includes its quotes.'
  return { type: 'string', description, contentMediaType: 'application/json', contentSchema: schema }
}
