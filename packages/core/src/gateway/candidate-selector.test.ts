import { expect, it } from 'vitest'
import { fakeMembership, identityBytes } from '../../test/support/endorse/endorsement.fixture.ts'
import type { EndorserEndpoint } from '../node/directory.ts'
import { CandidateSelector } from './candidate-selector.ts'

const endpoint = (mspId: string, name: string, height: number | undefined, isHeightLive = false) => {
  const created = {
    node: name,
    mspId,
    identity: identityBytes(mspId, name),
    alive: true,
    height,
    isHeightLive,
    asked: 0,
    reach: async () => {
      created.asked++
    },
  }
  return created
}

it('puts remote peers that are far behind last, and refreshes their height', async () => {
  const lost = endpoint('B', 'b1', 3)
  const all = [endpoint('A', 'a0', 900, true), lost, endpoint('B', 'b0', 880), endpoint('C', 'c0', undefined)]
  const candidates = new CandidateSelector('A')
  const membership = fakeMembership(['A', 'B', 'C'])
  const order = (): string =>
    candidates
      .of(membership, all as unknown as readonly EndorserEndpoint[], false)
      .map((each) => each.endpoint.node)
      .join()
  expect([order(), order()]).toEqual(['a0,b0,c0,b1', 'a0,b0,c0,b1'])
  expect(lost.asked).toBe(1)
  lost.height = 890
  expect(new Set([order(), order()])).toEqual(new Set(['a0,b0,b1,c0', 'a0,b1,b0,c0']))
})

it('puts a newly started peer last if it knows that it is far behind, even without the heights of others', () => {
  const all = [{ ...endpoint('A', 'a0', 1, true), isFarBehind: true }, endpoint('A', 'a1', undefined)]
  const candidates = new CandidateSelector('A')
  for (let i = 0; i < 4; i++) {
    const [first] = candidates.of(fakeMembership(['A']), all as unknown as readonly EndorserEndpoint[], false)
    expect(first?.endpoint.node).toBe('a1')
  }
})

it('does not demote other peers because one peer claims a much greater height', () => {
  const all = [endpoint('A', 'a0', 900), endpoint('B', 'b0', 2 ** 50), endpoint('C', 'c0', 895)]
  const [first] = new CandidateSelector('A').of(
    fakeMembership(['A', 'B', 'C']),
    all as unknown as readonly EndorserEndpoint[],
    false,
  )
  expect(first?.endpoint.node).toBe('a0')
})

it('keeps a local peer first, whatever heights its own and other organizations claim', () => {
  const all = [endpoint('A', 'a1', 2 ** 50), endpoint('A', 'a0', 900, true), endpoint('B', 'b0', 2 ** 50)]
  const candidates = new CandidateSelector('A')
  for (let i = 0; i < 4; i++) {
    const [first] = candidates.of(fakeMembership(['A', 'B']), all as unknown as readonly EndorserEndpoint[], false)
    expect(first?.endpoint.node).toBe('a0')
  }
})
