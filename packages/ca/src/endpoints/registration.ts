import { randomBytes } from 'node:crypto'
import { messageOf } from '@heddle/api/utilities'
import { Code, Failure, forbidden } from '../failure.ts'
import { QueueFullError } from '../identity/secret.ts'
import { MAX_ATTRIBUTE_BYTES, MAX_ID_LENGTH, MAX_SECRET_LENGTH } from '../limits.ts'
import type { Attribute, Identity } from '../registry/records.ts'
import { refusalOfAttributes, withFixed } from '../rules/attributes.ts'
import type { Fields } from './body.ts'
import { type CaContext, type Call, type Caller, checkAffiliation, checkType } from './call.ts'
import type { Reply } from './reply.ts'

interface RegistrationRequest {
  readonly id: string
  readonly type: string
  readonly affiliation: string
  readonly attributes: readonly Attribute[]
  readonly maxEnrollments: number
  readonly secret: string
}

/** POST register. */
export async function register(call: Call): Promise<Reply> {
  const body = call.requiredBody
  const caller = call.byToken()
  const { identity, secret } = await registerIdentity(call, caller, body)
  return { status: 201, result: { secret }, location: locationOf(identity) }
}

export function locationOf({ id }: Identity): string {
  return `/api/v1/identities/${encodeURIComponent(id)}`
}

/**
 * Registers the identity described in a body, if the caller is authorized (lib/serverregister.go).
 *
 * @returns the identity and its secret, which is generated if none was given
 */
export async function registerIdentity(
  call: Call,
  caller: Caller,
  body: Fields,
): Promise<{ identity: Identity; secret: string }> {
  const { context } = call
  const request = read(body, caller)
  const { id, type, affiliation, attributes, secret } = request
  try {
    checkType(caller, type)
    checkAffiliation(caller, affiliation)
    if (affiliation !== '' && !context.registry.affiliations.has(affiliation))
      throw forbidden(Code.GETTING_AFFILIATION, `there is no affiliation '${affiliation}'`)
    const refusal = refusalOfAttributes(attributes, undefined, caller.identity)
    if (refusal !== undefined) throw forbidden(Code.REGISTER_ATTRIBUTE, refusal)
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    throw forbidden(Code.REGISTRATION, `registration of '${id}' by '${caller.identity.id}' failed: ${messageOf(error)}`)
  }
  const maxEnrollments = enrollmentsOf(request.maxEnrollments, context)
  checkIsFree(context, id)
  const hashed = await hash(context, secret)
  // While the secret was being hashed, the name may have been registered or the registrar revoked.
  checkIsFree(context, id)
  const registrar = context.registry.identities.get(caller.identity.id)
  if (registrar === undefined || registrar.revoked)
    throw forbidden(Code.REGISTRATION, `'${caller.identity.id}' may no longer register identities`)
  const identity: Identity = {
    id,
    type,
    affiliation,
    attributes: withFixed(attributes, { id, type, affiliation }),
    maxEnrolments: maxEnrollments,
    enrolments: 0,
    revoked: false,
    incorrect: 0,
    secret: hashed,
  }
  await context.registry.change({ t: 'identity', v: identity })
  context.logger.info({ id, type, affiliation, by: caller.identity.id }, 'an identity was registered')
  return { identity, secret }
}

/** @throws Failure 503 */
export async function hash({ hasher }: CaContext, secret: string) {
  try {
    return await hasher.hash(secret)
  } catch (error) {
    if (error instanceof QueueFullError)
      throw new Failure(503, Code.UNKNOWN, 'too many concurrent secret checks (limits.waiting), try again later')
    throw error
  }
}

/** @throws Failure 400 if the secret is too long to be used */
export function checkSecret(secret: string): void {
  if (secret.length > MAX_SECRET_LENGTH)
    throw new Failure(400, Code.BAD_BODY, `a secret must not exceed ${MAX_SECRET_LENGTH} characters`)
}

/** @throws Failure 400 */
export function checkAttributeSize(attributes: readonly Attribute[]): void {
  if (JSON.stringify(attributes).length > MAX_ATTRIBUTE_BYTES)
    throw new Failure(400, Code.BAD_BODY, `the attributes of an identity must not exceed ${MAX_ATTRIBUTE_BYTES} bytes`)
}

function read(body: Fields, caller: Caller): RegistrationRequest {
  const { identity } = caller
  const id = body.text('id')
  if (id === '') throw new Failure(400, Code.ADD_IDENTITY, "Missing 'ID' in request to add a new identity")
  if (id.length > MAX_ID_LENGTH || /\p{Cc}/u.test(id))
    throw new Failure(400, Code.BAD_BODY, `an enrollment ID must consist of at most ${MAX_ID_LENGTH} printable characters`)
  const affiliation = body.text('affiliation')
  const type = body.text('type', 64)
  const attributes = body.attributes('attrs')
  checkAttributeSize(attributes)
  const given = body.text('secret', 10_000)
  checkSecret(given)
  return {
    id,
    type: type === '' ? identity.type : type,
    // A dot means the root affiliation, and an empty string means the registrar's.
    affiliation: affiliation === '' ? identity.affiliation : affiliation === '.' ? '' : affiliation,
    attributes,
    maxEnrollments: body.integer('max_enrollments'),
    secret: given === '' ? randomBytes(18).toString('base64url') : given,
  }
}

function checkIsFree({ registry: { identities } }: CaContext, id: string): void {
  if (identities.has(id)) throw new Failure(409, Code.DUPLICATE_IDENTITY, `Identity '${id}' is already registered`)
}

/** Returns the enrollment limit to grant under the service's limit. A request for 0 gets the maximum (lib/util.go). */
function enrollmentsOf(requested: number, { settings: { maxEnrollments: limit } }: CaContext): number {
  const refused = (message: string) => new Failure(400, Code.MAX_ENROLLMENTS, message)
  if (requested < -1) throw refused(`Max enrollment in registration request may not be less than -1, but was ${requested}`)
  if (limit === 0) throw refused('Registration is disabled')
  if (requested === 0) return limit
  if (limit === -1) return requested
  if (requested === -1) throw refused('Registration for infinite enrollments is not allowed')
  if (requested > limit) throw refused(`Requested enrollments (${requested}) exceeds maximum allowable enrollments (${limit})`)
  return requested
}
