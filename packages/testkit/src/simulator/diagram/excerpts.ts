import type { Violation } from '../chain-checker.ts'
import type { Diagram, DiagramEvent } from './diagram.ts'

/** The size of a page's events as JSON. It is enough for tens of thousands of messages. */
const MAX_CHARS = 8_000_000
/** How long before the first difference of two runs the period starts. */
const LEAD_MS = 1_000

/** Keeps the events that are nearest to the start of the period and to its end. Faults count as nearer, and routine events as farther. */
export function withinSize(diagram: Diagram, maxChars = MAX_CHARS): Diagram {
  const { events, from, omitted } = diagram
  const end = events.at(-1)?.time ?? 0
  const looks = new Map<string, string>()
  const ranked = events.map((event) => {
    const { time, actor, type, isRoutine, snapshot } = event
    // Without these states, a lane would show a wrong role or fault.
    const look = snapshot && `${snapshot.process} ${snapshot.role} ${snapshot.faults}`
    const isTurn = look !== undefined && looks.get(actor) !== look
    if (isTurn) looks.set(actor, look)
    const weight = isTurn || type === 'event' ? 0.001 : isRoutine ? 20 : 1
    return { event, distance: weight * Math.min(Math.abs(time - from), end - time) }
  })
  const kept = new Set<DiagramEvent>()
  let chars = 0
  // Among events of one instant, the later ones come first, so that the violation is always kept.
  for (const { event } of ranked.reverse().sort((a, b) => a.distance - b.distance)) {
    chars += JSON.stringify(event).length
    if (chars > maxChars) break
    kept.add(event)
  }
  return { ...diagram, events: events.filter((event) => kept.has(event)), omitted: omitted + events.length - kept.size }
}

/** Cuts a recording where a second one of the same plan first differs. Returns undefined if they are equal. */
export function untilDifference(first: Diagram, second: Diagram): { diagram: Diagram; violation: Violation } | undefined {
  const line = (event: DiagramEvent | undefined): string =>
    event === undefined ? 'nothing' : `'${event.actor}: ${event.text}' at ${(event.time / 1000).toFixed(6)}`
  const at = first.events.findIndex((event, i) => line(event) !== line(second.events[i]))
  if (at < 0) return undefined
  const { time } = first.events[at]!
  const message = `two runs first differ where one has ${line(first.events[at])}, and the other ${line(second.events[at])}`
  const end = { time, actor: 'checker', type: 'violation', text: `determinism: ${message}` } as const
  const events = [...first.events.slice(0, at + 1), end]
  const diagram = { ...first, events, from: Math.max(0, time - LEAD_MS), unanswered: undefined }
  return { diagram, violation: { checker: 'determinism', message, time } }
}
