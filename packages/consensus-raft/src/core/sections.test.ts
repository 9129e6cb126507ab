/** Membership changes, snapshots, pre-vote, CheckQuorum and leadership transfer, from the paper and dissertation. */
import { describe, expect, it } from 'vitest'
import { TestCluster } from '../../test/support/core/test-cluster.fixture.ts'
import { bytes, entriesOf, entry, initialSnapshot, sizeOf, T, TestNode } from '../../test/support/core/test-node.fixture.ts'
import { createMessage } from './message.ts'
import type { Entry, MemberId, Membership, Snapshot } from './types.ts'

const groupOf = (size: number): TestCluster =>
  new TestCluster(...sizeOf(size).map((id) => new TestNode({ id, voters: sizeOf(size), random: id / 10 })))

/** Creates a group and elects its first member. */
const elected = (size: number): { group: TestCluster; leader: TestNode } => {
  const group = groupOf(size)
  group.elapse(T * 1.1 + 1)
  const leader = group.member(1)
  expect(leader.status.role).toBe('leader')
  return { group, leader }
}

const change = (
  node: TestNode,
  voters: MemberId[],
  learners: MemberId[] = [],
  payload = 'config',
): ReturnType<TestNode['propose']> => node.core.proposeConfig(bytes(payload), { voters, learners }, node.now)

