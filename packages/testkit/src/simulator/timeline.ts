import type { Violation } from './chain-checker.ts'
import type { Plan } from './plan.ts'
import { simulate } from './simulate.ts'
import type { OrderingSubject } from './subject.ts'

/** How far the timeline goes back if the violation names no block. */
const WINDOW_MS = 5_000
/** The most lines that are shown of the window's start, which has the cause, and of its end, which has the effect. */
const HEAD_LINES = 70
const TAIL_LINES = 50
/** The faults before the window that are shown, since they may still be in effect. */
const EARLIER_FAULTS = 8

interface Line {
  readonly time: number
  readonly actor: string
  readonly text: string
  readonly kind: 'event' | 'log' | 'message'
}

/** Formats a line of a transcript. */
export function transcriptLine(time: number, actor: string, text: string): string {
  return `${(time / 1000).toFixed(6).padStart(11)} ${actor.padEnd(13)} ${text}\n`
}

/**
 * Runs a plan again, and returns the messages, faults and stored blocks that led to its first violation, as text. If the violation
 * names a block, the timeline starts where the block before it was first stored. It is empty if the plan does not fail.
 */
export async function timeline(subject: OrderingSubject, plan: Plan): Promise<string> {
  const lines: Line[] = []
  const listener = (time: number, actor: string, text: string, kind: Line['kind']): void => {
    // What the clients were told matters only at the end, where the violation says it.
    if (!/^(acknowledged|refused) /.test(text)) lines.push({ time, actor, text, kind })
  }
  const [violation] = (await simulate(subject, plan, listener, { messages: true })).violations
  if (violation === undefined) return ''
  const start = startOf(violation, lines)
  const earlier = lines.filter(({ time, kind }) => time < start && kind === 'event').slice(-EARLIER_FAULTS)
  const distinct = withoutRepeats(lines.filter(({ time }) => time >= start && time <= violation.time))
  const shown = plan.byzantine === undefined ? distinct : bySender(distinct)
  const format = (some: readonly Line[]): string =>
    some.map(({ time, actor, text }) => transcriptLine(time, actor, text)).join('')
  const omitted = shown.length - HEAD_LINES - TAIL_LINES
  const window =
    omitted > 0
      ? `${format(shown.slice(0, HEAD_LINES))}        ... ${omitted} lines omitted\n${format(shown.slice(-TAIL_LINES))}`
      : format(shown)
  return `timeline, without repeated messages:\n${format(earlier)}${earlier.length > 0 ? '        ...\n' : ''}${window}`
}

function startOf({ message, time }: Violation, lines: readonly Line[]): number {
  const block = /\bblocks? (\d+)/.exec(message)?.[1]
  const previous = lines.find(({ text }) => text.startsWith(`stored block ${Number(block) - 1}:`))
  return previous?.time ?? (block === '1' ? 0 : time - WINDOW_MS)
}

function withoutRepeats(lines: readonly Line[]): readonly Line[] {
  const seen = new Set<string>()
  return lines.filter(({ actor, text, kind }) => kind !== 'message' || seen.size < seen.add(`${actor} ${text}`).size)
}

/** Makes one line of each message and all who get it. In a Byzantine protocol, most messages go from every node to every other. */
function bySender(lines: readonly Line[]): Line[] {
  const receivers = new Map<string, string[]>()
  const firsts = lines.flatMap((line): { line: Line; to: string[] | undefined }[] => {
    if (line.kind !== 'message') return [{ line, to: undefined }]
    const [, sender, text] = /^gets from (\S+): (.*)/s.exec(line.text) ?? []
    if (sender === undefined) return []
    const known = receivers.get(`${sender} ${text}`)
    const to = known ?? []
    to.push(line.actor)
    receivers.set(`${sender} ${text}`, to)
    return known === undefined ? [{ line: { ...line, actor: sender, text: text! }, to }] : []
  })
  const numbers = (names: readonly string[]): string =>
    names
      .map((name) => name.replace('orderer', ''))
      .sort()
      .join(',')
  return firsts.map(({ line, to }) => (to === undefined ? line : { ...line, text: `to ${numbers(to)}: ${line.text}` }))
}
