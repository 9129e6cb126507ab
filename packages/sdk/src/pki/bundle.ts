// The public description of an organization that other organizations need in order to share a channel with it.

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { checkShape, pathText, type Schema } from '@heddle/api/internal/config/check-shape'
import { decodeText } from '@heddle/api/internal/files/text'
import { isWildcardAddress, parseAddress } from '@heddle/api/internal/model/address'
import { hasPrivateKey } from '@heddle/api/internal/model/pem'
import { messageOf } from '@heddle/api/utilities'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import type { MspDefinition } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { parseRevocationList } from '@heddle/identity-x509/internal/msp/revocation-list'
import { ADDRESS, MSP_ID, NAME } from '../config/schema-parts.ts'
import { roleChecker } from './msp-roles.ts'

export const BUNDLE_FORMAT = 'heddle-organization'
export const BUNDLE_VERSION = 1

/** Room for 200 nodes and for CRLs with about 20,000 entries. */
const MAX_BUNDLE_BYTES = 2 * 1024 * 1024
/** The limit on each list in a bundle. network.yaml allows 100 peers and 100 orderers. */
const MAX_ENTRIES = 200

/** A node in a bundle. */
export interface BundleNode {
  /** Ends with a dot and the organization's name in lowercase. */
  readonly name: string
  readonly role: 'peer' | 'orderer'
  /** The `host:port` to which other nodes connect. */
  readonly address: string
  /** The `host:port` of its gRPC services, if it serves clients. */
  readonly service?: string
  /** Its enrollment certificate (PEM). */
  readonly certificate: string
}

/** An organization's MSP, TLS roots and nodes. It contains no secret, and is exchanged as JSON. */
export interface OrganizationBundle {
  readonly format: typeof BUNDLE_FORMAT
  readonly version: typeof BUNDLE_VERSION
  readonly name: string
  /** The name of its group in channel configs. */
  readonly group: string
  /** The sections of a channel config that it belongs in: `application` if it has peers or clients, `orderer` if it has orderers. */
  readonly sections: readonly ('application' | 'orderer')[]
  readonly msp: MspDefinition
  readonly nodes: readonly BundleNode[]
}

const TEXT: Schema = { type: 'string', minLength: 1 }
const UNIT: Schema = { ...TEXT, maxLength: 256 }
const list = (items: Schema, more: Schema = {}): Schema => ({ type: 'array', items, ...more })
const object = (required: readonly string[], properties: NonNullable<Schema['properties']>): Schema => ({
  type: 'object',
  additionalProperties: false,
  required,
  properties,
})

const SCHEMA = object(['name', 'group', 'sections', 'msp', 'nodes'], {
  format: TEXT,
  version: { type: 'integer' },
  name: NAME,
  group: { ...NAME, pattern: '^[A-Za-z][A-Za-z0-9.-]*$' },
  sections: list({ type: 'string', enum: ['application', 'orderer'] }, { minItems: 1, uniqueItems: true }),
  msp: object(['mspId', 'roots'], {
    mspId: MSP_ID,
    roots: list(TEXT, { minItems: 1 }),
    intermediates: list(TEXT),
    admins: list(TEXT),
    revocationLists: list(TEXT),
    tlsRoots: list(TEXT),
    tlsIntermediates: list(TEXT),
    nodeOus: {
      anyOf: [
        { type: 'boolean', enum: [false] },
        object([], { client: UNIT, peer: UNIT, admin: UNIT, orderer: UNIT, certifier: TEXT }),
      ],
    },
    organizationalUnits: list(object(['unit', 'certificate'], { unit: UNIT, certificate: TEXT })),
  }),
  nodes: list(
    object(['name', 'role', 'address', 'certificate'], {
      name: NAME,
      role: { type: 'string', enum: ['peer', 'orderer'] },
      address: ADDRESS,
      service: ADDRESS,
      certificate: TEXT,
    }),
  ),
})

/** Reads and validates a bundle file. Throws as {@link parseBundle}. */
export async function readBundle(path: string): Promise<OrganizationBundle> {
  // `end` is inclusive, so a file that is too large yields one byte more than the limit.
  const bytes = await buffer(createReadStream(path, { end: MAX_BUNDLE_BYTES })).catch((cause: unknown) =>
    Promise.reject(invalid(path, `cannot be read: ${messageOf(cause)}`, cause)),
  )
  return parseBundle(bytes, path)
}

/**
 * Parses and validates the JSON text of a bundle, or the bytes of its file.
 *
 * @param source names the bundle in error messages
 * @throws ConsortiumError BUNDLE_INVALID, BUNDLE_PRIVATE_KEY
 */
export function parseBundle(content: string | Uint8Array, source = 'the bundle'): OrganizationBundle {
  if (Buffer.byteLength(content) > MAX_BUNDLE_BYTES) throw invalid(source, `is larger than ${MAX_BUNDLE_BYTES} bytes`)
  let text: string
  try {
    text = decodeText(Buffer.from(content))
  } catch (cause) {
    throw invalid(source, `cannot be read: ${messageOf(cause)}`, cause)
  }
  // Checked first, so that no other message quotes a key.
  refusePrivateKey(text, source)
  let value: Partial<OrganizationBundle> | null
  try {
    value = JSON.parse(text) as typeof value
    // JSON can escape any character.
    refusePrivateKey(JSON.stringify(value), source)
  } catch (error) {
    if (error instanceof ConsortiumError) throw error
    throw invalid(source, 'is not valid JSON')
  }
  if (value?.format !== BUNDLE_FORMAT) throw invalid(source, 'is not an organization bundle; `heddle org export` writes one')
  if (value.version !== BUNDLE_VERSION)
    throw invalid(source, `has another format version than ${BUNDLE_VERSION}, the one that this release reads`)
  const [problem] = checkShape(SCHEMA, value)
  if (problem !== undefined)
    throw invalid(source, `is invalid: ${pathText(problem.path) || 'it'} ${problem.message}`.slice(0, 500))
  const bundle = value as OrganizationBundle
  try {
    checkCertificates(bundle)
    checkNodes(bundle)
  } catch (cause) {
    throw invalid(source, `is invalid: ${messageOf(cause)}`, cause)
  }
  return bundle
}

