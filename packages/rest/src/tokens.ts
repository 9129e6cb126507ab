import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { sha256Hex } from '@heddle/api/model'
import { decodeText } from '@heddle/api/utilities'
import { type ClientIdentity } from '@heddle/client'
import { withKey } from '@heddle/client/protocol'
import { type PeerHost, serializeIdentity } from '@heddle/sdk'
import { readMspFolder } from '@heddle/sdk/host'
import type { FastifyRequest } from 'fastify'
import { type Caller, MemberCaller } from './caller.ts'
import { RestError } from './errors.ts'
import { MIN_TOKEN_LENGTH } from './limits.ts'

/**
 * A ledger identity: the name of a user of the peer's organization (`client`), that of another organization in this process (`Org2/admin`),
 * or an MSP folder with a certificate and its key. `mspId` defaults to the peer's.
 */
export type IdentityOption = string | { readonly msp: string; readonly mspId?: string }

/** A bearer token and its identity. Give the token in exactly one way. */
export interface TokenOption {
  readonly identity: IdentityOption
  /** The name of an environment variable that holds the token. */
  readonly env?: string
  /** The path of a file that holds the token. */
  readonly file?: string
  /** The SHA-256 of the token in hex. This keeps the token itself off the server. */
  readonly sha256?: string
}

/**
 * Returns the caller of a request.
 *
 * @throws RestError REST_UNAUTHENTICATED
 */
export type Authenticator = (request: FastifyRequest) => Caller | Promise<Caller>

/**
 * Reads the tokens and their identities, and returns the function that checks a request's `Authorization` header.
 *
 * @param base the URL against which relative paths are resolved
 * @throws RestError REST_BAD_OPTIONS
 */
export async function bearerTokens(
  peer: PeerHost,
  tokens: readonly TokenOption[],
  base: string | undefined,
): Promise<Authenticator> {
  // By hash, so that the time of a lookup says nothing about a token.
  const callers = new Map<string, Caller>()
  for (const [index, option] of tokens.entries()) {
    const hash = await hashOf(option, base).catch((cause) => Promise.reject(badOption(`tokens[${index}]`, cause)))
    if (callers.has(hash))
      throw new RestError('REST_BAD_OPTIONS', `tokens[${index}] repeats an earlier token; each identity needs its own`)
    callers.set(hash, await callerFor(peer, option.identity, base))
  }
  return ({ headers }) => {
    const token = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1]
    const caller = token === undefined ? undefined : callers.get(sha256Hex(Buffer.from(token)))
    if (caller !== undefined) return caller
    throw new RestError(
      'REST_UNAUTHENTICATED',
      token === undefined ? 'send the header "Authorization: Bearer TOKEN"' : 'the token is unknown',
    )
  }
}

/** @throws RestError REST_BAD_OPTIONS */
export async function callerFor(peer: PeerHost, option: IdentityOption, base: string | undefined): Promise<Caller> {
  if (typeof option !== 'string') {
    const identity = await readIdentity(peer, pathOf(option.msp, base), option.mspId ?? peer.mspId).catch((cause) =>
      Promise.reject(badOption(`the MSP folder ${option.msp}`, cause)),
    )
    return new MemberCaller(peer, identity)
  }
  const users = peer.users()
  const user = users.find(
    ({ name, organization, mspId }) => option === `${organization}/${name}` || (option === name && mspId === peer.mspId),
  )
  if (user !== undefined) return new MemberCaller(peer, user)
  const known = users.map(({ organization, name }) => `${organization}/${name}`).join(', ') || 'none'
  throw new RestError(
    'REST_BAD_OPTIONS',
    `this process has no key for the identity '${option}' (it has: ${known}); name one of them, or give { msp: FOLDER }`,
  )
}

/** Resolves a path of the options. */
export function pathOf(path: string, base: string | undefined): string {
  return base === undefined ? path : resolve(fileURLToPath(new URL('.', base)), path)
}

export function badOption(what: string, cause: unknown): RestError {
  return new RestError('REST_BAD_OPTIONS', `${what}: ${(cause as Error).message}`, {}, { cause })
}

async function readIdentity(peer: PeerHost, folder: string, mspId: string): Promise<ClientIdentity> {
  const { certificate, privateKey } = await readMspFolder(folder, mspId)
  if (certificate === undefined || privateKey === undefined)
    throw new Error('it needs a certificate in signcerts and its key in keystore')
  // Only the channels can judge a certificate of an unknown organization, and a revoked one must not keep the peer from starting.
  const accepted = peer.mspIdsOf(certificate)
  if (accepted.length > 0 && !accepted.includes(mspId))
    throw new Error(`its certificate belongs to ${accepted.join(' and ')}, not to ${mspId}; set mspId: ${accepted[0]}`)
  const identity = serializeIdentity(mspId, certificate)
  return { mspId, identity, signer: withKey(peer.signer(identity, privateKey), privateKey) }
}

async function hashOf({ env, file, sha256: hash }: TokenOption, base: string | undefined): Promise<string> {
  if ([env, file, hash].filter((each) => each !== undefined).length !== 1)
    throw new Error('give exactly one of env, file and sha256')
  if (hash !== undefined) return hash.toLowerCase()
  const read = (path: string) =>
    readFile(pathOf(path, base))
      .then(decodeText)
      .catch((cause: Error) => Promise.reject(new Error(`${path} cannot be read: ${cause.message}`, { cause })))
  const token = (env === undefined ? await read(file!) : process.env[env])?.trim()
  if (token === undefined) throw new Error(`the environment variable ${env} is not set`)
  if (token.length < MIN_TOKEN_LENGTH || /\s/.test(token))
    throw new Error(
      `the token in ${env ?? file} needs at least ${MIN_TOKEN_LENGTH} characters and no spaces; create one with \`openssl rand -hex 32\``,
    )
  return sha256Hex(Buffer.from(token))
}
