import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readPemFolder } from '@heddle/api/internal/files/pem-folder'
import { decodePem } from '@heddle/api/internal/files/text'
import { messageOf } from '@heddle/api/internal/model/errors'
import { encodePem, hasPrivateKey, pemBlock, pemBlocks, readCertificate } from '@heddle/api/internal/model/pem'
import { creatorCertificate } from '@heddle/api/internal/model/unambiguous-proposal'
import { keyId } from '@heddle/identity-x509/internal/ca/authority-key'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { DEFAULT_NODE_OUS, type MspDefinition, type NodeOus } from '@heddle/identity-x509/internal/ca/msp-definition'
import { signingKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { privateKeyFromPem } from '@heddle/identity-x509/internal/crypto/private-key'
import { parseCertificate } from '@heddle/identity-x509/internal/msp/certificate'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { parseMspConfig, ROLE_KEYS } from './msp-config-file.ts'

/** A local MSP: its definition and the signing identity of the node or user. */
export interface LocalMsp {
  readonly definition: MspDefinition
  /** The signing certificate (PEM), or undefined for a verifying MSP. */
  readonly certificate: string | undefined
  /** The private key (PKCS#8 DER), or undefined if it is not in the folder. */
  readonly privateKey: Uint8Array | undefined
}

/** The subfolders of Fabric's MSP layout (msp/configbuilder.go). */
const FOLDERS = {
  roots: 'cacerts',
  intermediates: 'intermediatecerts',
  admins: 'admincerts',
  revocationLists: 'crls',
  tlsRoots: 'tlscacerts',
  tlsIntermediates: 'tlsintermediatecerts',
} as const

/**
 * Writes an MSP folder in the layout that Fabric's tools read: cacerts, intermediatecerts, admincerts, signcerts,
 * keystore, tlscacerts, crls and config.yaml. Keys are readable only by their owner.
 */
export async function writeMspFolder(
  folder: string,
  definition: MspDefinition,
  own?: { readonly certificate: string; readonly privateKey?: string | undefined },
): Promise<void> {
  for (const [name, subfolder] of Object.entries(FOLDERS)) {
    const files = definition[name as keyof typeof FOLDERS] ?? []
    if (files.length === 0 && name !== 'roots') continue
    await mkdir(join(folder, subfolder), { recursive: true, mode: 0o700 })
    for (const [i, pem] of files.entries()) await writeFile(join(folder, subfolder, fileName(name, definition.mspId, i)), pem)
  }
  const nodeOus = definition.nodeOus ?? DEFAULT_NODE_OUS
  const units = definition.organizationalUnits ?? []
  const authorities = [...definition.roots, ...(definition.intermediates ?? [])]
  const pathOf = (pem: string | undefined): { Certificate?: string } => {
    if (pem === undefined) return {}
    const index = authorities.indexOf(pem)
    if (index < 0)
      throw new CaError('CA_BAD_FOLDER', 'the certifier of an organizational unit is not a CA of the MSP', { folder })
    const inner = index - definition.roots.length
    return {
      Certificate:
        inner < 0
          ? `${FOLDERS.roots}/${fileName('roots', definition.mspId, index)}`
          : `${FOLDERS.intermediates}/${fileName('intermediates', definition.mspId, inner)}`,
    }
  }
  const config = {
    ...(units.length === 0
      ? {}
      : {
          OrganizationalUnitIdentifiers: units.map(({ unit, certificate }) => ({
            ...pathOf(certificate),
            OrganizationalUnitIdentifier: unit,
          })),
        }),
    ...(nodeOus === false
      ? {}
      : {
          NodeOUs: {
            Enable: true,
            ...Object.fromEntries(
              (['client', 'peer', 'admin', 'orderer'] as const)
                .filter((role) => nodeOus[role] !== undefined)
                .map((role) => [ROLE_KEYS[role], { ...pathOf(nodeOus.certifier), OrganizationalUnitIdentifier: nodeOus[role] }]),
            ),
          },
        }),
  }
  await writeFile(join(folder, 'config.yaml'), yamlOf(config, ''))
  if (own === undefined) return
  // The key is written first, so that a crash does not leave a certificate without its key.
  if (own.privateKey !== undefined && own.privateKey !== '') {
    const { bits } = parseCertificate(pemBlock(own.certificate).bytes).publicKey
    await mkdir(join(folder, 'keystore'), { recursive: true, mode: 0o700 })
    await writeFile(join(folder, 'keystore', `${Buffer.from(keyId(bits)).toString('hex')}_sk`), own.privateKey, { mode: 0o600 })
  }
  await mkdir(join(folder, 'signcerts'), { recursive: true, mode: 0o700 })
  await writeFile(join(folder, 'signcerts', 'cert.pem'), own.certificate)
}

/** Returns the name under which `writeMspFolder` stores a certificate or CRL. */
export function fileName(kind: string, mspId: string, index: number): string {
  const stem = kind === 'revocationLists' ? 'crl' : kind === 'admins' ? 'admin' : 'ca'
  return `${stem}.${mspId.replace(/[^\w.-]/g, '_')}-${index}.pem`
}

/**
 * Reads an MSP folder written by cryptogen, Fabric CA or `writeMspFolder`.
 *
 * @throws CaError CA_BAD_FOLDER
 */
export async function readMspFolder(folder: string, mspId: string): Promise<LocalMsp> {
  const lists = Object.fromEntries(
    await Promise.all(
      Object.entries(FOLDERS).map(async ([name, subfolder]) => [name, await publicFiles(folder, subfolder)] as const),
    ),
  ) as Record<keyof typeof FOLDERS, string[]>
  if (lists.roots.length === 0)
    throw new CaError('CA_BAD_FOLDER', `${join(folder, FOLDERS.roots)} is missing or holds no certificate`, { folder })
  const [certificate] = await publicFiles(folder, 'signcerts')
  const units = await readConfig(folder)
  return {
    definition: { mspId, ...lists, ...units },
    certificate,
    privateKey: certificate === undefined ? undefined : await findKey(join(folder, 'keystore'), certificate),
  }
}

function badFile(message: string, path: string, cause?: unknown): CaError {
  return new CaError('CA_BAD_FOLDER', message, { path }, { cause })
}

/** The whole text of a certificate file is copied to channel configs or transactions, from which nothing can remove it. */
function publicText({ path, text }: { readonly path: string; readonly text: string }): string {
  if (!hasPrivateKey(text)) return text
  throw badFile(`${path} contains a private key, which would be published; remove it from that file`, path)
}

/** Returns the certificates or revocation lists in a subfolder, in the form that an MSP reads. */
async function publicFiles(msp: string, subfolder: string): Promise<string[]> {
  return (await readPemFolder(join(msp, subfolder), badFile)).map((file) => {
    const text = publicText(file)
    try {
      if (subfolder === FOLDERS.revocationLists) return plainRevocationLists(text)
      const certificate = subfolder === 'signcerts' ? creatorCertificate(text) : text
      if (certificate === undefined) throw new Error('it has no CERTIFICATE block')
      // An MSP would refuse a damaged one too, but does not know the file.
      if (!subfolder.startsWith('tls')) readCertificate(certificate)
      return certificate
    } catch (cause) {
      throw badFile(`${file.path} cannot be used: ${messageOf(cause)}`, file.path, cause)
    }
  })
}

/**
 * Encodes the revocation lists in a PEM text again. An MSP takes a list that follows a comment for DER, and several lists are told apart
 * only if nothing but a line feed is between them.
 *
 * @throws CryptoError CRYPTO_BAD_PEM
 */
export function plainRevocationLists(text: string): string {
  return pemBlocks(text)
    .map(({ kind, bytes }) => encodePem(kind, bytes))
    .join('')
}

/**
 * Returns the key that matches a certificate, or else the first one. The keystore briefly holds several keys during a
 * renewal.
 */
async function findKey(folder: string, certificate: string): Promise<Uint8Array | undefined> {
  const files = await readPemFolder(folder, badFile)
  const keys: Uint8Array[] = []
  let failure: unknown
  for (const { text } of files) {
    try {
      keys.push(privateKeyFromPem(text))
    } catch (error) {
      failure ??= error
    }
  }
  const [first] = keys
  if (first === undefined && failure !== undefined)
    throw new CaError(
      'CA_BAD_FOLDER',
      `${folder} holds no usable private key; it needs an unencrypted P-256 or Ed25519 key in PEM format`,
      { folder },
      { cause: failure },
    )
  if (keys.length < 2) return first
  const { bits } = parseCertificate(pemBlock(certificate).bytes).publicKey
  return keys.find((key) => Buffer.compare(signingKey(key).publicKey.bits, bits) === 0) ?? first
}

/**
 * Replaces the signing certificate and key of an MSP folder. After a crash at any point, the folder has a matching
 * pair, either the old or the new one. An empty `privateKey` stands for an external key.
 */
export async function replaceMspIdentity(
  folder: string,
  own: { readonly certificate: string; readonly privateKey: string },
): Promise<void> {
  const { bits } = parseCertificate(pemBlock(own.certificate).bytes).publicKey
  const key = `${Buffer.from(keyId(bits)).toString('hex')}_sk`
  const keystore = join(folder, 'keystore')
  const signcerts = join(folder, 'signcerts')
  await mkdir(keystore, { recursive: true, mode: 0o700 })
  await mkdir(signcerts, { recursive: true, mode: 0o700 })
  // The key is written first, because it is harmless without its certificate.
  if (own.privateKey !== '') await writeFileAtomic(join(keystore, key), own.privateKey, 0o600)
  await writeFileAtomic(join(signcerts, 'cert.pem'), own.certificate)
  await removeOthers(signcerts, 'cert.pem')
  await removeOthers(keystore, key)
}

/** Leaves folders and hidden files such as `.gitignore`, but not the temporary file of an interrupted write, which may hold a key. */
async function removeOthers(folder: string, kept: string): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true }))
    if (entry.name !== kept && !entry.isDirectory() && /^[^.]|\.new$/.test(entry.name)) await rm(join(folder, entry.name))
}