describe('section 6: cluster membership changes', () => {
  it('a change of voters is one entry with block and membership, applies on append, and ends with an empty entry', () => {
    const { group, leader } = elected(3)
    const index = leader.status.lastIndex + 1
    expect(change(leader, [1, 2])).toEqual({ accepted: true, index, term: 1 })
    expect(leader.status.membership).toMatchObject({ voters: [1, 2], outgoing: [1, 2, 3], learners: [] })
    group.settle()
    expect(leader.status.membership).toMatchObject({ voters: [1, 2], outgoing: [], learners: [] })
    const applied = leader.committed.slice(-2)
    expect(applied).toMatchObject([
      { kind: 'config', payload: bytes('config'), membership: { voters: [1, 2], outgoing: [1, 2, 3] } },
      { kind: 'empty', payload: bytes(''), membership: { voters: [1, 2], outgoing: [] } },
    ])
    expect(group.member(2).status.membership).toEqual(leader.status.membership)
  })

  it('a joint configuration needs both majorities to commit', () => {
    const node = new TestNode({ voters: [1, 2, 3] }).settle()
    change(node, [1, 4, 5])
    node.pump()
    node.sent()
    const index = node.status.lastIndex
    for (const id of [4, 5]) node.from(id, 'append-result', { index })
    expect(node.status.commit).toBe(index - 1)
    node.from(2, 'append-result', { index })
    expect(node.status.commit).toBe(index)
  })

  it('a joint configuration needs both majorities to elect a leader', () => {
    const membership: Membership = { voters: [1, 4, 5], outgoing: [1, 2, 3], learners: [] }
    const entries = [entry(1, 1, 'config', membership)]
    const node = new TestNode({ options: { preVote: false }, restored: { hardState: { term: 1, vote: 0, commit: 0 }, entries } })
    node.wait()
    expect(node.sent('vote').map(({ to }) => to)).toEqual([2, 3, 4, 5])
    node.from(4, 'vote-result')
    node.from(5, 'vote-result')
    expect(node.status.role).toBe('candidate')
    node.from(2, 'vote-result')
    expect(node.status.role).toBe('leader')
  })

  it('an uncommitted change reverts when its entry is truncated', () => {
    const node = new TestNode({ restored: { hardState: { term: 1, vote: 0, commit: 0 } } })
    const membership: Membership = { voters: [1, 2], outgoing: [1, 2, 3], learners: [] }
    node.from(2, 'append', { entries: [entry(1, 1, 'config', membership)] }, 1)
    expect(node.status.membership).toEqual(membership)
    node.from(3, 'append', { entries: entriesOf(1, 2) }, 2)
    expect(node.status.membership).toEqual({ voters: [1, 2, 3], outgoing: [], learners: [] })
    expect(node.effects.flatMap((effects) => effects.membership ?? []).map(({ index }) => index)).toEqual([1, 0])
  })

  it('rejects a second change until the first has finished', () => {
    const node = new TestNode().settle()
    expect(change(node, [1, 2]).accepted).toBe(true)
    expect(change(node, [1, 3])).toEqual({ accepted: false, reason: 'change-pending', leader: 1 })
    node.pump()
    node.acceptAll([2, 3])
    expect(change(node, [1, 3])).toMatchObject({ reason: 'change-pending' })
    node.acceptAll([2, 3])
    expect(change(node, [1, 3]).accepted).toBe(true)
  })

  it('a leader rejects changes until it has committed an entry of its term', () => {
    const node = new TestNode().lead()
    expect(change(node, [1, 2])).toMatchObject({ accepted: false, reason: 'leader-too-new' })
    node.acceptAll()
    expect(change(node, [1, 2]).accepted).toBe(true)
  })

  it('rejects an invalid membership', () => {
    const node = new TestNode().settle()
    for (const [voters, learners] of [
      [[], [1]],
      [[1, 1], []],
      [[1, 2], [2]],
      [[0, 1], []],
      [[1.5], []],
      [[-1, 2], []],
    ] as const)
      expect(change(node, [...voters], [...learners])).toMatchObject({ accepted: false, reason: 'invalid-membership' })
  })

  it('a config block that changes no members carries no membership, even while a change is pending', () => {
    const node = new TestNode().settle()
    expect(change(node, [1, 2]).accepted).toBe(true)
    expect(node.core.proposeConfig(bytes('timeout'), undefined, node.now)).toMatchObject({ accepted: true })
    expect(node.core.entryAt(node.status.lastIndex)).toMatchObject({ kind: 'config', membership: undefined })
  })

  it('a learner receives the log, is in no quorum and never campaigns', () => {
    const node = new TestNode({ voters: [1, 2, 3], learners: [4] }).settle()
    node.propose('x')
    node.from(4, 'append-result', { index: node.status.lastIndex })
    expect(node.status.commit).toBe(1)
    const learner = new TestNode({ id: 4, voters: [1, 2, 3], learners: [4] })
    expect(learner.core.deadline).toBe(Number.POSITIVE_INFINITY)
    learner.elapse(10 * T)
    expect(learner.status.role).toBe('follower')
  })

  it('a leader without followers has no heartbeat timer until it gets one', () => {
    const node = new TestNode({ voters: [1] }).settle()
    node.elapse(T)
    expect(node.core.deadline - node.now).toBeCloseTo(T)
    expect(change(node, [1], [2]).accepted).toBe(true)
    node.elapse(T / 2)
    expect(node.sent('heartbeat').map(({ to }) => to)).toContain(2)
    expect(node.core.deadline - node.now).toBeLessThan(T / 2)
  })

  it('a node that cannot campaign still forgets an unresponsive leader', () => {
    const learner = new TestNode({ id: 4, voters: [1, 2, 3], learners: [4] })
    learner.from(2, 'heartbeat', {}, 1)
    learner.elapse(T / 2)
    learner.from(2, 'heartbeat')
    learner.elapse(T * 0.9)
    expect(learner.status.leader).toBe(2)
    learner.wait()
    expect(learner.status).toMatchObject({ role: 'follower', leader: 0, term: 1 })
    expect(learner.core.deadline).toBe(Number.POSITIVE_INFINITY)
  })

  it('a learner grants votes, since it may have been promoted without knowing', () => {
    const learner = new TestNode({ id: 4, voters: [1, 2, 3], learners: [4] })
    learner.from(2, 'vote', {}, 1)
    expect(learner.sent()).toMatchObject([{ type: 'vote-result', reject: false }])
  })

  it('a removed leader transfers leadership once the change commits, and the new leader leaves the joint configuration', () => {
    const { group, leader } = elected(3)
    change(leader, [2, 3])
    group.settle()
    expect(leader.status).toMatchObject({ role: 'follower' })
    const newLeader = [2, 3].map((id) => group.member(id)).find((node) => node.status.role === 'leader')!
    expect(newLeader.status).toMatchObject({ term: 2, membership: { voters: [2, 3], outgoing: [] } })
    expect(newLeader.propose('x').accepted).toBe(true)
    group.settle()
    expect(newLeader.status.commit).toBe(newLeader.status.lastIndex)
    // The removed node no longer campaigns; it only forgets the new leader.
    leader.wait()
    expect(leader.status).toMatchObject({ role: 'follower', leader: 0, term: 2 })
    expect(leader.core.deadline).toBe(Number.POSITIVE_INFINITY)
  })

  it('a removed leader whose transfer fails leaves the joint configuration itself and steps down', () => {
    const { group, leader } = elected(3)
    group.drop = ({ type }) => type === 'timeout-now'
    change(leader, [2, 3])
    group.settle()
    expect(leader.status.transferTo).not.toBe(0)
    expect(leader.propose('x')).toMatchObject({ reason: 'transferring' })
    for (let i = 0; i < 6; i++) group.elapse(100)
    expect(leader.status).toMatchObject({ role: 'follower', leader: 0, membership: { voters: [2, 3], outgoing: [] } })
    expect(group.member(2).status.commit).toBe(leader.status.commit)
  })

  it('a member whose removal is uncommitted still campaigns, without counting its own vote (dissertation 4.2.2)', () => {
    const joint: Membership = { voters: [2], outgoing: [1, 2], learners: [] }
    const ended: Membership = { voters: [2], outgoing: [], learners: [] }
    const entries = [entry(1, 1, 'config', joint), { ...entry(2, 1, '', ended) }]
    const node = new TestNode({ voters: [1, 2], restored: { hardState: { term: 1, vote: 1, commit: 1 }, entries } })
    node.wait()
    node.from(2, 'pre-vote-result', {}, 2)
    expect(node.status.role).toBe('candidate')
    node.from(2, 'vote-result')
    expect(node.status.role).toBe('leader')
    node.acceptAll()
    expect(node.status).toMatchObject({ role: 'follower', commit: 3 })
    expect(node.core.deadline).toBe(Number.POSITIVE_INFINITY)
  })

  it('a joining member learns the membership from the log, starting with the first entry', () => {
    const { group, leader } = elected(3)
    const joiner = new TestNode({ id: 4, restored: {} })
    const wider = new TestCluster(...[1, 2, 3].map((id) => group.member(id)), joiner)
    const empty = new TestNode({ id: 5, restored: {} })
    expect(empty.core.deadline).toBe(Number.POSITIVE_INFINITY)
    change(leader, [1, 2, 3], [4])
    wider.settle()
    leader.elapse(100)
    wider.settle()
    expect(joiner.status).toMatchObject({ membership: { voters: [1, 2, 3], learners: [4] }, commit: leader.status.commit })
  })

  it('replaces the id of a member that lost its disk, using a quorum of the remaining members', () => {
    const { group, leader } = elected(3)
    leader.propose('a', 'b')
    group.settle()
    const fresh = new TestNode({ id: 1003, restored: { snapshot: initialSnapshot(1, 2, 3) } })
    const stayed = new TestCluster(leader, group.member(2), fresh)
    expect(leader.core.proposeConfig(bytes(''), { voters: [1, 2, 1003], learners: [] }, leader.now).accepted).toBe(true)
    stayed.settle()
    leader.elapse(100)
    stayed.settle()
    expect(leader.status.membership).toMatchObject({ voters: [1, 2, 1003], outgoing: [], learners: [] })
    expect(fresh.status.commit).toBe(leader.status.commit)
    expect(fresh.committed.filter(({ kind }) => kind === 'normal').map(({ payload }) => payload)).toEqual([
      bytes('a'),
      bytes('b'),
    ])
  })
})

