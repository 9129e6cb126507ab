import { clip } from './diagram/describer.ts'
import type { Diagram, DiagramEvent } from './diagram/diagram.ts'
import { printable } from './names.ts'

/** The most lines that are shown of the period's start, which has the cause, and of its end, which has the effect. */
const HEAD_LINES = 20
const TAIL_LINES = 15
/** The faults before the period that are shown, since they may still have an effect. */
const EARLIER_FAULTS = 4
const LINE_CHARS = 160
const SHOWN: readonly DiagramEvent['type'][] = ['message', 'event', 'block', 'violation']

/** Formats a line of a transcript. */
export function transcriptLine(time: number, actor: string, text: string): string {
  return `${(time / 1000).toFixed(6).padStart(11)} ${actor.padEnd(13)} ${printable(text)}\n`
}

/** Returns the messages, faults and stored blocks at both ends of the period that led to the violation, as text. */
export function timeline({ events, from }: Diagram): string {
  const earlier = events.filter(({ time, type }) => time < from && type === 'event').slice(-EARLIER_FAULTS)
  const lines = [
    ...earlier,
    ...events.filter(({ time, type, isRoutine }) => time >= from && !isRoutine && SHOWN.includes(type)),
  ].map(({ time, actor, text, deliveries }) => {
    const to = deliveries?.map(({ to, lost }) => `${to.replace('orderer', '')}${lost === undefined ? '' : ' (lost)'}`)
    return transcriptLine(time, actor, clip(`${to === undefined ? '' : `to ${to.join(', ')}: `}${text}`, LINE_CHARS))
  })
  const omitted = lines.length - HEAD_LINES - TAIL_LINES
  if (omitted > 1) lines.splice(HEAD_LINES, omitted, `        ... ${omitted} more lines are in the diagram\n`)
  return lines.join('')
}
