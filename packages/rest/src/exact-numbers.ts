// No number in a request is rounded. It reaches the chaincode with the digits that the caller sent, or the call is refused.

import type { Gateway } from '@heddle/sdk'
import type { FastifyInstance } from 'fastify'
import { contractMetadata } from './contract-metadata.ts'
import { RestError } from './errors.ts'
import { hasLongNumber, isRawJSON, isRounded, isTooDeep, longNumbersIn, parseExactly } from './json.ts'
import { MAX_JSON_DEPTH } from './limits.ts'

/** Makes the routes of a scope parse their bodies with `parseExactly`, after Fastify's own checks. */
export function parseBodiesExactly(app: FastifyInstance): void {
  const { onProtoPoisoning = 'error', onConstructorPoisoning = 'error' } = app.initialConfig
  const parse = app.getDefaultJsonParser(onProtoPoisoning, onConstructorPoisoning)
  app.removeContentTypeParser('application/json')
  app.addContentTypeParser<string>('application/json', { parseAs: 'string' }, (request, text, done) => {
    void parse(request, text, (error, body) => {
      if (error !== null || !hasLongNumber(text)) return done(error, body)
      // Parsing it again would overflow the stack.
      if (isTooDeep(body, -BODY_DEPTH)) return done(tooDeep('the body'))
      // Fastify's parser skips a byte order mark, which counts as a space here.
      done(null, parseExactly(text.trimStart()))
    })
  })
}

/** An integer beyond 2^53 may have been rounded by its sender already. An exponent shows that the sender means a double. */
const isInexact = (literal: string): boolean => /^-?\d+$/.test(literal) || isRounded(literal)

/** The levels of a body above an argument. */
const BODY_DEPTH = 2

const tooDeep = (what: string) => new RestError('REST_BAD_REQUEST', `${what} is nested more than ${MAX_JSON_DEPTH} levels deep`)

/**
 * Checks the values of a call. Only a typed contract gets a number that a double cannot hold, because it reads that as a bigint or refuses it.
 * Any other chaincode might round it.
 *
 * @throws RestError REST_BAD_REQUEST
 */
export async function checkValues(
  gateway: () => Gateway,
  { channel, chaincode }: { readonly channel: string; readonly chaincode: string },
  { args = [], transient = {} }: { readonly args?: readonly unknown[]; readonly transient?: object },
): Promise<void> {
  if (isRawJSON(transient)) throw new RestError('REST_BAD_REQUEST', 'transient must be an object')
  const values = [
    ...args.map((value, i) => [`argument ${i + 1}`, value] as const),
    ...Object.entries(transient).map(([name, value]) => [`the transient value ${name}`, value] as const),
  ]
  for (const [what, value] of values) if (isTooDeep(value)) throw tooDeep(what)
  const [inexact] = values.find(([, value]) => longNumbersIn(value).some(isInexact)) ?? []
  if (inexact === undefined) return
  const { functions = [] } = (await contractMetadata(gateway(), channel, chaincode)) ?? {}
  if (!functions.some(({ isJson }) => isJson))
    throw new RestError(
      'REST_BAD_REQUEST',
      `${inexact} has a number that is too large or too long to be exact; send it as a string`,
    )
}
