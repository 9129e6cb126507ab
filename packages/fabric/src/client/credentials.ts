import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { messageOf } from '@heddle/api/utilities'
import { type ClientIdentity, type Signer, serializeIdentity } from '@heddle/sdk'
import { checkNames, hasPrivateKey, readMspFolder } from '@heddle/sdk/host'
import { ConnectError } from '../errors.ts'

/** PEM text, its bytes, or the path of a file that contains it. */
export type Pem = string | Uint8Array

/**
 * A user's MSP folder, or its certificate with a key or a signer. With a certificate alone, every step must be signed offline. `mspId`
 * defaults to that of the selected organization.
 */
export type Credentials = { readonly mspId?: string } & (
  | { readonly mspFolder: string }
  | { readonly certificate: Pem; readonly privateKey?: Pem; readonly signer?: Pick<Signer, 'sign'> }
)

const PEM_START = '-----BEGIN '

/** @throws ConnectError CONNECT_BAD_ARGUMENT, which names the option and never its value, because that may be a key */
export async function readPem(option: string, given: Pem | undefined): Promise<Buffer> {
  const bad = (why: string) =>
    new ConnectError('CONNECT_BAD_ARGUMENT', `${option}: expected PEM or the path of a PEM file (${why})`)
  if (typeof given !== 'string' && !(given instanceof Uint8Array)) throw bad(`got ${typeof given}`)
  const isPath = typeof given === 'string' && !given.includes(PEM_START)
  const pem = isPath ? await readFile(given).catch(({ code }) => Promise.reject(bad(code))) : Buffer.from(given)
  if (!pem.includes(PEM_START)) throw bad('no PEM block found')
  return pem
}

/** @throws ConnectError */
export async function identityOf(
  given: Credentials | ClientIdentity | undefined,
  provider: IdentityProvider,
  defaultMspId?: string,
): Promise<ClientIdentity> {
  if (typeof given !== 'object' || given === null)
    throw new ConnectError('CONNECT_NO_IDENTITY', 'identity: expected { mspFolder } or { certificate, privateKey }')
  if ('identity' in given) return given
  checkNames('identity', given, 'mspFolder' in given ? ['mspId', 'mspFolder'] : ['mspId', 'certificate', 'privateKey', 'signer'])
  const { mspId = defaultMspId } = given
  if (typeof mspId !== 'string') throw new ConnectError('CONNECT_NO_IDENTITY', 'identity.mspId: expected an MSP ID')
  if ('mspFolder' in given) return clientIdentity(await signerIn(provider, String(given.mspFolder), mspId))
  const certificate = String(await readPem('identity.certificate', given.certificate))
  const key = given.privateKey === undefined ? undefined : String(await readPem('identity.privateKey', given.privateKey))
  try {
    if (hasPrivateKey(certificate))
      throw new Error('the certificate contains a private key, which every transaction would publish')
    const parsed = new X509Certificate(certificate)
    if (key !== undefined && !parsed.checkPrivateKey(createPrivateKey(key))) throw new Error('the key is for another certificate')
    const identity = serializeIdentity(mspId, certificate)
    const signer =
      key === undefined ? given.signer : provider.signer(identity, createPrivateKey(key).export({ format: 'der', type: 'pkcs8' }))
    return { mspId, identity, ...(signer && { signer }) }
  } catch (cause) {
    throw new ConnectError('CONNECT_NO_IDENTITY', `identity: ${messageOf(cause)}`, {}, { cause })
  }
}

export function clientIdentity(signer: Signer): ClientIdentity {
  return { mspId: signer.mspId, identity: signer.identity, signer }
}

/**
 * Returns a signer with the key in an MSP folder.
 *
 * @throws ConnectError CONNECT_NO_IDENTITY
 */
export async function signerIn(provider: IdentityProvider, mspFolder: string, mspId: string, user?: string): Promise<Signer> {
  const { certificate, privateKey } = await certificateIn(mspFolder, user)
  if (privateKey === undefined) throw noIdentity(join(mspFolder, 'keystore'), user)
  return provider.signer(serializeIdentity(mspId, certificate), privateKey)
}

/**
 * Returns the certificate in an MSP folder, and the key that matches it if there is one.
 *
 * @throws ConnectError CONNECT_NO_IDENTITY
 */
export async function certificateIn(mspFolder: string, member?: string) {
  const { certificate, privateKey } = existsSync(mspFolder) ? await readMspFolder(mspFolder, '') : {}
  if (certificate === undefined) throw noIdentity(join(mspFolder, 'signcerts'), member)
  return { certificate, privateKey }
}

function noIdentity(folder: string, user: string | undefined): ConnectError {
  const message = `${folder} is missing or empty${user === undefined ? '' : `: there is no user ${user}`}`
  return new ConnectError('CONNECT_NO_IDENTITY', message, { folder, user })
}