describe('a lost disk', () => {
  it('a second incarnation of a member is disowned and never participates again', () => {
    const node = new TestNode().settle()
    const wiped = new TestNode({ id: 2, options: { incarnation: 77, preVote: false } })
    wiped.wait()
    const request = wiped.sent('vote').find(({ to }) => to === 1)!
    expect(node.core.receive({ ...request, context: 1 }, node.now)).toBe('amnesiac-sender')
    node.pump()
    const [disown] = node.sent('disown')
    wiped.core.receive(disown!, wiped.now)
    wiped.pump()
    expect(wiped.effects.at(-1)!.disowned).toBe(true)
    expect(wiped.core.deadline).toBe(Number.POSITIVE_INFINITY)
    expect(wiped.from(3, 'vote', {}, 9)).toBe('silent')
    expect(wiped.sent()).toEqual([])
  })

  it('a promoted voter is identified by its recorded incarnation, even by nodes that restarted since', () => {
    const incarnations = [[4, 77]] as const
    const membership = { voters: [1, 2, 3, 4], outgoing: [], learners: [], incarnations }
    const node = new TestNode({ restored: { snapshot: { index: 5, term: 1, membership, data: new Uint8Array(0) } } })
    const respond = (type: 'pre-vote-result' | 'vote-result', incarnation: number, term: number) =>
      node.core.receive(createMessage({ id: 4, incarnation, term }, type, 1, {}), node.now)
    node.wait()
    node.from(2, 'pre-vote-result', {}, node.status.term + 1)
    // This node has not seen member 4 yet. Member 4 lost its disk, and its vote would elect this node.
    expect(respond('pre-vote-result', 78, node.status.term + 1)).toBe('amnesiac-sender')
    expect(node.status.role).toBe('pre-candidate')
    node.pump()
    expect(node.sent('disown')).toMatchObject([{ to: 4, context: 78 }])
    expect(respond('pre-vote-result', 77, node.status.term + 1)).toBeUndefined()
    expect(node.status.role).toBe('candidate')
    node.from(2, 'vote-result')
    expect(respond('vote-result', 78, node.status.term)).toBe('amnesiac-sender')
    expect(node.status.role).toBe('candidate')
    expect(respond('vote-result', 77, node.status.term)).toBeUndefined()
    expect(node.status.role).toBe('leader')
  })

  it('the entry that promotes a learner records the incarnation that the leader has seen', () => {
    const node = new TestNode({ learners: [4] }).settle()
    // Initial members that the first leader has not seen are omitted. Member 3 is not part of this election.
    const initialMembers = [
      [1, 11],
      [2, 1002],
    ]
    expect(node.status.membership.incarnations).toEqual(initialMembers)
    node.from(4, 'heartbeat-result')
    expect(node.core.proposeConfig(new Uint8Array(0), { voters: [1, 2, 3, 4], learners: [] }, node.now)).toMatchObject({
      accepted: true,
    })
    node.pump()
    const incarnations = [...initialMembers, [4, 1004]]
    expect(node.status.membership).toEqual({ voters: [1, 2, 3, 4], outgoing: [1, 2, 3], learners: [], incarnations })
    node.acceptAll()
    expect(node.status.membership).toEqual({ voters: [1, 2, 3, 4], outgoing: [], learners: [], incarnations })
    node.acceptAll()
    expect(node.core.proposeConfig(new Uint8Array(0), { voters: [1, 2, 3], learners: [] }, node.now)).toMatchObject({
      accepted: true,
    })
    node.pump()
    expect(node.status.membership).toMatchObject({ outgoing: [1, 2, 3, 4], incarnations })
    node.acceptAll()
    expect(node.status.membership).toEqual({ voters: [1, 2, 3], outgoing: [], learners: [], incarnations: initialMembers })
  })

  it('the first entry records the initial members, so restarted nodes also reject one that lost its disk', () => {
    const { leader } = elected(3)
    const first = leader.core.entryAt(1)!
    expect(first.membership?.incarnations).toEqual([
      [1, 11],
      [2, 11],
      [3, 11],
    ])
    const respond = (entries: readonly Entry[]) => {
      const node = new TestNode({ id: 2, restored: { hardState: { term: 1, vote: 1, commit: entries.length }, entries } })
      return node.core.receive(createMessage({ id: 3, incarnation: 99, term: 2 }, 'vote', 2, { index: 1, logTerm: 1 }), node.now)
    }
    expect(respond([first])).toBe('amnesiac-sender')
    // A log created by a version that did not record incarnations.
    const { incarnations, ...membership } = first.membership!
    expect(incarnations).toHaveLength(3)
    expect(respond([{ ...first, membership }])).toBeUndefined()
  })

  it('ignores a disown message for another incarnation', () => {
    const node = new TestNode()
    expect(node.from(2, 'disown', { context: 5 }, 0)).toBe('unexpected')
    expect(node.status.silent).toBe('no')
  })

  const initialMember = (id: MemberId, incarnation = 11): TestNode =>
    new TestNode({ id, options: { incarnation }, random: id / 10, restored: { bootstrap: 'probe' } })

  it('initial members do not participate until all others have answered the bootstrap probe', () => {
    const nodes = [1, 2, 3].map((id) => initialMember(id))
    const group = new TestCluster(...nodes)
    group.drop = ({ from, type }) => from === 3 && type === 'bootstrap-probe-result'
    for (let i = 0; i < 20; i++) group.elapse(100)
    expect(nodes.map((node) => node.status.silent)).toEqual(['survey', 'survey', 'no'])
    const request = createMessage({ id: 3, incarnation: 11, term: 1 }, 'vote', 1, {})
    expect(nodes[0]!.core.receive(request, nodes[0]!.now)).toBe('silent')
    group.drop = () => false
    for (let i = 0; i < 20; i++) group.elapse(100)
    expect(nodes.map((node) => node.status.silent)).toEqual(['no', 'no', 'no'])
    expect(nodes.filter((node) => node.status.role === 'leader')).toHaveLength(1)
  })

  it('a finished bootstrap probe is durable and is not repeated', () => {
    const nodes = [1, 2, 3].map((id) => initialMember(id))
    const group = new TestCluster(...nodes)
    group.elapse(100)
    expect(nodes[0]!.batches).toMatchObject([{ hardState: { term: 0, vote: 0, commit: 0 }, sync: true }])
    const again = new TestNode({ restored: { bootstrap: 'probe', hardState: { term: 0, vote: 0, commit: 0 } } })
    expect(again.status.silent).toBe('no')
  })

  it('an initial member that lost its disk is disowned by any member with history, even a single vote', () => {
    const nodes = [1, 2, 3].map((id) => initialMember(id))
    const group = new TestCluster(...nodes)
    group.elapse(100)
    group.drop = ({ type }) => type === 'vote-result'
    group.elapse(2 * T)
    const wiped = initialMember(3, 99)
    const later = new TestCluster(nodes[0]!, nodes[1]!, wiped)
    later.elapse(100)
    expect(wiped.status.silent).toBe('disowned')
    expect(wiped.effects.some(({ disowned }) => disowned)).toBe(true)
  })

  it('an initial member whose bootstrap probe cannot finish retires its id once the others have a leader', () => {
    const node = initialMember(1)
    node.elapse(9 * T)
    node.from(2, 'heartbeat', {}, 3)
    expect(node.status.silent).toBe('survey')
    node.elapse(2 * T)
    node.from(2, 'heartbeat', {}, 3)
    expect(node.status.silent).toBe('disowned')
  })
})

