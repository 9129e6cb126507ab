import { hash, type X509Certificate } from 'node:crypto'
import { readCertificate } from '@heddle/api/internal/model/pem'
import {
  type Config,
  decoded,
  MSPPrincipalClassification,
  PolicyType,
  requestDecodeLimits,
  SerializedIdentity,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import { describeSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { structuredPatch } from 'diff'
import { Document, stringify, visit } from 'yaml'
import { configDocument, type GroupDocument } from '../inspect/config-document.ts'
import { printable } from '../inspect/printable.ts'

export const YAML = { lineWidth: 0, blockQuote: 'literal', aliasDuplicateObjects: false } as const

/** Longer text, such as a revocation list or an encoded policy, is shown by its hash. */
const MAX_SHOWN_CHARS = 600
/** Finding the smallest difference takes time quadratic in its lines. A larger one is shown as a single change. */
const MAX_COMPARED_LINES = 2000
const ONE_CERTIFICATE = /^-----BEGIN CERTIFICATE-----[\sA-Za-z0-9+/=]+-----END CERTIFICATE-----\s*$/

/**
 * Returns YAML that parses back to exactly this value. The library's default styles alter some strings with unusual white space, by
 * which one organization could make every file seem to change its group.
 */
export function exactYaml(value: unknown): string {
  const document = new Document(value, YAML)
  visit(document, {
    Scalar(_, node) {
      if (typeof node.value === 'string' && /[^\n -~]|^\s|\n\s| \n| $/.test(node.value)) node.type = 'QUOTE_DOUBLE'
    },
  })
  return document.toString({ ...YAML, doubleQuotedAsJSON: true })
}

/** Returns the changed lines between two configurations, marked with `-` and `+`. Each change is headed by the path at which it starts. */
export function configDiff(before: Config, after: Config): string[] {
  const [old, next] = [readableText(configDocument(before)), readableText(configDocument(after))]
  const [oldLines, newLines] = [old.split('\n'), next.split('\n')]
  let last: string | undefined
  const patch = structuredPatch('', '', old, next, '', '', { context: 0, maxEditLength: MAX_COMPARED_LINES })
  return (patch?.hunks ?? [singleHunk(oldLines, newLines)]).flatMap(({ oldStart, newStart, newLines: added, lines }) => {
    const place = added > 0 ? placeOf(newLines, newStart - 1) : placeOf(oldLines, oldStart - 1)
    const heading = place === last ? [] : [`@ ${place}`]
    last = place
    return [...heading, ...lines.map((line) => `${line[0]} ${line.slice(1)}`)]
  })
}

/** Returns everything between the lines that both texts start and end with, in the form of `structuredPatch`. */
function singleHunk(old: readonly string[], next: readonly string[]) {
  const shorter = Math.min(old.length, next.length)
  let [start, end] = [0, 0]
  while (start < shorter && old[start] === next[start]) start++
  while (start + end < shorter && old.at(-1 - end) === next.at(-1 - end)) end++
  const [removed, added] = [old.slice(start, old.length - end), next.slice(start, next.length - end)]
  const lines = [...removed.map((line) => `-${line}`), ...added.map((line) => `+${line}`)]
  return { oldStart: start + 1, newStart: start + 1, newLines: added.length, lines }
}

/** Returns YAML for a reviewer. A certificate is shown as its subject and fingerprint, which can be compared with its owner's. */
export function readableText(document: GroupDocument): string {
  const text = stringify(
    document,
    (key, value: unknown) => (typeof value === 'string' ? shortened(value) : withSigners(key, value)),
    YAML,
  )
  // Another organization may have written the document, and YAML leaves the C1 control characters unescaped.
  return text.split('\n').map(printable).join('\n')
}

/** Adds the rule of a policy that the document has only as bytes, and the certificates that it names. It would be shown by its hash. */
function withSigners(key: unknown, value: unknown): unknown {
  const { type, value: text } = (value ?? {}) as { readonly type?: unknown; readonly value?: unknown }
  if (key !== 'policy' || type !== PolicyType.SIGNATURE || typeof text !== 'string') return value
  const described = decoded(() => {
    const envelope = SignaturePolicyEnvelope.decode(Buffer.from(text.replace(/^base64:/, ''), 'base64'), requestDecodeLimits)
    const certificates = envelope.identities
      .filter((each) => each.principalClassification === MSPPrincipalClassification.IDENTITY)
      .map(({ principal }) => SerializedIdentity.decode(principal))
      .map(({ mspid, idBytes }) => ({ mspId: mspid, certificate: Buffer.from(idBytes).toString() }))
    return { rule: describeSignaturePolicy(envelope), ...(certificates.length > 0 && { certificates }) }
  })
  return { type, value: text, ...described }
}

function shortened(value: string): string {
  // The document marks bytes that are text.
  const text = value.replace(/^text:/, '')
  const certificate = ONE_CERTIFICATE.test(text) ? parsed(text) : undefined
  if (certificate !== undefined)
    return `certificate of ${certificate.subject?.replaceAll('\n', ', ')}, SHA-256 ${certificate.fingerprint256}`
  const label = /^-----BEGIN ([A-Z0-9 ]+)-----/.exec(text)?.[1]
  const isEncoded = label !== undefined || (text.length > MAX_SHOWN_CHARS && /^[\w+/=:]+$/.test(text))
  return isEncoded ? `${label ?? 'data'} of ${text.length} characters, SHA-256 ${hash('sha256', text)}` : value
}

function parsed(pem: string): X509Certificate | undefined {
  try {
    return readCertificate(pem)
  } catch {
    return undefined
  }
}

/** Returns the config element and the fields that enclose a line. The document alternates between a kind, such as `groups`, and a name. */
function placeOf(lines: readonly string[], index: number): string {
  const indentOf = (line = ''): number => line.search(/\S/)
  const keys: string[] = []
  for (let at = index - 1, indent = indentOf(lines[index]); at >= 0; at--) {
    if (indentOf(lines[at]) >= indent) continue
    indent = indentOf(lines[at])
    keys.unshift(lines[at]!.replace(/^[\s-]*|:.*/g, ''))
  }
  const path = ['/Channel']
  while (keys.length > 1 && ['groups', 'values', 'policies'].includes(keys[0]!)) path.push(keys.splice(0, 2)[1]!)
  return [path.join('/'), ...keys].join(' ')
}