type YamlValue = string | boolean | undefined | readonly YamlMap[] | YamlMap
interface YamlMap {
  readonly [key: string]: YamlValue
}

/** Serializes a map as YAML. Strings other than plain words and paths are quoted as in JSON, which is valid YAML. */
function yamlOf(map: YamlMap, indent: string): string {
  const scalar = (value: string | boolean): string =>
    typeof value === 'string' && (!/^[A-Za-z][\w./-]*$/.test(value) || /^(?:true|false|yes|no|on|off|null|y|n)$/i.test(value))
      ? JSON.stringify(value)
      : String(value)
  const deeper = `${indent}  `
  return Object.entries(map)
    .map(([key, value]) => {
      if (value === undefined) return ''
      if (typeof value !== 'object') return `${indent}${key}: ${scalar(value)}\n`
      if (!Array.isArray(value)) return `${indent}${key}:\n${yamlOf(value as YamlMap, deeper)}`
      const items = (value as readonly YamlMap[]).map((item) => `${deeper}- ${yamlOf(item, `${deeper}  `).trimStart()}`)
      return `${indent}${key}:\n${items.join('')}`
    })
    .join('')
}

async function readConfig(folder: string): Promise<Pick<MspDefinition, 'nodeOus' | 'organizationalUnits'>> {
  const path = join(folder, 'config.yaml')
  const config = await readFile(path)
    .then(parseMspConfig)
    .catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== 'ENOENT') throw badFile(`${path} cannot be read: ${cause.message}`, path, cause)
    })
  if (config === undefined) return { nodeOus: false }
  const readCertifier = async (name: string): Promise<string> => {
    const file = join(folder, name)
    const bytes = await readFile(file).catch((cause: Error) => {
      throw badFile(`${path} names the certificate ${file}, which cannot be read: ${cause.message}`, file, cause)
    })
    return publicText({ path: file, text: decodePem(bytes) })
  }
  const organizationalUnits = await Promise.all(
    (config.OrganizationalUnitIdentifiers ?? []).map(async (entry) => ({
      unit: entry.OrganizationalUnitIdentifier ?? '',
      certificate: await readCertifier(entry.Certificate ?? ''),
    })),
  )
  if (config.NodeOUs?.Enable !== true) return { nodeOus: false, organizationalUnits }
  const units = config.NodeOUs
  const roles = (['client', 'peer', 'admin', 'orderer'] as const).flatMap((role) => {
    const entry = units[ROLE_KEYS[role]]
    return entry?.OrganizationalUnitIdentifier
      ? [{ role, unit: entry.OrganizationalUnitIdentifier, path: entry.Certificate || undefined }]
      : []
  })
  const [certifierPath, ...others] = new Set(roles.map(({ path: certificate }) => certificate))
  if (others.length > 0)
    throw new CaError('CA_BAD_FOLDER', `${path}: NodeOUs of different authorities are not supported`, { path })
  const nodeOus: NodeOus = {
    ...Object.fromEntries(roles.map(({ role, unit }) => [role, unit])),
    ...(certifierPath === undefined ? {} : { certifier: await readCertifier(certifierPath) }),
  }
  return { nodeOus, organizationalUnits }
}
