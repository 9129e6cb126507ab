/** Flow control for one follower, checked against message transcripts: probe, replicate, windows, backtracking, limits. */
import { describe, expect, it } from 'vitest'
import { bytes, entriesOf, TestNode } from '../../test/support/core/test-node.fixture.ts'

/** The leader of a two-node cluster, still probing follower 2. */
const probing = (terms: number[] = [], options = {}): TestNode => {
  const term = terms.at(-1) ?? 0
  const node = new TestNode({
    voters: [1, 2],
    options,
    restored: { hardState: { term, vote: 0, commit: 0 }, entries: entriesOf(1, ...terms) },
  })
  node.lead()
  return node
}

const peer = (node: TestNode): object => node.status.peers.find(({ id }) => id === 2)!

describe('probe and replicate', () => {
  it('sends one probe, retries after a heartbeat response, and opens the window after an acknowledgement', () => {
    const node = probing()
    expect(node.transcript()).toEqual(['→2 t1 pre-vote 0/0', '→2 t1 vote 0/0', '→2 t1 append after 0/0 [1/1] commit 0'])
    node.propose('a')
    node.propose('b')
    expect(node.transcript()).toEqual([])
    expect(peer(node)).toMatchObject({ state: 'probe', match: 0, next: 1 })
    node.from(2, 'heartbeat-result')
    expect(node.transcript()).toEqual(['→2 t1 append after 0/0 [] commit 0'])
    node.from(2, 'append-result', { index: 1 })
    expect(peer(node)).toMatchObject({ state: 'replicate', match: 1, next: 4 })
    expect(node.transcript()).toEqual(['→2 t1 append after 1/1 [2/1 3/1] commit 1'])
    node.propose('c')
    node.propose('d')
    expect(node.transcript()).toEqual(['→2 t1 append after 3/1 [4/1] commit 1', '→2 t1 append after 4/1 [5/1] commit 1'])
  })

  it('sends the entries again once the follower has accepted an empty probe, because the first probe was lost', () => {
    const node = probing()
    node.from(2, 'heartbeat-result')
    node.from(2, 'heartbeat-result')
    expect(node.sent('append').map(({ entries }) => entries.length)).toEqual([1, 0, 0])
    node.from(2, 'append-result', { index: 0 })
    expect(node.transcript()).toEqual(['→2 t1 append after 0/0 [1/1] commit 0'])
  })

  it('sends entries that are proposed together in one append', () => {
    const node = probing()
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    for (const text of ['a', 'b', 'c']) node.core.propose([bytes(text)], node.now)
    node.pump()
    expect(node.transcript()).toEqual(['→2 t1 append after 1/1 [2/1 3/1 4/1] commit 1'])
  })

  it('backtracks over a long conflicting suffix one term at a time', () => {
    const node = probing([1, 3, 3, 3, 5, 5, 5, 5, 5])
    expect(node.sent('append')).toMatchObject([{ index: 9 }])
    // The follower has terms 1 1 1 1 2 2, so no entry of term 3 or later can match.
    node.from(2, 'append-result', { index: 9, reject: true, hint: 6, logTerm: 2 })
    expect(node.transcript()).toEqual(['→2 t6 append after 1/1 [2/3 3/3 4/3 5/5 6/5 7/5 8/5 9/5 10/6] commit 0'])
  })

  it('a follower with a suffix of later terms hints at the last index that may match', () => {
    const node = new TestNode({
      restored: { hardState: { term: 7, vote: 0, commit: 0 }, entries: entriesOf(1, 1, 3, 3, 4, 4, 5, 5, 5, 6) },
    })
    node.from(2, 'append', { index: 8, logTerm: 3 })
    expect(node.transcript()).toEqual(['→2 t7 reject 8, try 3/3'])
  })

  it('ignores stale responses to an earlier probe or below the match index', () => {
    const node = probing([1, 1, 1, 1])
    node.from(2, 'append-result', { index: 4, reject: true, hint: 2, logTerm: 1 })
    expect(peer(node)).toMatchObject({ state: 'probe', next: 3 })
    node.sent()
    node.from(2, 'append-result', { index: 4, reject: true, hint: 0, logTerm: 0 })
    expect(peer(node)).toMatchObject({ state: 'probe', next: 3 })
    node.from(2, 'append-result', { index: 5 })
    node.from(2, 'append-result', { index: 3, reject: true, hint: 0, logTerm: 0 })
    node.from(2, 'append-result', { index: 4 })
    expect(peer(node)).toMatchObject({ state: 'replicate', match: 5 })
  })

  it('falls back to probing from the match index after a rejection while replicating', () => {
    const node = probing()
    node.from(2, 'append-result', { index: 1 })
    node.propose('a')
    node.propose('b')
    node.sent()
    node.from(2, 'append-result', { index: 2, reject: true, hint: 1, logTerm: 1 })
    expect(peer(node)).toMatchObject({ state: 'probe', match: 1, next: 2 })
    expect(node.transcript()).toEqual(['→2 t1 append after 1/1 [2/1 3/1] commit 1'])
  })

  it('detects a lost final append with an empty append after the next heartbeat', () => {
    const node = probing()
    node.from(2, 'append-result', { index: 1 })
    node.propose('a')
    node.sent()
    node.from(2, 'heartbeat-result')
    expect(node.transcript()).toEqual(['→2 t1 append after 2/1 [] commit 1'])
  })

  it('probes an unreachable peer, even if it is caught up', () => {
    const node = probing()
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    node.core.unreachable(2)
    node.core.unreachable(9)
    expect(peer(node)).toMatchObject({ state: 'probe', next: 2 })
    node.pump()
    expect(node.transcript()).toEqual(['→2 t1 append after 1/1 [] commit 1'])
    node.from(2, 'append-result', { index: 1 })
    expect(peer(node)).toMatchObject({ state: 'replicate' })
  })
})

