// Checks that keep Heddle from overwriting certificates and keys that another CA issued.

import { readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import { decodePem } from '@heddle/api/internal/files/text'
import { encodePem } from '@heddle/api/internal/model/pem'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { PresentedCertificate } from '@heddle/identity-x509'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { privateKeyFromPem } from '@heddle/identity-x509/internal/crypto/private-key'
import { fileName } from './msp-folder.ts'

/**
 * Returns the paths in a folder, without foreign entries. A missing folder is empty.
 *
 * @throws DiskError
 */
export async function pathsIn(folder: string): Promise<string[]> {
  try {
    return (await listFolder(folder)).map((name) => join(folder, name))
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return []
    throw diskError(error, 'read', folder)
  }
}

/**
 * Returns the certificate in a file, or undefined if the file is missing or holds none, as after a torn write.
 *
 * @throws DiskError
 */
export async function readCertificate(path: string): Promise<PresentedCertificate | undefined> {
  const pem = await readFile(path)
    .then(decodePem)
    .catch((error: NodeJS.ErrnoException) =>
      ['ENOENT', 'EISDIR'].includes(error.code ?? '') ? '' : Promise.reject(diskError(error, 'read', path)),
    )
  try {
    return presentedCertificate(pem)
  } catch {
    return undefined
  }
}

/** Returns the path of a root certificate, signing certificate or key in an MSP folder, if it has any. */
export async function findMspMaterial(msp: string): Promise<string | undefined> {
  const files = await Promise.all(['cacerts', 'signcerts', 'keystore'].map((name) => pathsIn(join(msp, name))))
  return files.flat()[0]
}

/**
 * Checks that writing to an MSP folder on behalf of some CAs (`authorities`, PEM) replaces nothing from another CA. The folder may hold further roots
 * beside theirs.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function checkMspOwner(msp: string, mspId: string, authorities: readonly string[]): Promise<void> {
  const roots = await pathsIn(join(msp, 'cacerts'))
  const own = roots.filter((path) => basename(path) === fileName('roots', mspId, 0))
  for (const path of [...(own.length > 0 ? own : roots), ...(await pathsIn(join(msp, 'signcerts')))]) {
    const found = await readCertificate(path)
    if (found === undefined || authorities.some((authority) => found.isIssuedBy(authority))) continue
    const message = `${path} was not issued by the CA of ${mspId} in this data folder and will not be overwritten; restore the CA that issued it, or move ${msp} away`
    throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path })
  }
}

/**
 * Returns the key of a certificate as PKCS#8 PEM if one of the files has it. Files with other content are skipped.
 *
 * @throws DiskError
 */
export async function findKeyOf(certificate: string, files: readonly string[]): Promise<string | undefined> {
  for (const path of files) {
    const text = await readFile(path)
      .then(decodePem)
      .catch((error: NodeJS.ErrnoException) => (error.code === 'EISDIR' ? '' : Promise.reject(diskError(error, 'read', path))))
    try {
      if (presentedCertificate(certificate).belongsTo(text)) return encodePem('PRIVATE KEY', privateKeyFromPem(text))
    } catch {
      // The file is not a key that Heddle can use.
    }
  }
  return undefined
}

/** Returns whether an organization's folder has a key file of another tool's CA. */
export async function hasForeignCaKey(path: string): Promise<boolean> {
  return (await pathsIn(join(path, 'ca'))).some((file) => file.endsWith('_sk'))
}
