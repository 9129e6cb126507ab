import type { DetachedConsenter, Vote } from '@heddle/consensus-kit/quorum'
import { keyOf } from './schedule.ts'

/** A stall has few causes, and more would bury them. */
const MAX_LACKS = 3

/** Says where a consenter is stuck, and which votes it lacks: those that another one has, and those that would complete its round. */
export function describeStuck(id: number, correct: ReadonlyMap<number, DetachedConsenter>): string {
  const consenter = correct.get(id)!
  const { round, leader, missing, consenters, quorum } = consenter
  const tallies = consenter.tallies()
  const own = new Set(tallies.flat().map((vote) => `${keyOf(vote)} ${vote.value}`))
  const elsewhere = new Map<string, string>()
  for (const [other, holder] of correct)
    for (const votes of holder.tallies().filter(({ length }) => length >= quorum)) {
      const lacked = votes.filter((vote) => !own.has(`${keyOf(vote)} ${vote.value}`)).map(({ signer }) => signer)
      if (votes.length - lacked.length < quorum && !elsewhere.has(nameOf(votes)))
        elsewhere.set(nameOf(votes), `${nameOf(votes)} from ${lacked.sort().join(', ')}, which ${other} has`)
    }
  const current = tallies.filter(([vote]) => vote!.round === round)
  const short = current.filter((votes) => votes.length < quorum && !['proposal', 'decision'].includes(votes[0]!.step))
  const lacks = [
    ...[...elsewhere.values()].reverse(),
    ...missing.map((value) => `the batch of ${value}`),
    ...short.map((votes) => {
      const absent = consenters.filter((each) => !votes.some(({ signer }) => signer === each))
      return `${nameOf(votes)} (${quorum - votes.length} more needed; none came from ${absent.join(', ')})`
    }),
    ...(current.some(([vote]) => vote!.step === 'proposal') ? [] : [`the proposal of ${leader}`]),
  ]
  return `${id} is in round ${round}${lacks.length > 0 ? `, and lacks ${lacks.slice(0, MAX_LACKS).join(', and ')}` : ''}`
}

function nameOf([vote]: readonly Vote[]): string {
  return `${vote!.step}(round ${vote!.round}, ${vote!.value ?? 'nil'})`
}

/** Returns whether values got certificates in many of the rounds after `since`, so that no lack of votes explains a stall. */
export function keepsCertifying(correct: Iterable<DetachedConsenter>, since: number): boolean {
  const all = [...correct]
  const certificates = all.flatMap((each) => each.tallies().filter(({ length }) => length >= each.quorum))
  const rounds = certificates.flatMap(([vote]) => (vote!.value !== undefined && vote!.round > since ? vote!.round : []))
  return new Set(rounds).size > (Math.max(...all.map(({ round }) => round)) - since) / 4
}
