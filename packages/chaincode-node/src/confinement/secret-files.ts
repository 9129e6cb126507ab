// Recognizes the files that an operator keeps next to chaincode, and that neither the chaincode nor its package may have.

import { createPrivateKey } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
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
  const keys = topLevelKeys(asciiOf(content))
  return keys.includes('organizations') && NETWORK_KEYS.some((key) => keys.includes(key))
}

/** Whether a name is one that people give to passwords, such as `prod.env` or `db-password.txt`. */
export function isSecretName(name: string): boolean {
  return /(\.(env|token)|^secrets(\.\w+)?|passw(or)?ds?(\.txt)?)$/i.test(name) && !SOURCE.test(name)
}

/** Returns the paths of the passwords and tokens that a network file names, each as `file: PATH`. */
export function secretsNamedIn(networkFile: string): string[] {
  if (!/\.(ya?ml|json)$/i.test(networkFile) || !existsSync(networkFile)) return []
  const text = decodeText(readFileSync(networkFile), { fatal: false })
  const paths = text.matchAll(/\bfile["']?[ \t]*:(?!\/\/)[ \t]*(?:"([^"\n]+)"|'([^'\n]+)'|([^,}#\r\n]+))/g)
  return Array.from(paths, ([, ...forms]) => resolve(dirname(networkFile), forms.join('').trim()))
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
  if (SOURCE.test(path)) return /^\s*-----BEGIN/.test(asciiOf(content.subarray(0, 64))) && hasPrivateKey(asciiOf(content))
  const text = asciiOf(content)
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

/** Returns the ASCII characters of a file, also from UTF-16 and without a byte order mark. */
function asciiOf(content: Buffer): string {
  return content.toString('latin1').replace(/[\0\x80-\xff]+/g, '')
}
