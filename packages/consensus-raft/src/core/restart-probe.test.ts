import { describe, expect, it } from 'vitest'
import { TestCluster } from '../../test/support/core/test-cluster.fixture.ts'
import { entriesOf, initialSnapshot, T, TestNode } from '../../test/support/core/test-node.fixture.ts'
import type { Restored } from './types.ts'

/** Entries 1 to 5 of term 2, with no vote in that term. */
const log: Restored = {
  snapshot: initialSnapshot(1, 2, 3),
  entries: entriesOf(1, 2, 2, 2, 2, 2),
  hardState: { term: 2, vote: 0, commit: 3 },
  restarted: true,
}
const restarted = (restored: Restored = {}): TestNode => {
  const node = new TestNode({ restored: { ...log, ...restored } })
  node.elapse(0)
  return node
}

/** The response of a member whose log is as long as this node's. */
const same = { commit: 3, hint: 5, logTerm: 2 }

describe('a restarted member, whose disk may be an older copy', () => {
  it('probes the other members and does not participate until they respond', () => {
    const node = restarted()
    expect(node.transcript()).toEqual(['→2 t2 restart-probe', '→3 t2 restart-probe'])
    expect(node.from(2, 'vote', { index: 9, logTerm: 2 }, 3)).toBe('silent')
    expect(node.from(2, 'heartbeat', {}, 3)).toBe('silent')
    node.from(2, 'restart-probe-result', same, 2)
    expect(node.status.silent).toBe('returning')
    node.elapse(100)
    expect(node.transcript()).toEqual(['→3 t2 restart-probe'])
    node.from(3, 'restart-probe-result', same, 2)
    expect(node.status.silent).toBe('no')
    node.from(2, 'vote', { index: 5, logTerm: 2 }, 3)
    expect(node.transcript()).toEqual(['→2 t3 vote-result'])
  })

  it('waits at most T, so that a member that is down cannot block an election', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', same, 2)
    while (node.now < T) node.wait()
    expect(node.status.silent).toBe('no')
    node.sent()
    // A late response still counts.
    node.from(3, 'restart-probe-result', { commit: 8, hint: 8, logTerm: 2 }, 2)
    node.from(2, 'vote', { index: 5, logTerm: 2 }, 3)
    expect(node.transcript()).toEqual(['→2 t3 vote-result no'])
  })

  it('does not vote in a term that the other members already know', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', same, 7)
    node.from(3, 'restart-probe-result', same, 6)
    expect(node.status.term).toBe(7)
    node.sent()
    node.from(3, 'vote', { index: 9, logTerm: 6 }, 7)
    node.from(3, 'vote', { index: 9, logTerm: 6 }, 8)
    expect(node.transcript()).toEqual(['→3 t7 vote-result no', '→3 t8 vote-result'])
  })

  it('does not campaign or vote for a less up-to-date log until it has caught up with the reported logs', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', { commit: 3, hint: 9, logTerm: 2 }, 2)
    node.from(3, 'restart-probe-result', same, 2)
    node.sent()
    node.from(3, 'vote', { index: 7, logTerm: 2 }, 3)
    expect(node.transcript()).toEqual(['→3 t3 vote-result no'])
    node.elapse(3 * T)
    expect(node.sent('pre-vote')).toEqual([])
    node.from(2, 'append', { index: 5, logTerm: 2, entries: entriesOf(6, 2, 2, 2, 2) }, 4)
    node.elapse(3 * T)
    expect(node.sent('pre-vote')).toHaveLength(2)
  })

  it('eventually stops waiting for entries that only a failed member had', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', { commit: 3, hint: 9, logTerm: 2 }, 2)
    node.from(3, 'restart-probe-result', same, 2)
    while (node.now < 11 * T) node.wait()
    node.sent()
    node.from(3, 'vote', { index: 5, logTerm: 2 }, 9)
    expect(node.transcript()).toContain('→3 t9 vote-result')
  })

  it('is disowned if the leader counts on entries that it lacks', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', { ...same, index: 6 }, 2)
    expect(node.status.silent).toBe('disowned')
    const later = restarted()
    later.from(2, 'restart-probe-result', { ...same, index: 1 }, 3)
    expect(later.status.silent).toBe('disowned')
  })

  it('learns its match index from the leader', () => {
    const leader = new TestNode().settle()
    leader.propose('a')
    leader.acceptAll([2])
    leader.from(2, 'restart-probe')
    leader.from(3, 'restart-probe')
    expect(leader.sent('restart-probe-result')).toMatchObject([
      { to: 2, index: 2, commit: 2, hint: 2, logTerm: 1 },
      { to: 3, index: 1, commit: 2, hint: 2, logTerm: 1 },
    ])
  })

  it("counts as active in the leader's quorum check while it probes", () => {
    const leader = new TestNode().settle()
    while (leader.now < 3 * T) {
      leader.from(2, 'restart-probe')
      leader.wait()
    }
    expect(leader.status.role).toBe('leader')
    while (leader.now < 6 * T) leader.wait()
    expect(leader.status.role).not.toBe('leader')
  })

  it('does not probe as a single voter', () => {
    const node = new TestNode({ voters: [1], restored: { ...log, snapshot: initialSnapshot(1) } })
    expect(node.status.silent).toBe('no')
  })
})