function refusePrivateKey(text: string, source: string): void {
  if (!hasPrivateKey(text)) return
  const message = `${source} contains a private key; its organization must replace that key and export a new bundle`
  throw new ConsortiumError('BUNDLE_PRIVATE_KEY', message, { source })
}

function invalid(source: string, problem: string, cause?: unknown): ConsortiumError {
  return new ConsortiumError('BUNDLE_INVALID', `${source} ${problem}`, { source }, { cause })
}

/** Each field must be exactly one PEM block, because any other text in it would be copied to the ledger. */
function checkCertificates({ msp, nodes }: OrganizationBundle): void {
  const { mspId: _, nodeOus, organizationalUnits = [], ...lists } = msp
  const fields = {
    ...Object.fromEntries(Object.entries(lists).map(([name, pems]) => [`msp.${name}`, pems])),
    'msp.nodeOus': nodeOus && nodeOus.certifier !== undefined ? [nodeOus.certifier] : [],
    'msp.organizationalUnits': organizationalUnits.map(({ certificate }) => certificate),
    nodes: nodes.map(({ certificate }) => certificate),
  }
  for (const [field, pems] of Object.entries(fields)) {
    if (pems.length > MAX_ENTRIES) throw new Error(`${field} has more than ${MAX_ENTRIES} entries`)
    const isCrl = field === 'msp.revocationLists'
    const label = isCrl ? 'X509 CRL' : 'CERTIFICATE'
    const single = new RegExp(`^-----BEGIN ${label}-----[A-Za-z0-9+/=\\r\\n]+-----END ${label}-----\\s*$`)
    for (const [index, pem] of pems.entries())
      try {
        if (!single.test(pem)) throw new Error(`expected exactly one ${label} in PEM format`)
        if (isCrl) parseRevocationList(Buffer.from(pem))
        else presentedCertificate(pem)
      } catch (cause) {
        throw new Error(`${field}[${index}]: ${messageOf(cause)}`, { cause })
      }
  }
}

function checkNodes({ name: organization, sections, msp, nodes }: OrganizationBundle): void {
  const checkRole = roleChecker(msp)
  const suffix = `.${organization.toLowerCase()}`
  const seen = new Set<string>()
  for (const { name, role, address, service, certificate } of nodes) {
    if (!name.endsWith(suffix)) throw new Error(`the name of node ${name} does not end with ${suffix}`)
    const section = role === 'peer' ? 'application' : 'orderer'
    if (!sections.includes(section)) throw new Error(`${name} is a ${role}, but sections lacks '${section}'`)
    const addresses = [...new Set([address, service ?? address])]
    for (const each of addresses) {
      const { host, port } = parseAddress(each)
      if (isWildcardAddress(host) || port < 1 || port > 65_535) throw new Error(`other machines cannot reach ${name} at ${each}`)
    }
    const { commonName, publicKey } = presentedCertificate(certificate)
    for (const each of [
      `name ${name}`,
      `common name ${commonName}`,
      `key ${publicKey}`,
      ...addresses.map((at) => `address ${at}`),
    ]) {
      if (seen.has(each.toLowerCase())) throw new Error(`${name} repeats the ${each.slice(0, 100)}`)
      seen.add(each.toLowerCase())
    }
    const problem = checkRole(certificate, role)
    if (problem !== undefined) throw new Error(`the certificate of ${name} ${problem}`)
  }
  if (sections.includes('orderer') && !nodes.some(({ role }) => role === 'orderer'))
    throw new Error("sections has 'orderer', but nodes has no orderer")
}

/**
 * Checks that organizations can share a channel: none may have the MSP ID, name, issuing CA, node name or address of another.
 *
 * @throws ConsortiumError BUNDLE_CONFLICT
 */
export function checkBundles(bundles: readonly OrganizationBundle[]): void {
  const owners = new Map<string, string>()
  for (const { name, group, msp, nodes } of bundles) {
    const claims = [
      `MSP ID ${msp.mspId}`,
      `name ${name}`,
      `group ${group}`,
      ...issuersOf(msp).map((key) => `CA key ${key}`),
      ...nodes.flatMap((node) => [
        `node ${node.name}`,
        ...[node.address, node.service ?? []].flat().map((at) => `address ${at}`),
      ]),
    ]
    for (const claim of claims) {
      const other = owners.get(claim.toLowerCase())
      if (other !== undefined)
        throw new ConsortiumError('BUNDLE_CONFLICT', `the bundles of ${other} and ${name} have the same ${claim.slice(0, 100)}`, {
          organizations: [other, name],
        })
    }
    for (const claim of claims) owners.set(claim.toLowerCase(), name)
  }
}

/**
 * Returns the public keys of the CAs whose members an MSP accepts. Organizations may share a root if each has its own intermediate CA,
 * because an MSP accepts only certificates from the leaves of its tree of CAs.
 */
function issuersOf({ roots, intermediates = [] }: MspDefinition): readonly string[] {
  const issued = intermediates.map((pem) => presentedCertificate(pem))
  return [...roots, ...intermediates].flatMap((pem) => {
    const { publicKey } = presentedCertificate(pem)
    return issued.some((each) => each.publicKey !== publicKey && each.isIssuedBy(pem)) ? [] : publicKey
  })
}