describe('section 7: snapshots and compaction', () => {
  /** A leader with ten entries, all but the last two of them compacted. */
  const compacted = (): { node: TestNode; snapshot: Snapshot } => {
    const node = new TestNode().settle()
    node.propose(...'bcdefghij')
    node.acceptAll([2])
    node.acceptAll([2])
    node.core.applied(10)
    const snapshot = node.core.snapshotAt(8, bytes('block 8'))
    node.core.compact(snapshot, 0)
    node.sent()
    return { node, snapshot }
  }

  it('a snapshot records index, term and membership, and covers only applied entries', () => {
    const { node, snapshot } = compacted()
    expect(snapshot).toMatchObject({ index: 8, term: 1, membership: { voters: [1, 2, 3] }, data: bytes('block 8') })
    expect(node.status).toMatchObject({ firstIndex: 9, lastIndex: 10 })
    expect(() => node.core.snapshotAt(11, bytes(''))).toThrow(RangeError)
    expect(() => node.core.snapshotAt(3, bytes(''))).toThrow(RangeError)
  })

  it('does not compact unapplied or already compacted entries', () => {
    const { node, snapshot } = compacted()
    node.propose('k')
    node.core.compact({ ...snapshot, index: 11, term: 1 }, 0)
    node.core.compact({ ...snapshot, index: 9, term: 7 }, 0)
    node.core.compact(snapshot, 0)
    expect(node.status.firstIndex).toBe(9)
  })

  it('retains entries before the snapshot for slow followers', () => {
    const node = new TestNode().settle()
    node.propose(...'bcdefghij')
    node.acceptAll([2])
    node.core.applied(10)
    node.core.compact(node.core.snapshotAt(8, bytes('')), 3)
    expect(node.status.firstIndex).toBe(6)
  })

  it('sends the snapshot, then the later entries, to a follower that needs compacted entries', () => {
    const { node } = compacted()
    node.from(3, 'append-result', { index: 9, reject: true, hint: 0 })
    expect(node.transcript()).toEqual(['→3 t1 snapshot 8/1'])
    node.propose('k')
    expect(node.sent().filter(({ to }) => to === 3)).toEqual([])
    node.from(3, 'append-result', { index: 8 })
    expect(node.transcript()).toEqual(['→3 t1 append after 8/1 [9/1 10/1 11/1] commit 10'])
  })

  it('resends a lost snapshot, but not before T has passed', () => {
    const { node } = compacted()
    node.from(3, 'append-result', { index: 9, reject: true, hint: 0 })
    node.sent()
    node.now += T - 1
    node.from(3, 'heartbeat-result')
    expect(node.sent('snapshot')).toEqual([])
    node.now += 1
    node.from(3, 'heartbeat-result')
    expect(node.sent('snapshot')).toHaveLength(1)
  })

  const snapshot: Snapshot = { index: 8, term: 2, membership: initialSnapshot(1, 2, 3).membership, data: bytes('block 8') }

  it('a follower adopts a snapshot only after installing it, and acknowledges it once it is durable', () => {
    const node = new TestNode({ restored: { hardState: { term: 2, vote: 0, commit: 1 }, entries: entriesOf(1, 1, 1, 1) } })
    node.instant = false
    node.from(2, 'snapshot', { snapshot }, 3)
    expect(node.effects.at(-1)!.install).toEqual(snapshot)
    expect(node.status).toMatchObject({ lastIndex: 3, commit: 1 })
    node.sync()
    expect(node.sent()).toEqual([])
    node.core.installed(8, node.now)
    node.pump()
    expect(node.batches.at(-1)).toMatchObject({ snapshot, entries: [], sync: true })
    expect(node.status).toMatchObject({ firstIndex: 9, lastIndex: 8, commit: 8, applied: 8 })
    expect(node.sent()).toEqual([])
    node.sync()
    expect(node.transcript()).toEqual(['→2 t3 have 8'])
    node.from(2, 'append', { index: 8, logTerm: 2, entries: entriesOf(9, 3), commit: 9 })
    node.sync()
    expect(node.committed.map(({ index }) => index)).toEqual([1, 9])
  })

  it('installs one snapshot at a time and discards one that failed', () => {
    const node = new TestNode()
    node.from(2, 'snapshot', { snapshot }, 3)
    node.from(2, 'snapshot', { snapshot: { ...snapshot, index: 9 } }, 3)
    expect(node.effects.filter(({ install }) => install !== undefined)).toHaveLength(1)
    node.core.installFailed(8)
    node.core.installed(8, node.now)
    expect(node.status.commit).toBe(0)
    node.from(2, 'snapshot', { snapshot: { ...snapshot, index: 9 } }, 3)
    expect(node.effects.at(-1)!.install!.index).toBe(9)
  })

  it("a snapshot that the follower's log already covers only advances its commit index", () => {
    const node = new TestNode({
      restored: { hardState: { term: 2, vote: 0, commit: 1 }, entries: entriesOf(1, 1, 1, 2, 2, 2, 2, 2, 2, 2) },
    })
    node.from(2, 'snapshot', { snapshot }, 3)
    expect(node.status).toMatchObject({ firstIndex: 1, lastIndex: 9, commit: 8 })
    expect(node.transcript()).toEqual(['→2 t3 have 8'])
    node.from(2, 'snapshot', { snapshot: { ...snapshot, index: 4 } }, 3)
    expect(node.transcript()).toEqual(['→2 t3 have 8'])
  })

  it('restarts from a snapshot and delivers only unapplied entries', () => {
    const entries = entriesOf(9, 2, 2, 2)
    const node = new TestNode({ restored: { snapshot, entries, hardState: { term: 2, vote: 0, commit: 11 }, applied: 9 } })
    node.pump()
    expect(node.committed.map(({ index }) => index)).toEqual([10, 11])
    const beyond = new TestNode({ restored: { snapshot, entries, hardState: { term: 2, vote: 0, commit: 10 }, applied: 50 } })
    expect(beyond.status.applied).toBe(10)
  })

  it('refuses to start on a log that has a gap or ends before the commit index', () => {
    const start =
      (restored: object): (() => TestNode) =>
      () =>
        new TestNode({ restored })
    expect(start({ snapshot, entries: entriesOf(10, 2) })).toThrow(/does not follow/)
    expect(start({ snapshot, entries: entriesOf(9, 1) })).toThrow(/does not follow/)
    expect(start({ snapshot, hardState: { term: 2, vote: 0, commit: 9 } })).toThrow(/was committed/)
  })

  it("recovers the term, without a vote, after a crash between a batch's entries and its hard state", () => {
    const node = new TestNode({ restored: { entries: entriesOf(1, 3), hardState: { term: 2, vote: 2, commit: 0 } } })
    expect(node.status).toMatchObject({ term: 3, vote: 0 })
    node.pump()
    expect(node.batches).toMatchObject([{ hardState: { term: 3, vote: 0 }, sync: true }])
  })
})