describe('a restarted member that is behind a reported log', () => {
  /** Returns a node to which member 2 has reported entries up to 9, and which has asked both members again. */
  const waiting = (): TestNode => {
    const node = restarted()
    node.from(2, 'restart-probe-result', { ...same, hint: 9 })
    node.from(3, 'restart-probe-result', same)
    node.elapse(100)
    return node
  }

  const grants = (node: TestNode, index: number): boolean => {
    node.sent()
    node.from(3, 'pre-vote', { index, logTerm: 2 }, 3)
    return !node.sent('pre-vote-result')[0]!.reject
  }

  it('is elected if it alone has a committed entry, and the reporting member returns with an older disk', () => {
    // Member 2 led term 2 and committed entry 6 with this member, but neither knows that any more.
    const intact = new TestNode({ restored: { ...log, entries: entriesOf(1, 2, 2, 2, 2, 2, 2) }, random: 0.9 })
    intact.from(2, 'restart-probe-result', { ...same, hint: 8 })
    // The stale member has the shortest election timeout, so it wins if both wait until their restrictions expire.
    const stale = new TestNode({ id: 2, options: { incarnation: 1002 }, restored: log, random: 0 })
    const lagging = new TestNode({ id: 3, restored: { ...log, restarted: false }, random: 0.9 })
    const cluster = new TestCluster(intact, stale, lagging)
    while (intact.now < 13 * T) cluster.elapse(50)
    expect(intact.status.role).toBe('leader')
    for (const member of [intact, stale, lagging]) expect(member.committed.find(({ index }) => index === 6)?.term).toBe(2)
  })

  it('stops waiting for lost entries only when every member has responded since the loss', () => {
    const node = waiting()
    node.from(2, 'restart-probe-result', same)
    node.from(2, 'restart-probe-result', same)
    expect(grants(node, 7)).toBe(false)
    node.from(3, 'restart-probe-result', { ...same, hint: 7 })
    expect([grants(node, 6), grants(node, 7)]).toEqual([false, true])
  })

  it('does not wait for entries that were appended after the first responses', () => {
    const node = waiting()
    node.from(2, 'restart-probe-result', { ...same, hint: 12 })
    expect([grants(node, 8), grants(node, 9)]).toEqual([false, true])
  })
})

describe('a restarted member whose log ends with uncommitted entries of an earlier term', () => {
  /** Member 3 leads in term 3. It has committed index 4, which it counts this node as having acknowledged. */
  const ofLeader = { index: 4, commit: 4, hint: 6, logTerm: 3 }
  const ofFollower = { commit: 3, hint: 3, logTerm: 2 }

  /** Returns a node whose disk is from term 3, so that the probe cannot tell whether its entry 4 is the leader's. */
  const admitted = (): TestNode => {
    const node = restarted({ hardState: { term: 3, vote: 3, commit: 3 } })
    node.from(2, 'restart-probe-result', ofFollower, 3)
    node.from(3, 'restart-probe-result', ofLeader, 3)
    return node
  }

  it('is disowned if it acknowledged entries in a term that its disk never saw, even if a follower responds first', () => {
    const node = restarted()
    node.from(2, 'restart-probe-result', ofFollower, 3)
    node.from(3, 'restart-probe-result', ofLeader, 3)
    expect(node.status.silent).toBe('disowned')
  })

  it('is not disowned by a late response that counts what it has acknowledged since the restart', () => {
    const node = restarted()
    while (node.now < T) node.wait()
    node.from(3, 'append', { index: 3, logTerm: 2, entries: entriesOf(4, 3) }, 3)
    node.from(3, 'restart-probe-result', ofLeader, 3)
    expect(node.status.silent).toBe('no')
  })

  it('does not commit them on a heartbeat, and is disowned once an append shows that the leader has others', () => {
    const node = admitted()
    node.from(3, 'heartbeat', { commit: 4 })
    expect(node.status).toMatchObject({ commit: 3, silent: 'no' })
    node.from(3, 'append', { index: 4, logTerm: 3, commit: 4 })
    expect(node.status).toMatchObject({ commit: 3, silent: 'disowned' })
  })

  it('commits them as far as an append of the current leader has matched them', () => {
    const node = admitted()
    node.from(3, 'heartbeat', { commit: 4 })
    // A mismatch beyond what the leader counts on is an ordinary one.
    node.from(3, 'append', { index: 5, logTerm: 3, commit: 4 })
    node.from(3, 'append', { index: 4, logTerm: 2, commit: 3 })
    node.from(3, 'heartbeat', { commit: 4 })
    node.from(3, 'heartbeat', { commit: 5 })
    expect(node.status).toMatchObject({ commit: 4, silent: 'no' })
  })

  it('does not rely on what matched the log of an earlier leader', () => {
    const node = admitted()
    node.from(3, 'append', { index: 5, logTerm: 2, commit: 3 })
    node.from(2, 'heartbeat', { commit: 4 }, 4)
    expect(node.status.commit).toBe(3)
  })
})
