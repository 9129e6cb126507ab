import { isMembership } from './membership.ts'
import { type Entry, MESSAGE_TYPES, type MemberId, type Message, type MessageType, type Snapshot } from './types.ts'

const NO_ENTRIES: readonly Entry[] = Object.freeze([])

/** The fields that a message type uses. The others default to zero. */
export interface MessageFields {
  readonly index?: number
  readonly logTerm?: number
  readonly commit?: number
  readonly hint?: number
  readonly context?: number
  readonly reject?: boolean
  readonly entries?: readonly Entry[]
  readonly snapshot?: Snapshot
}

/** The sender of a message and its current term. */
export interface Sender {
  readonly id: MemberId
  readonly incarnation: number
  readonly term: number
}

/** Creates a message with all fields set. On hot paths use the constructors below, which allocate only one object. */
export const createMessage = (
  sender: Sender,
  type: MessageType,
  to: MemberId,
  fields: MessageFields,
  term: number = sender.term,
): Message => ({
  type,
  from: sender.id,
  to,
  term,
  incarnation: sender.incarnation,
  index: fields.index ?? 0,
  logTerm: fields.logTerm ?? 0,
  commit: fields.commit ?? 0,
  hint: fields.hint ?? 0,
  context: fields.context ?? 0,
  reject: fields.reject ?? false,
  entries: fields.entries ?? NO_ENTRIES,
  snapshot: fields.snapshot,
})

export const appendMessage = (
  sender: Sender,
  to: MemberId,
  index: number,
  logTerm: number,
  commit: number,
  entries: readonly Entry[],
): Message => ({
  type: 'append',
  from: sender.id,
  to,
  term: sender.term,
  incarnation: sender.incarnation,
  index,
  logTerm,
  commit,
  hint: 0,
  context: 0,
  reject: false,
  entries,
  snapshot: undefined,
})

export const appendAccepted = (sender: Sender, to: MemberId, index: number): Message => ({
  type: 'append-result',
  from: sender.id,
  to,
  term: sender.term,
  incarnation: sender.incarnation,
  index,
  logTerm: 0,
  commit: 0,
  hint: 0,
  context: 0,
  reject: false,
  entries: NO_ENTRIES,
  snapshot: undefined,
})

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0

const TYPES: ReadonlySet<string> = new Set(MESSAGE_TYPES)
/** Message types that may have term 0, because they can precede the first election. */
const TERMLESS_TYPES: ReadonlySet<string> = new Set<MessageType>([
  'bootstrap-probe',
  'bootstrap-probe-result',
  'disown',
  'restart-probe',
  'restart-probe-result',
])

const isBytes = (value: unknown): value is Uint8Array => value instanceof Uint8Array

/** Whether the entries follow `index` without gaps, with non-decreasing terms that do not exceed the message's term. */
const areEntries = (entries: readonly Entry[], index: number, logTerm: number, term: number): boolean => {
  let lastTerm = logTerm
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]
    if (typeof entry !== 'object' || entry === null) return false
    if (entry.index !== index + 1 + i || !isCount(entry.term) || entry.term < lastTerm || entry.term > term) return false
    if (entry.kind === 'empty' ? entry.payload?.length !== 0 : entry.kind !== 'normal' && entry.kind !== 'config') return false
    if (!isBytes(entry.payload)) return false
    if (entry.membership !== undefined && (entry.kind === 'normal' || !isMembership(entry.membership))) return false
    lastTerm = entry.term
  }
  return lastTerm >= 0 && (entries.length === 0 || entries[0]!.term > 0)
}

export const isSnapshot = (value: unknown): value is Snapshot => {
  if (typeof value !== 'object' || value === null) return false
  const { index, term, membership, data } = value as Snapshot
  return isCount(index) && isCount(term) && isBytes(data) && isMembership(membership)
}

/**
 * Whether a value is a message that a correct core could have sent. Every incoming message is checked here, so the rest
 * of the core can rely on shapes and ranges.
 */
export const isWellFormed = (value: unknown): value is Message => {
  if (typeof value !== 'object' || value === null) return false
  const m = value as Message
  if (typeof m.type !== 'string' || !TYPES.has(m.type) || typeof m.reject !== 'boolean' || !Array.isArray(m.entries)) return false
  if (!isCount(m.from) || m.from === 0 || !isCount(m.to) || !isCount(m.term) || !isCount(m.incarnation) || m.incarnation === 0)
    return false
  if (!isCount(m.index) || !isCount(m.logTerm) || !isCount(m.commit) || !isCount(m.hint) || !isCount(m.context)) return false
  // Terms start at 1 with the first election.
  if (m.term === 0 && !TERMLESS_TYPES.has(m.type)) return false
  if (m.type === 'append')
    return m.logTerm <= m.term && (m.index === 0) === (m.logTerm === 0) && areEntries(m.entries, m.index, m.logTerm, m.term)
  if (m.entries.length > 0) return false
  if (m.type === 'snapshot')
    return isSnapshot(m.snapshot) && m.snapshot.index > 0 && m.snapshot.term > 0 && m.snapshot.term <= m.term
  if (m.snapshot !== undefined) return false
  // A candidate cannot have an entry of the term that it campaigns for.
  return (m.type !== 'vote' && m.type !== 'pre-vote') || m.logTerm < m.term
}
