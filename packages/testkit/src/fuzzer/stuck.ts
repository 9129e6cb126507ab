import type { DetachedConsenter, Vote } from '@heddle/consensus-kit/quorum'
import { keyOf } from './schedule.ts'

/** A stall has few causes, and more would bury them. */
const MAX_LACKS = 3

type Correct = ReadonlyMap<number, DetachedConsenter>

/** Says where some consenters are stuck, and which steps nobody has taken there. */
export function describeStuck(ids: readonly number[], correct: Correct, steps: readonly string[]): string {
  const alike = Map.groupBy(ids, (id) => lacksOf(id, correct))
  const round = Math.min(...ids.map((id) => correct.get(id)!.round))
  const unused = unusedSteps(round, correct, steps)
  return [
    ...Array.from(alike, ([lacks, some]) => `${some.length > 1 ? 'each of ' : ''}${some.join(', ')} ${lacks}`),
    ...(unused.length > 0 ? [`in round ${round}, nobody has sent ${unused.join(' or ')}`] : []),
  ].join('; ')
}

/** Says why the rounds after `since` have passed without a decision. The votes that the last round still lacks do not explain that. */
export function describeFruitless(since: number, correct: Correct, steps: readonly string[]): string {
  const all = [...correct.values()]
  const rounds = all.map(({ round }) => round)
  const tallies = all.flatMap((each) => each.tallies()).filter(([vote]) => vote!.round > since && vote!.value !== undefined)
  const roundsOf = (some: readonly (readonly Vote[])[]): number[] => some.map(([vote]) => vote!.round)
  const certified = new Set(roundsOf(tallies.filter(({ length }) => length >= all[0]!.quorum)))
  if (certified.size > (Math.max(...rounds) - since) / 4)
    return 'values keep getting certificates, but are not decided. The protocol may need more correct leaders in a row than it gets'
  const proposed = roundsOf(tallies.filter(([vote]) => vote!.step === 'proposal'))
  const last = Math.max(...proposed.filter((round) => round < Math.max(...rounds) && !certified.has(round)))
  if (last < 0) return 'most rounds have no proposal'
  const voters = new Set(
    tallies.flat().flatMap(({ round, step, signer }) => (round === last && step !== 'proposal' ? signer : [])),
  )
  const unused = unusedSteps(last, correct, steps)
  return [
    `proposals get no certificate. For that of round ${last}, ${voters.size === 0 ? 'nobody' : `only ${[...voters].sort().join(', ')}`} voted`,
    ...(unused.length > 0 ? [`nobody has sent ${unused.join(' or ')} in that round`] : []),
  ].join(', and ')
}

function unusedSteps(round: number, correct: Correct, steps: readonly string[]): string[] {
  const votes = [...correct.values()].flatMap((each) => each.tallies().flat())
  return steps.filter((step) => !votes.some((vote) => vote.round === round && vote.step === step))
}

/** Says which votes a consenter lacks: those that another one has, and those that would complete its round. */
function lacksOf(id: number, correct: Correct): string {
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
    ...short
      .filter((votes) => !elsewhere.has(nameOf(votes)))
      .map((votes) => {
        const absent = consenters.filter((each) => !votes.some(({ signer }) => signer === each))
        return `${nameOf(votes)} (${quorum - votes.length} more needed; none came from ${absent.join(', ')})`
      }),
    ...(current.some(([vote]) => vote!.step === 'proposal') ? [] : [`the proposal of ${leader}`]),
  ]
  return `is in round ${round}${lacks.length > 0 ? `, and lacks ${lacks.slice(0, MAX_LACKS).join(', and ')}` : ''}`
}

function nameOf([vote]: readonly Vote[]): string {
  return `${vote!.step}(round ${vote!.round}, ${vote!.value ?? 'nil'})`
}