describe('dissertation 9.6: pre-vote and CheckQuorum', () => {
  it('a node requests pre-votes without incrementing its term, and campaigns once a quorum grants them', () => {
    const node = new TestNode({ restored: { hardState: { term: 4, vote: 0, commit: 0 }, entries: entriesOf(1, 4) } })
    node.wait()
    expect(node.status).toMatchObject({ role: 'pre-candidate', term: 4, vote: 0 })
    expect(node.transcript()).toEqual(['→2 t5 pre-vote 1/4', '→3 t5 pre-vote 1/4'])
    expect(node.batches).toEqual([])
    node.from(2, 'pre-vote-result', {}, 5)
    expect(node.status).toMatchObject({ role: 'candidate', term: 5, vote: 1 })
  })

  it('a voter grants pre-votes to several candidates without changing its state', () => {
    const node = new TestNode()
    for (const id of [2, 3]) node.from(id, 'pre-vote', {}, 1)
    expect(node.transcript()).toEqual(['→2 t1 pre-vote-result', '→3 t1 pre-vote-result'])
    expect(node.status).toMatchObject({ term: 0, vote: 0 })
    expect(node.batches).toEqual([])
  })

  it('a partitioned node does not increment its term or disrupt the cluster when it reconnects', () => {
    const { group, leader } = elected(3)
    group.drop = ({ from, to }) => from === 3 || to === 3
    for (let i = 0; i < 50; i++) group.elapse(100)
    expect(group.member(3).status).toMatchObject({ term: 1, role: 'pre-candidate' })
    group.drop = () => false
    for (let i = 0; i < 5; i++) group.elapse(100)
    expect(group.member(3).status).toMatchObject({ term: 1, leader: 1, role: 'follower' })
    expect(leader.status).toMatchObject({ term: 1, role: 'leader' })
  })

  it('a candidate with a shorter log loses the pre-vote and learns a later term from the rejection', () => {
    const node = new TestNode()
    node.wait()
    node.from(2, 'pre-vote-result', { reject: true }, 7)
    expect(node.status).toMatchObject({ role: 'follower', term: 7, leader: 0 })
  })

  it.each(['vote', 'pre-vote'] as const)('a %s request is ignored until the leader has been silent for T', (type) => {
    const node = new TestNode()
    node.from(2, 'heartbeat', {}, 1)
    node.sent()
    node.now += T - 1
    expect(node.from(3, type, {}, 2)).toBe('leased')
    expect(node.status.term).toBe(1)
    expect(node.sent()).toEqual([])
    node.now += 1
    expect(node.from(3, type, {}, 2)).toBeUndefined()
    expect(node.sent()).toMatchObject([{ type: `${type}-result`, reject: false }])
  })

  it('a leader ignores candidates, but steps down for them without CheckQuorum', () => {
    const node = new TestNode().settle()
    expect(node.from(3, 'vote', { index: 9, logTerm: 1 }, 2)).toBe('leased')
    const lax = new TestNode({ options: { checkQuorum: false } }).settle()
    lax.from(3, 'vote', { index: 9, logTerm: 1 }, 2)
    expect(lax.status).toMatchObject({ role: 'follower', term: 2, vote: 3 })
  })

  it('a leader steps down after T without a quorum', () => {
    const node = new TestNode({ voters: sizeOf(5) }).settle()
    node.elapse(T)
    node.from(2, 'heartbeat-result')
    node.from(3, 'heartbeat-result')
    node.elapse(T)
    expect(node.status.role).toBe('leader')
    node.from(2, 'heartbeat-result')
    node.elapse(T)
    expect(node.status).toMatchObject({ role: 'follower', term: 1, leader: 0 })
  })

  it('a backward clock jump delays nothing, and a forward jump costs at most one election', () => {
    const node = new TestNode()
    node.elapse(0)
    node.now = -1_000_000
    node.elapse(0)
    expect(node.core.deadline - node.now).toBeLessThan(2 * T)
    node.now = 1e12
    node.elapse(0)
    expect(node.status).toMatchObject({ role: 'pre-candidate', term: 0 })
    node.core.tick(Number.NaN)
    expect(node.core.deadline - node.now).toBeLessThan(2 * T)
  })
})