describe('windows and limits', () => {
  it('keeps at most maxInflight messages in flight and sends one more per response', () => {
    const node = probing([], { maxInflight: 2, maxMessageBytes: 1 })
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    node.propose('a', 'b', 'c', 'd')
    expect(node.sent('append').map(({ entries }) => entries[0]!.index)).toEqual([2, 3])
    node.from(2, 'append-result', { index: 2 })
    expect(node.sent('append').map(({ entries }) => entries[0]!.index)).toEqual([4])
    node.from(2, 'append-result', { index: 4 })
    expect(node.sent('append').map(({ entries }) => entries[0]!.index)).toEqual([5])
  })

  it('keeps at most maxInflightBytes in flight, plus the message that crosses the limit', () => {
    const node = probing([], { maxMessageBytes: 200, maxInflightBytes: 300 })
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    for (let i = 0; i < 5; i++) node.core.propose([new Uint8Array(150)], node.now)
    node.pump()
    expect(node.sent('append').map(({ entries }) => entries.length)).toEqual([1, 1])
  })

  it('detects a lost full window with an empty append after a heartbeat', () => {
    const node = probing([], { maxInflight: 1, maxMessageBytes: 1 })
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    node.propose('a', 'b')
    node.sent()
    node.from(2, 'heartbeat-result')
    expect(node.transcript()).toEqual(['→2 t1 append after 2/1 [] commit 1'])
    node.from(2, 'append-result', { index: 2, reject: true, hint: 1, logTerm: 1 })
    expect(node.transcript()).toEqual(['→2 t1 append after 1/1 [2/1] commit 1'])
  })

  it('sends an entry larger than maxMessageBytes alone', () => {
    const node = probing([], { maxMessageBytes: 100 })
    node.from(2, 'append-result', { index: 1 })
    node.sent()
    node.core.propose([bytes('a'), new Uint8Array(1000), bytes('b'), bytes('c')], node.now)
    node.pump()
    expect(node.sent('append').map(({ entries }) => entries.map(({ index }) => index))).toEqual([[2], [3], [4, 5]])
  })

  it('rejects proposals above maxUncommittedBytes until a commit frees space', () => {
    const node = probing([], { maxUncommittedBytes: 10 })
    node.from(2, 'append-result', { index: 1 })
    expect(node.core.propose([new Uint8Array(11)], node.now).accepted).toBe(true)
    expect(node.core.propose([bytes('a')], node.now)).toEqual({ accepted: false, reason: 'too-much-uncommitted', leader: 1 })
    expect(node.core.proposeConfig(bytes('c'), undefined, node.now)).toMatchObject({ reason: 'too-much-uncommitted' })
    expect(node.core.proposeConfig(bytes(''), { voters: [1], learners: [2] }, node.now).accepted).toBe(true)
    expect(node.status.lastIndex).toBe(3)
    node.pump()
    node.from(2, 'append-result', { index: 3 })
    expect(node.status.uncommittedBytes).toBe(0)
    expect(node.core.propose([bytes('a')], node.now).accepted).toBe(true)
  })

  it('a new leader counts the uncommitted entries that it inherits', () => {
    const node = probing([1, 1, 1])
    expect(node.status.uncommittedBytes).toBe(3)
    node.from(2, 'append-result', { index: 4 })
    expect(node.status.uncommittedBytes).toBe(0)
  })

  it('a follower rejects proposals and names the known leader', () => {
    const node = new TestNode()
    expect(node.propose('a')).toEqual({ accepted: false, reason: 'not-leader', leader: 0 })
    node.from(3, 'heartbeat', {}, 1)
    expect(node.propose('a')).toEqual({ accepted: false, reason: 'not-leader', leader: 3 })
    expect(node.core.proposeConfig(bytes('c'), undefined, node.now)).toMatchObject({ reason: 'not-leader', leader: 3 })
  })

  it('rejects empty proposals and empty payloads', () => {
    const node = probing()
    expect(node.core.propose([], node.now)).toMatchObject({ reason: 'empty-proposal' })
    expect(node.core.propose([bytes('a'), bytes('')], node.now)).toMatchObject({ reason: 'empty-proposal' })
    expect(node.core.proposeConfig(bytes(''), undefined, node.now)).toMatchObject({ reason: 'empty-proposal' })
    expect(node.status.lastIndex).toBe(1)
  })

  it('writes a commit index change without an fsync', () => {
    const node = probing()
    node.from(2, 'append-result', { index: 1 })
    expect(node.batches.at(-1)).toMatchObject({ hardState: { commit: 1 }, entries: [], sync: false })
  })

  it('throws if a batch that was never issued is reported as durable', () => {
    const node = probing()
    expect(() => node.core.persisted(99, node.now)).toThrow(/UNKNOWN_SEQUENCE/)
  })
})
