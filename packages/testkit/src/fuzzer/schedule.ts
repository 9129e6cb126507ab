import { type Link, quorumWire, type Value, type Vote } from '@heddle/consensus-kit/quorum'
import { toleratedFaults } from '../simulator/byzantine/plan.ts'

/** A vote without its signature. */
export type Statement = Omit<Vote, 'signature'>

/** A vote with the votes that it quotes. */
export interface Ballot extends Statement {
  readonly proof: readonly Statement[]
  /** What the value of a chained proposal stands for. */
  readonly link?: Link | undefined
  /** The parent of that link, if a faulty leader has made it up. */
  readonly invented?: Link | undefined
}

/** One thing that the adversary does. `at` is a correct consenter. */
export type Action =
  /** The vote of a correct consenter in a step of a round arrives, whatever it says. */
  | { readonly type: 'deliver'; readonly at: number; readonly signer: number; readonly step: string; readonly round: number }
  /** A vote of a faulty consenter arrives. */
  | { readonly type: 'forge'; readonly at: number; readonly vote: Ballot }
  /** `timeout` lets time pass until the next timer expires. With `suspect`, the leader has been silent for a round timeout. */
  | { readonly type: 'timeout' | 'suspect' | 'restart' | 'pause' | 'resume'; readonly at: number }
  /** The attack ends, and the consenters must decide. Unless `isLossy` is set, all of their earlier votes arrive first. */
  | { readonly type: 'heal'; readonly isLossy: boolean }

const VALUE = /^[0-9a-f]{64}\/[1-9]\d{0,8}$/
const ACTION_TYPES: readonly Action['type'][] = ['deliver', 'forge', 'timeout', 'suspect', 'restart', 'pause', 'resume', 'heal']

/** One run of the fuzzer, as plain data that can be saved as JSON and replayed. */
export interface Schedule {
  readonly height: number
  readonly consenters: readonly number[]
  readonly faulty: readonly number[]
  readonly previousProposer: number | undefined
  /** The seed of each consenter's `host.random`. */
  readonly seed: string
  readonly actions: readonly Action[]
}

/**
 * Returns the value of a new block. A faulty leader has several variants in a round. Protocols may break ties by comparing values, so
 * the digests are in no useful order.
 */
export function blockOf(proposer: number, round: number, variant = 0): Value {
  const scrambled = Math.imul(round * 4 + variant + 1, 0x9e3779b1) >>> 0
  return quorumWire.toValue({ digest: scrambled.toString(16).padStart(8, '0').padEnd(64, '0'), proposer, isConfig: false })
}

export function statementOf({ signer, step, round, value, lockRound }: Statement): Statement {
  return { signer, step, round, value, lockRound }
}

/** Returns the key of the one vote that a consenter has in a step of a round. */
export function keyOf({ signer, step, round }: Pick<Statement, 'signer' | 'step' | 'round'>): string {
  return `${signer} ${round} ${step}`
}

/**
 * Checks a schedule that comes from a file. A replay must not report a fork that needs more faulty consenters than the channel tolerates.
 *
 * @throws RangeError
 */
export function checkSchedule({ height, consenters, faulty, actions }: Schedule, consentersPerFault: number): void {
  const isIds = (ids: readonly number[]): boolean =>
    Array.isArray(ids) && ids.every(Number.isInteger) && new Set(ids).size === ids.length
  const isStatement = (vote: Statement): boolean =>
    typeof vote?.step === 'string' && (vote.value === undefined || VALUE.test(vote.value))
  const isLink = ({ parent, block, ...numbers }: Link): boolean =>
    [parent, block].every((value) => value === undefined || VALUE.test(value)) &&
    [numbers.round, numbers.proposer, numbers.number].every((number) => Number.isSafeInteger(number) && number >= 0)
  const isBallot = (vote: Ballot): boolean =>
    Array.isArray(vote?.proof) &&
    [vote, ...vote.proof].every(isStatement) &&
    [vote.link, vote.invented].every((link) => link === undefined || isLink(Object(link)))
  const isAction = (action: Action): boolean =>
    ACTION_TYPES.includes(action?.type) && (action.type !== 'forge' || isBallot(action.vote))
  if (
    !(Number.isInteger(height) && height > 0) ||
    !isIds(consenters) ||
    !isIds(faulty) ||
    !Array.isArray(actions) ||
    !actions.every(isAction)
  )
    throw new RangeError('the replay is not a schedule; the fuzzer saves one for each failure')
  if (
    faulty.length < 1 ||
    faulty.length > toleratedFaults(consenters.length, consentersPerFault) ||
    !faulty.every((id) => consenters.includes(id))
  )
    throw new RangeError(`a schedule must have at least one faulty consenter, and fewer than one in ${consentersPerFault}`)
}
