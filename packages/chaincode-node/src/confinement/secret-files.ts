// Recognizes the files that an operator keeps next to chaincode, and that neither the chaincode nor its package may have.

import { createPrivateKey } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import process from 'node:process'
import { constants, gunzipSync } from 'node:zlib'
import { expandText } from '@heddle/api/internal/config/variables'
import { hasPrivateKey } from '@heddle/api/internal/model/pem'
import { decodeText } from '@heddle/api/utilities'

const NETWORK_FILE_NAME = /^network\.(ya?ml|json)$/i
/** A contract's own data may list `organizations` too, so a file with another name must also have one of these at its top level. */
const NETWORK_KEYS = [
  'chaincodes',
  'channels',
  'stateDb',
  'stateDbs',
  'storage',
  'ordering',
  'orderers',
  'nodes',
  'services',
  'identity',
]
/** The start of a key in a Kubernetes Secret. */
const ENCODED_KEY = btoa('-----BEGIN PRIVATE KEY-----')
const JWK_FIELDS = [/"kty"\s*:\s*"/, /"d"\s*:\s*"[\w-]{40}/]
/** Source code and its documents may quote a key, or the line with which one begins. */
const SOURCE = /\.([cm]?[jt]sx?|map|md|go|java|kt)$/

/** Whether a file describes a network, under any name. Such a file may hold the passwords of databases and CAs. */
export function isNetworkFile(path: string, content: Buffer): boolean {
  if (NETWORK_FILE_NAME.test(basename(path))) return true
  if (!/\.(ya?ml|json)\b[^/\\]*$/i.test(path) || /\.(map|[cm]?[jt]s)$/.test(path)) return false
  const keys = topLevelKeys(textIn(content))
  return keys.includes('organizations') && NETWORK_KEYS.some((key) => keys.includes(key))
}

/** Whether a name is one that people give to passwords, such as `prod.env` or `db-password.txt`. */
export function isSecretName(name: string): boolean {
  return /(\.(env|token)|^secrets(\.\w+)?|passw(or)?ds?(\.txt)?)$/i.test(name) && !SOURCE.test(name)
}

/** Returns the paths of the passwords and tokens that a network file names, each as `file: PATH`. */
export async function secretsNamedIn(networkFile: string): Promise<string[]> {
  if (!/\.(ya?ml|json)$/i.test(networkFile) || !existsSync(networkFile)) return []
  const { isAlias, isScalar, parseDocument, visit } = await import('yaml')
  // Unlike the value of a document, its tree is also there if the file has an error, as it may while an operator edits it.
  const document = parseDocument(decodeText(readFileSync(networkFile), { fatal: false }))
  const textOf = (node: unknown): string | undefined => {
    const target = isAlias(node) ? node.resolve(document) : node
    return isScalar(target) && typeof target.value === 'string' ? target.value : undefined
  }
  const paths: string[] = []
  visit(document, {
    Pair(_, { key, value }) {
      const path = textOf(key) === 'file' ? textOf(value) : undefined
      if (path !== undefined) paths.push(expandText(path, process.env, () => {}))
    },
  })
  return paths.map((path) => resolve(dirname(networkFile), path))
}

/** Reads JSON, and the keys of YAML without parsing it. In flow style, those of every level count. */
function topLevelKeys(text: string): string[] {
  try {
    return Object.keys(JSON.parse(text) ?? {})
  } catch {
    const key = /^\s*\{/.test(text) ? /[{,]\s*["']?(\w+)["']?\s*:/g : /^["']?(\w+)["']?\s*:/gm
    return Array.from(text.matchAll(key), ([, name]) => name!)
  }
}

/** Whether a file has a private key: as PEM, also within JSON, YAML or a bundle of certificates, as a JWK, as DER, or in a PKCS #12 store. */
export function isKeyFile(path: string, content: Buffer): boolean {
  if (/\.(p12|pfx)$/i.test(path) || content.includes(ENCODED_KEY)) return true
  if (SOURCE.test(path)) return /^\s*-----BEGIN/.test(textIn(content.subarray(0, 64))) && hasPrivateKey(textIn(content))
  const text = textIn(content)
  return (
    hasPrivateKey(text) ||
    JWK_FIELDS.every((field) => field.test(text)) ||
    (content[0] === 0x30 && content.length < 16_384 && isDerKey(content))
  )
}

function isDerKey(key: Buffer): boolean {
  return (['pkcs8', 'sec1', 'pkcs1'] as const).some((type) => {
    try {
      return createPrivateKey({ key, format: 'der', type }).type === 'private'
    } catch {
      return false
    }
  })
}

/** Returns the first part of a file, expanded if it is compressed with gzip. */
export function startOfFile(content: Buffer): Buffer {
  const start = content.subarray(0, 4096)
  try {
    return start[0] === 0x1f ? gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH }) : start
  } catch {
    return start
  }
}

/** Dropping U+0000 reveals UTF-16 that was appended to another text, as PowerShell's `>>` does. */
function textIn(content: Buffer): string {
  return decodeText(content, { fatal: false }).replaceAll('\0', '')
}
