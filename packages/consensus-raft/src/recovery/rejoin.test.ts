import { describe, expect, it } from 'vitest'
import type { LogReport } from '../messages/recovery-message.ts'
import { type RejoinFacts, rejoinState } from './rejoin.ts'

interface Case extends Partial<RejoinFacts> {
  readonly voters?: readonly number[]
  readonly outgoing?: readonly number[]
  readonly learners?: readonly number[]
  readonly reporters: readonly number[]
  readonly lastIndex?: number
}

/** Member 1 rejoins. The others are in term 3, and have applied entry 10. */
function rejoin({ voters = [1, 2, 3, 4, 5], outgoing = [], learners = [], reporters, lastIndex = 10, ...facts }: Case) {
  const members = [...new Set([...voters, ...outgoing, ...learners])]
  const applied = { index: 10, term: 3, membership: { voters, outgoing, learners }, data: new Uint8Array(0) }
  const reports = reporters.map((id) => {
    const report: LogReport = { id, term: 3, lastIndex, lastTerm: 3, members, incarnation: 0, applied }
    return [id, { first: report, latest: report }] as const
  })
  return rejoinState(1, members, new Map(reports), { hasLeader: true, idle: [], formerTerm: undefined, ...facts })
}

describe('a consenter that rejoins', () => {
  it('needs no report of an idle member if a majority has reported', () => {
    expect(rejoin({ reporters: [3, 4, 5], idle: [2] })).toMatchObject({ hardState: { term: 3, vote: 1, commit: 10 } })
  })

  it.each<[string, Case, number[]]>([
    ['a silent member', { reporters: [3, 4, 5] }, [2]],
    ['idle members without which there is no majority', { reporters: [4, 5], idle: [2, 3] }, [2, 3]],
    ['a majority, and not just half', { voters: [1, 2, 3, 4], reporters: [3, 4], idle: [2] }, [2]],
    ['a majority without learners', { voters: [1, 2, 3], learners: [4, 5], reporters: [3, 4, 5], idle: [2] }, [2]],
    ['a majority of the outgoing voters', { outgoing: [1, 2, 3, 4], reporters: [3, 4, 5], idle: [2] }, [2]],
    ['the commit of the reported entries', { reporters: [3, 4, 5], idle: [2], lastIndex: 11 }, []],
  ])('waits for %s', (_, given, waitingFor) => {
    expect(rejoin(given)).toEqual({ waitingFor })
  })

  it('does not vote again in the term of its former log', () => {
    expect(rejoin({ reporters: [3, 4, 5], idle: [2], formerTerm: 4 })).toMatchObject({ hardState: { term: 4, vote: 1 } })
  })
})
