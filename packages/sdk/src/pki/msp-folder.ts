import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { hasPrivateKey, pemBlock, pemBlocks } from '@heddle/api/internal/model/pem'
import { keyId } from '@heddle/identity-x509/internal/ca/authority-key'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { DEFAULT_NODE_OUS, type MspDefinition, type NodeOus } from '@heddle/identity-x509/internal/ca/msp-definition'
import { signingKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { privateKeyFromPem } from '@heddle/identity-x509/internal/crypto/private-key'
import { parseCertificate } from '@heddle/identity-x509/internal/msp/certificate'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'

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

const MAX_FILES = 1000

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
                .map((role) => [YAML_KEYS[role], { ...pathOf(nodeOus.certifier), OrganizationalUnitIdentifier: nodeOus[role] }]),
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

const YAML_KEYS = {
  client: 'ClientOUIdentifier',
  peer: 'PeerOUIdentifier',
  admin: 'AdminOUIdentifier',
  orderer: 'OrdererOUIdentifier',
} as const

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
      Object.entries(FOLDERS).map(async ([name, subfolder]) => [name, await pemFiles(join(folder, subfolder))] as const),
    ),
  ) as Record<keyof typeof FOLDERS, string[]>
  if (lists.roots.length === 0)
    throw new CaError('CA_BAD_FOLDER', `${join(folder, FOLDERS.roots)} is missing or holds no certificate`, { folder })
  const [certificate] = await pemFiles(join(folder, 'signcerts'))
  const units = await readConfig(folder)
  return {
    definition: { mspId, ...lists, ...units },
    certificate,
    privateKey: certificate === undefined ? undefined : await findKey(join(folder, 'keystore'), certificate),
  }
}

async function pemFiles(folder: string, read = readPublicText): Promise<string[]> {
  let names: string[]
  try {
    names = (await readdir(folder)).filter((name) => !name.startsWith('.')).sort()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw new CaError('CA_BAD_FOLDER', `${folder} cannot be read: ${(error as Error).message}`, { folder }, { cause: error })
  }
  if (names.length > MAX_FILES) throw new CaError('CA_BAD_FOLDER', `${folder} holds more than ${MAX_FILES} files`, { folder })
  const texts = await Promise.all(names.map((name) => read(join(folder, name))))
  for (const [i, text] of texts.entries())
    if (pemBlocks(text, 1).length === 0) throw new CaError('CA_BAD_FOLDER', `${join(folder, names[i]!)} is not PEM`, { folder })
  return texts
}

/** The whole text of a certificate file is copied to channel configs or transactions, from which nothing can remove it. */
async function readPublicText(path: string): Promise<string> {
  const text = await readText(path)
  if (!hasPrivateKey(text)) return text
  throw new CaError('CA_BAD_FOLDER', `${path} contains a private key, which would be published; remove it from that file`, {
    path,
  })
}

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    throw new CaError('CA_BAD_FOLDER', `${path} cannot be read: ${(error as Error).message}`, { path }, { cause: error })
  }
}

/**
 * Returns the key that matches a certificate, or else the first one. The keystore briefly holds several keys during a
 * renewal.
 */
async function findKey(folder: string, certificate: string): Promise<Uint8Array | undefined> {
  const texts = await pemFiles(folder, readText)
  const keys: Uint8Array[] = []
  let failure: unknown
  for (const text of texts) {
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
  for (const name of await readdir(signcerts)) if (name !== 'cert.pem') await rm(join(signcerts, name))
  for (const name of await readdir(keystore)) if (name !== key) await rm(join(keystore, name))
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

interface YamlUnit {
  readonly Certificate?: string
  readonly OrganizationalUnitIdentifier?: string
}

interface YamlConfig {
  readonly OrganizationalUnitIdentifiers?: readonly YamlUnit[]
  readonly NodeOUs?: { readonly Enable?: boolean } & Readonly<Record<string, YamlUnit | undefined>>
}

async function readConfig(folder: string): Promise<Pick<MspDefinition, 'nodeOus' | 'organizationalUnits'>> {
  const path = join(folder, 'config.yaml')
  let config: YamlConfig
  try {
    const text = await readFile(path, 'utf8')
    // Imported lazily: the parser is a large share of what a small network would load, and writing does not need it.
    const { parse } = await import('yaml')
    config = (parse(text) as YamlConfig | null) ?? {}
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { nodeOus: false }
    throw new CaError('CA_BAD_FOLDER', `${path} is not readable`, { path }, { cause: error })
  }
  const organizationalUnits = await Promise.all(
    (config.OrganizationalUnitIdentifiers ?? []).map(async (entry) => ({
      unit: entry.OrganizationalUnitIdentifier ?? '',
      certificate: await readPublicText(join(folder, entry.Certificate ?? '')),
    })),
  )
  if (config.NodeOUs?.Enable !== true) return { nodeOus: false, organizationalUnits }
  const units = config.NodeOUs
  const roles = (['client', 'peer', 'admin', 'orderer'] as const).flatMap((role) => {
    const entry = units[YAML_KEYS[role]]
    return entry?.OrganizationalUnitIdentifier
      ? [{ role, unit: entry.OrganizationalUnitIdentifier, path: entry.Certificate || undefined }]
      : []
  })
  const [certifierPath, ...others] = new Set(roles.map(({ path: certificate }) => certificate))
  if (others.length > 0)
    throw new CaError('CA_BAD_FOLDER', `${path}: NodeOUs of different authorities are not supported`, { path })
  const nodeOus: NodeOus = {
    ...Object.fromEntries(roles.map(({ role, unit }) => [role, unit])),
    ...(certifierPath === undefined ? {} : { certifier: await readPublicText(join(folder, certifierPath)) }),
  }
  return { nodeOus, organizationalUnits }
}