describe('dissertation 3.10: leadership transfer', () => {
  it('an up-to-date transferee gets TimeoutNow immediately and campaigns without pre-vote, despite leases', () => {
    const { group, leader } = elected(3)
    expect(leader.core.transfer(3, leader.now).accepted).toBe(true)
    group.settle()
    expect(group.member(3).status).toMatchObject({ role: 'leader', term: 2 })
    expect(leader.status).toMatchObject({ role: 'follower', leader: 3 })
  })

  it('a lagging transferee gets TimeoutNow once it has caught up, and proposals are rejected meanwhile', () => {
    const node = new TestNode().settle()
    node.propose('x')
    node.sent()
    node.core.transfer(2, node.now)
    node.pump()
    expect(node.sent('timeout-now')).toEqual([])
    expect(node.propose('y')).toMatchObject({ accepted: false, reason: 'transferring' })
    node.from(2, 'append-result', { index: 2 })
    expect(node.sent('timeout-now')).toMatchObject([{ to: 2 }])
  })

  it('aborts a transfer after T', () => {
    const node = new TestNode().settle()
    node.core.transfer(2, node.now)
    for (let i = 0; i < 5; i++) {
      node.elapse(100)
      node.from(3, 'heartbeat-result')
    }
    expect(node.propose('x')).toMatchObject({ reason: 'transferring' })
    node.elapse(100)
    expect(node.status).toMatchObject({ role: 'leader', transferTo: 0 })
    expect(node.propose('x').accepted).toBe(true)
  })

  it('a leader whose disk stalls transfers leadership', () => {
    const node = new TestNode().settle()
    node.instant = false
    node.propose('a')
    node.acceptAll()
    const passT = (): void => {
      for (const end = node.now + T; node.now < end; ) {
        node.elapse(100)
        for (const id of [2, 3]) node.from(id, 'heartbeat-result')
      }
    }
    expect(node.status).toMatchObject({ commit: 2, stable: 1, applied: 0 })
    passT()
    passT()
    expect(node.sent('timeout-now')).toMatchObject([{ to: 2 }])
    expect(node.propose('b')).toMatchObject({ accepted: false, reason: 'transferring' })
  })

  it('does not transfer leadership if the disk is only slow or no follower has the entries either', () => {
    const node = new TestNode().settle()
    node.instant = false
    for (let i = 0; i < 10; i++) {
      node.propose(`${i}`)
      if (i % 2 === 0) node.acceptAll()
      if (i < 8) node.sync()
      for (let k = 0; k < 6; k++) {
        node.elapse(100)
        for (const id of [2, 3]) node.from(id, 'heartbeat-result')
      }
    }
    expect(node.sent('timeout-now')).toEqual([])
  })

  it('finds a transferee immediately after a quorum check', () => {
    const node = new TestNode().settle()
    for (let i = 0; i < 5; i++) {
      node.elapse(100)
      for (const id of [2, 3]) node.from(id, 'heartbeat-result')
    }
    node.elapse(100)
    node.sent()
    expect(node.core.transfer(0, node.now)).toMatchObject({ accepted: true })
    node.pump()
    expect(node.sent('timeout-now')).toMatchObject([{ to: 2 }])
  })

  it('picks the most up-to-date voter by default, and rejects itself, learners and non-members', () => {
    const node = new TestNode({ voters: [1, 2, 3], learners: [4] }).settle()
    node.propose('x')
    node.from(3, 'append-result', { index: 2 })
    node.core.transfer(0, node.now)
    expect(node.status.transferTo).toBe(3)
    for (const to of [1, 4, 9]) expect(node.core.transfer(to, node.now)).toMatchObject({ reason: 'invalid-target' })
    expect(new TestNode().core.transfer(2, 0)).toMatchObject({ reason: 'not-leader' })
  })

  it('accepts TimeoutNow only from the leader', () => {
    const node = new TestNode()
    node.from(2, 'heartbeat', {}, 1)
    expect(node.from(3, 'timeout-now')).toBe('unexpected')
    expect(node.status.role).toBe('follower')
    node.from(2, 'timeout-now')
    expect(node.status).toMatchObject({ role: 'candidate', term: 2 })
    expect(node.sent('vote')).toMatchObject([{ context: 1 }, { context: 1 }])
  })
})
