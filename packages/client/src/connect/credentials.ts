import { type KeyObject, sign } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import { readPemFolder } from '@heddle/api/internal/files/pem-folder'
import { decodePem } from '@heddle/api/internal/files/text'
import { toLowS } from '@heddle/api/internal/model/der-signature'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { hasPrivateKey } from '@heddle/api/internal/model/pem'
import { creatorCertificate } from '@heddle/api/internal/model/unambiguous-proposal'
import type { Signer } from '@heddle/api/internal/ports/identity'
import { ConnectError } from '../gateway/errors.ts'
import { type ClientIdentity, checkNames } from '../gateway/options.ts'
import { certificatesIn, checked, keyFor } from './certificates.ts'
import { withKey } from './signer-key.ts'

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

/** @throws ConnectError CONNECT_BAD_ARGUMENT, which names a file only if it exists, because any other value may be a key */
export async function readPem(option: string, given: Pem | undefined): Promise<Buffer> {
  const bad = (why: string) =>
    new ConnectError('CONNECT_BAD_ARGUMENT', `${option}: expected PEM or the path of a PEM file (${why})`)
  if (typeof given !== 'string' && !(given instanceof Uint8Array)) throw bad(`got ${typeof given}`)
  const isPath = typeof given === 'string' && !given.includes(PEM_START)
  const pem = decodePem(isPath ? await readFile(given).catch(({ code }) => Promise.reject(bad(code))) : Buffer.from(given))
  if (!pem.includes(PEM_START)) throw bad(`no PEM block found${isPath ? ` in ${given}` : ''}`)
  if (!pem.includes('\n'))
    throw bad(isPath ? `${given} has no line feeds` : 'it has lost its line breaks, as often happens in an environment variable')
  return Buffer.from(pem)
}

/** @throws ConnectError */
export async function identityOf(
  given: Credentials | ClientIdentity | undefined,
  { identityProvider, user }: { readonly identityProvider?: IdentityProvider; readonly user?: string },
  defaultMspId?: string,
): Promise<ClientIdentity> {
  if (typeof given !== 'object' || given === null)
    throw new ConnectError('CONNECT_NO_IDENTITY', 'identity: expected { mspFolder } or { certificate, privateKey }')
  if ('identity' in given) return given
  checkNames('identity', given, 'mspFolder' in given ? ['mspId', 'mspFolder'] : ['mspId', 'certificate', 'privateKey', 'signer'])
  const { mspId = defaultMspId } = given
  if (typeof mspId !== 'string') throw new ConnectError('CONNECT_NO_IDENTITY', 'identity.mspId: expected an MSP ID')
  const { text, file, keys, signer } = await readCredentials(given, user)
  return checked('CONNECT_NO_IDENTITY', file === undefined ? 'identity' : `identity in ${file}`, () => {
    if (signer !== undefined && (typeof signer?.sign !== 'function' || keys.length > 0))
      throw new Error('expected either a privateKey, or a signer with a function `sign`')
    if (hasPrivateKey(text)) throw new Error('the certificate contains a private key, which every transaction would publish')
    const certificate = creatorCertificate(text)
    const parsed = certificatesIn(certificate ?? text)[0]!
    if (certificate === undefined) throw new Error('expected a plain CERTIFICATE block; convert it with `openssl x509`')
    if (parsed.ca) throw new Error("the certificate is a CA's, which peers do not accept; pass that of a user")
    const identity = serializeIdentity(mspId, certificate)
    if (keys.length === 0) return { mspId, identity, ...(signer && { signer }) }
    const key = keyFor(parsed, keys)
    const der = key.export({ format: 'der', type: 'pkcs8' })
    return { mspId, identity, signer: withKey(identityProvider?.signer(identity, der) ?? signerWith(key), der) }
  })
}

async function readCredentials(given: Credentials, user: string | undefined) {
  if (!('mspFolder' in given)) {
    const text = String(await readPem('identity.certificate', given.certificate))
    const file = typeof given.certificate === 'string' && !given.certificate.includes(PEM_START) ? given.certificate : undefined
    const keys = given.privateKey === undefined ? [] : [await readPem('identity.privateKey', given.privateKey)]
    return { text, file, keys, signer: given.signer }
  }
  checkPath('identity.mspFolder', String(given.mspFolder))
  const read = async (name: string) => {
    const folder = join(String(given.mspFolder), name)
    const files = await readPemFolder(
      folder,
      (message, path, cause) => new ConnectError('CONNECT_NO_IDENTITY', message, { folder, path }, { cause }),
    )
    if (files.length === 0) throw emptyFolder(folder, user)
    return files
  }
  const { text, path: file } = (await read('signcerts'))[0]!
  return { text, file, keys: (await read('keystore')).map((key) => Buffer.from(key.text)), signer: undefined }
}

function signerWith(key: KeyObject): Pick<Signer, 'sign'> {
  const type = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType
  if (type === 'prime256v1') return { sign: (message) => toLowS(sign('sha256', message, key)) }
  if (type === 'ed25519') return { sign: (message) => sign(null, message, key) }
  throw new Error(`the key has the type ${type}; any but P-256 and Ed25519 needs the option identityProvider`)
}

/** Errors name paths, so the content of a file, which may have a key, must not pass for one. */
export function checkPath(option: string, path: string): void {
  if (/^\s*\{|\n/.test(path) || path.includes(PEM_START))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', `${option}: expected a path, not the content of a file`)
}

/** Returns the paths in a folder in order, without foreign entries such as `.DS_Store`. A missing folder has none. */
export async function filesIn(folder: string): Promise<string[]> {
  const names = await listFolder(folder).catch((cause) => {
    if (cause.code === 'ENOENT') return []
    throw new ConnectError('CONNECT_NO_IDENTITY', `${folder} cannot be read (${cause.code})`, { folder }, { cause })
  })
  return names.map((name) => join(folder, name))
}

export function emptyFolder(folder: string, user: string | undefined): ConnectError {
  const message = `${folder} is missing or empty${user === undefined ? '' : `: there is no user ${user}`}`
  return new ConnectError('CONNECT_NO_IDENTITY', message, { folder, user })
}
