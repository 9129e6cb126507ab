// Parses the config.yaml of an MSP folder as Fabric's msp/configbuilder.go does with go-yaml. Keys are case-sensitive, and unknown ones
// are ignored.

import { checkShape, pathText, type Schema } from '@heddle/api/internal/config/check-shape'
import { decodeText } from '@heddle/api/internal/files/text'

/** The key of each role below `NodeOUs`. */
export const ROLE_KEYS = {
  client: 'ClientOUIdentifier',
  peer: 'PeerOUIdentifier',
  admin: 'AdminOUIdentifier',
  orderer: 'OrdererOUIdentifier',
} as const

interface Unit {
  readonly Certificate?: string
  readonly OrganizationalUnitIdentifier?: string
}

interface MspConfigFile {
  readonly OrganizationalUnitIdentifiers?: readonly Unit[]
  readonly NodeOUs?: { readonly Enable?: boolean } & { readonly [key in (typeof ROLE_KEYS)[keyof typeof ROLE_KEYS]]?: Unit }
}

const TEXT: Schema = { type: 'string' }
const UNIT: Schema = { type: 'object', properties: { Certificate: TEXT, OrganizationalUnitIdentifier: TEXT } }
const SCHEMA: Schema = {
  type: 'object',
  properties: {
    OrganizationalUnitIdentifiers: { type: 'array', items: UNIT },
    NodeOUs: {
      type: 'object',
      properties: { Enable: { type: 'boolean' }, ...Object.fromEntries(Object.values(ROLE_KEYS).map((key) => [key, UNIT])) },
    },
  },
}

/** The words of YAML 1.1 that go-yaml accepts for a boolean field, even in quotes. */
const YES = /^(y|Y|yes|Yes|YES|on|On|ON)$/
const NO = /^(n|N|no|No|NO|off|Off|OFF)$/

/** @throws Error that says what is wrong. The caller adds the name of the file. */
export async function parseMspConfig(bytes: Uint8Array): Promise<MspConfigFile> {
  // Imported lazily: the parser is a large share of what a small network would load, and writing does not need it.
  const { isPair, parseDocument, visit } = await import('yaml')
  // At this log level, documents after the first are ignored, as in Go.
  const document = parseDocument(decodeText(bytes, { fatal: false }), { merge: true, logLevel: 'silent' })
  const [cause] = document.errors
  // The message goes on to quote the file.
  if (cause !== undefined) throw new Error(cause.message.split(':\n')[0], { cause })
  visit(document, {
    Scalar(_, scalar, ancestors) {
      const { value, source } = scalar
      // Invalid bytes are harmless only in comments.
      if (source?.includes('\ufffd')) decodeText(bytes)
      // A string field takes any scalar as it is written, such as the unit `007`.
      const pair = ancestors.at(-1)
      if (value !== null && isPair(pair) && Object.hasOwn(UNIT.properties!, String(pair.key))) scalar.value = source
    },
  })
  const reviver = (key: unknown, value: unknown): unknown => {
    if (key !== 'Enable' || typeof value !== 'string') return value ?? undefined
    return YES.test(value) ? true : NO.test(value) ? false : value
  }
  const config: unknown = document.toJS({ reviver }) ?? {}
  const [problem] = checkShape(SCHEMA, config)
  if (problem !== undefined) throw new Error(`${pathText(problem.path) || 'its content'} ${problem.message}`)
  return config as MspConfigFile
}
