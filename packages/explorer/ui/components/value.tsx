import type { ValueView } from '@heddle/sdk/inspect'
import { Text } from '@mantine/core'
import { diffLines } from 'diff'
import { useMemo } from 'react'
import { bytesText, Data } from './fields.tsx'

/** Larger differences are shown as a replacement, because finding them takes quadratic time. */
const MAX_CHANGED_LINES = 500
/** Deeper JSON is not indented further, which would take quadratic space. */
const MAX_INDENT = 20
const MAX_HEX_BYTES = 1024
/** The unchanged lines that are kept on each side of a change when a diff is folded. */
const CONTEXT_LINES = 4

/** A value in full: JSON indented, other text as it is, and binary data in hex. */
export function Value({ value }: { readonly value: ValueView }) {
  if (value.size === 0) return <Note>(empty)</Note>
  return (
    <div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, so the keyboard must reach it. */}
      <pre className="data" tabIndex={0}>
        {readable(value)}
      </pre>
      <SizeNote value={value} />
    </div>
  )
}

/** The start of a value, on one line. */
export function ValuePreview({ value }: { readonly value: ValueView }) {
  return value.text === undefined ? (
    <Note>binary, {bytesText(value.size)}</Note>
  ) : (
    <Data length={160}>{value.text.replace(/\s+/g, ' ')}</Data>
  )
}

/** A value before and after a change. */
export function ValueChange({ before, after }: { readonly before: ValueView | null; readonly after: ValueView | undefined }) {
  return (
    <div>
      <Diff before={before === null ? '' : readable(before)} after={after === undefined ? '' : readable(after)} />
      {after && <SizeNote value={after} />}
    </div>
  )
}

interface DiffProps {
  readonly before: string
  readonly after: string
  /** Leaves out long runs of unchanged lines, so that a small change to a large text is in view. */
  readonly folded?: boolean
}

export function Diff({ before, after, folded = false }: DiffProps) {
  const parts = useMemo(() => {
    const [from, to] = [before && `${before}\n`, after && `${after}\n`]
    return (
      diffLines(from, to, { maxEditLength: MAX_CHANGED_LINES }) ?? [
        { value: from, added: false, removed: true },
        { value: to, added: true, removed: false },
      ]
    )
  }, [before, after])
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, so the keyboard must reach it.
    <pre className="data" tabIndex={0}>
      {parts.map(({ value, added, removed }, index) => {
        const Element = added ? 'ins' : removed ? 'del' : 'span'
        const text = folded && !added && !removed ? fold(value) : value
        return <Element key={index}>{text.replace(/^(?=.)/gms, added ? '+ ' : removed ? '- ' : '  ')}</Element>
      })}
    </pre>
  )
}

function fold(unchanged: string): string {
  const lines = unchanged.split(/(?<=\n)/)
  const hidden = lines.length - 2 * CONTEXT_LINES
  if (hidden > 1) lines.splice(CONTEXT_LINES, hidden, `… ${hidden} unchanged lines\n`)
  return lines.join('')
}

export function Note({ children }: { readonly children: React.ReactNode }) {
  return (
    <Text span c="dimmed" size="xs">
      {children}
    </Text>
  )
}

function SizeNote({ value: { size, text, truncated, decoded } }: { readonly value: ValueView }) {
  if (decoded !== undefined) return <Note>Decoded from {bytesText(size)}</Note>
  const isCut = truncated || (text === undefined && size > MAX_HEX_BYTES)
  return (
    (isCut || text === undefined) && (
      <Note>{`${text === undefined ? 'Binary, ' : ''}${bytesText(size)}${isCut ? '; only the start is shown' : ''}`}</Note>
    )
  )
}

function readable({ text, base64 = '', decoded }: ValueView): string {
  if (decoded !== undefined) return JSON.stringify(decoded, undefined, 2)
  if (text !== undefined) return isJson(text) ? indented(text) : text
  const hex = Array.from(atob(base64).slice(0, MAX_HEX_BYTES), (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join(
    ' ',
  )
  return hex.replace(/(.{47}) /g, '$1\n')
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object'
  } catch {
    return false
  }
}

/** Indents JSON token by token. Parsing and printing it would round large numbers and hide repeated names. */
function indented(json: string): string {
  let depth = 0
  const line = () => `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
    if ('{[,'.includes(token)) return token + line()
    if (token === '}' || token === ']') return line() + token
    return token === ':' ? ': ' : token.trim()
  })
}
