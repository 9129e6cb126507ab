import { describe, expect, it } from 'vitest'
import { assessChannel } from './assess-channel.ts'
import type { ChannelNode, ChannelObservation, ChannelStatus, ForecastPeer, StatusCaller } from './channel-status.ts'
import { knownDetails, REPORTED_PROBLEMS, reportedProblem } from './node-progress.ts'

const FORK = { result: 'other-block', block: 7, isProved: true } as const
const OTHER_COMMIT = { result: 'other-commit', block: 7, isProved: false } as const
const LONGER = { result: 'longer' } as const
const DOWN = { height: undefined, chain: undefined }
const BFT = { bft: { quorum: 3, faults: 1 } }

/** A node's name is its role and number, a dot, and its MSP ID. The observer is `peer0.own` unless `more` names another. */
function assess(
  changes: Record<string, Partial<ChannelNode>> = {},
  more: Partial<ChannelObservation> = {},
  caller?: StatusCaller,
) {
  const names = ['peer0.own', 'peer0.a', 'orderer0.own', 'orderer0.a', 'orderer0.b', 'orderer0.c']
  const nodes = [...new Set([...names, ...Object.keys(changes)])].map(
    (name): ChannelNode => ({
      name,
      mspId: name.split('.')[1]!,
      role: name.startsWith('peer') ? 'peer' : 'orderer',
      height: 10,
      isLeader: false,
      expiresAt: 2000,
      problem: undefined,
      chain: { result: 'same' },
      clockOffset: 0,
      ...(name.startsWith('orderer') && { isConsenter: true }),
      ...changes[name],
    }),
  )
  return assessChannel({ channel: 'main', observer: 'peer0.own', mspId: 'own', bft: undefined, nodes, ...more }, 1000, caller)
}

const orderers = (change: Partial<ChannelNode>) =>
  Object.fromEntries(['own', 'a', 'b', 'c'].map((each) => [`orderer0.${each}`, change]))

const ORDERERS = Object.keys(orderers({}))
const LEADERLESS = { problem: 'cannot order' }
const actions = (steps: readonly object[] = []) => steps.filter((step) => !('note' in step))
const recover = (at: string, ...options: string[]) => ({
  run: ['channel', 'recover', '--channel', 'main', '--node', at, ...options],
  at,
})
const recoverAll = (names: string[], ...options: string[]) => [
  { stop: names },
  ...names.map((name) => recover(name, ...options)),
  { start: names },
]
const recovering = (recovery: Partial<ChannelNode['recovery']> = {}): Partial<ChannelNode> => ({
  ...LEADERLESS,
  hasLostState: recovery.cause === 'restored',
  recovery: { cause: 'requested', lost: [], waitingFor: [], needsHeight: false, ...recovery },
})
const advice = ({ findings }: ChannelStatus): string => findings.map(({ remedy }) => remedy).join()

describe('whether a channel can commit', () => {
  it('has no findings if all is well', () => {
    expect(assess()).toMatchObject({ canCommit: true, nodesAgree: true, height: 10, findings: [], ownFindings: [] })
  })

  it('needs a quorum of ready consenters under BFT, whatever one of them claims', () => {
    expect(assess({ 'orderer0.a': DOWN }, BFT)).toMatchObject({ canCommit: true, findings: [{ kind: 'no_response' }] })
    expect(assess({ 'orderer0.a': DOWN, 'orderer0.b': { problem: 'cannot order' } }, BFT).canCommit).toBe(false)
  })

  it('does not count an orderer that the config does not name', () => {
    const status = assess({ ...orderers({ problem: 'cannot order' }), 'orderer1.a': { isConsenter: false, isFollower: false } })
    expect(status.canCommit).toBe(false)
  })

  it('has a finding if all orderers only follow the chain', () => {
    const status = assess(orderers({ isFollower: true, isConsenter: undefined }))
    expect(status).toMatchObject({ canCommit: false, findings: [{ kind: 'not_consenter' }] })
  })

  it('reports maintenance mode once, with the command that ends it, and not the peers that it cuts off', () => {
    const { canCommit, findings } = assess({ ...orderers({ problem: 'maintenance mode' }), 'peer0.a': { isStalled: true } })
    expect(canCommit).toBe(false)
    expect(findings).toMatchObject([
      { kind: 'maintenance', isClaim: false, remedy: expect.stringContaining('--channel main --abort') },
    ])
  })

  it('names a lost quorum before maintenance mode, which cannot be ended without one', () => {
    const condition = { halted: undefined, damage: undefined, isMaintenance: true }
    const leaderless = { problem: reportedProblem({ ...condition, notReadyReason: 'there is no leader' }, false) }
    const { findings } = assess({ 'peer0.own': { problem: reportedProblem(condition, false) }, ...orderers(leaderless) })
    expect(findings).toMatchObject([{ kind: 'cannot_order' }, { kind: 'maintenance' }])
  })

  it('believes a consenter that reports maintenance mode beside others that do not, unless it is behind or may lie', () => {
    const paused = { problem: 'maintenance mode' }
    expect(assess({ 'orderer0.a': paused }).canCommit).toBe(false)
    expect(assess({ 'orderer0.a': { ...paused, height: 9 } }).canCommit).toBe(true)
    expect(assess({ 'orderer0.a': paused }, BFT).canCommit).toBe(true)
  })

  it.each([{ isConsenter: false }, { isNameAmbiguous: true }])('advises no config update for an orderer with %j', (change) => {
    expect(advice(assess({ 'orderer0.a': { problem: 'must be added again', ...change } }))).not.toContain('channel update')
  })

  it('expects no endorsement from a peer that has halted, also if it has another chain', () => {
    const conditions: string[] = []
    const forecast = (peers: readonly ForecastPeer[]) => {
      conditions.push(...peers.map(({ condition }) => condition))
      return []
    }
    const peer = { chain: OTHER_COMMIT, identity: {} }
    assess(
      { 'peer0.a': peer, 'peer1.a': { ...peer, problem: 'halted (X)' } },
      { gateway: { readOnlyReason: undefined, isComplete: true, forecast } },
    )
    expect(conditions).toEqual(['stale', 'unavailable'])
  })

  it('reports a peer that gateways know by a revoked certificate', () => {
    const { findings } = assess({ 'peer0.a': { isListedCertificateInvalid: true } })
    expect(findings).toMatchObject([{ remedy: expect.stringContaining('--addresses') }])
  })

  it('needs the observing peer to commit, unless it has halted and its gateway has another in the same process', () => {
    const waiting = { problem: 'waiting for its database' }
    expect(assess({ 'peer0.own': waiting })).toMatchObject({ canCommit: false, findings: [{ kind: 'backend_unavailable' }] })
    expect(assess({ 'peer0.own': waiting }, { observer: 'orderer0.own' }).canCommit).toBe(true)
    expect(assess({ 'peer0.own': { problem: 'halted (X)' } }).canCommit).toBe(false)
    expect(assess({ 'peer0.own': { problem: 'halted (X)' }, 'peer0.a': { isLocal: true } }).canCommit).toBe(true)
  })

  it.each(Object.entries(REPORTED_PROBLEMS))('counts no orderer that reports %s, except for a damaged block', (kind, problem) => {
    expect(assess(orderers({ problem })).canCommit).toBe(kind === 'block_damaged')
  })

  it('does not let a damaged block hide a lost quorum', () => {
    const condition = { halted: undefined, damage: 'block 3', isMaintenance: false, notReadyReason: 'there is no leader' }
    expect(assess(orderers({ problem: reportedProblem(condition, false) })).canCommit).toBe(false)
  })

  it('counts a BFT consenter that it cannot reach if f + 1 ready ones reach it, and says so', () => {
    const partial = { ...orderers({ unreachable: [] }), 'orderer0.a': DOWN, 'orderer0.b': DOWN }
    expect(assess(partial, BFT)).toMatchObject({
      canCommit: true,
      caveats: expect.arrayContaining(['the quorum of orderers rests on the word of orderer0.own, orderer0.c']),
    })
    expect(assess({ ...partial, 'orderer0.c': { unreachable: ['orderer0.a', 'orderer0.b'] } }, BFT).canCommit).toBe(false)
  })

  it('cannot while all orderers lack blocks of the peer, although one of them has another problem', () => {
    const status = assess({ ...orderers({ height: 1 }), 'orderer0.a': { height: 1, problem: 'must be added again' } })
    expect(status.canCommit).toBe(false)
  })

  it('cannot while the leader is in maintenance mode, although another consenter has later blocks', () => {
    const paused = { height: 5, problem: 'maintenance mode' }
    expect(assess({ 'orderer0.a': paused }).canCommit).toBe(true)
    expect(assess({ 'orderer0.a': { ...paused, isLeader: true } }).canCommit).toBe(false)
  })

  it('says what it could not check', () => {
    expect(assess({ 'peer0.a': { clockOffset: undefined } }).caveats).toEqual([
      expect.stringContaining('endorsement was not checked'),
      expect.stringContaining('not checked on peer0.a '),
    ])
  })

  it('cannot through a peer that only follows the channel', () => {
    const gateway = { readOnlyReason: 'it follows', isComplete: true, forecast: () => [] }
    expect(assess({}, { gateway })).toMatchObject({ canCommit: false, findings: [{ kind: 'read_only', nodes: ['peer0.own'] }] })
  })

  it('cannot if every orderer lacks blocks of the peer', () => {
    expect(assess(orderers({ height: 9 }))).toMatchObject({ canCommit: false, findings: [{ kind: 'orderers_behind' }] })
    for (const { role, problem } of assess(orderers({ height: 9 })).nodes)
      expect(problem).toBe(role === 'orderer' ? 'fewer blocks than peer0.own' : undefined)
    expect(assess({ ...orderers({ height: 9 }), 'orderer0.b': {} }).findings).toEqual([])
  })

  it.each([
    [{ isFollower: true }, 'not_consenter', 'stop orderer0.a; start orderer0.a'],
    [{ problem: 'must be added again' }, 'not_consenter', '--remove orderer0.a'],
    [{ problem: 'must be added again', isConsenter: undefined }, 'not_consenter', 'migrating'],
    [{ problem: 'halted (ORDER_CHAIN_DIVERGED)' }, 'halted', 'repair the orderers that have that'],
    [{ problem: 'halted (ORDER_CHAIN_DIVERGED)', chain: undefined }, 'halted', 'their status names the first block'],
    [
      { problem: 'halted (ORDER_CHAIN_DIVERGED)', chain: { ...FORK, isProved: false } },
      'diverged',
      'their status names the first block',
    ],
    [{ problem: 'a problem of a later release' }, 'other', 'log'],
    [{ expiresAt: 999 }, 'certificate_expired', 'node prepare'],
    [{ isStalled: true }, 'stalled', 'stop orderer0.a; start orderer0.a'],
    [{ validFrom: 1001 }, 'certificate_not_yet_valid', 'node prepare'],
    [{ clockOffset: -901_000 }, 'wrong_clock', 'set the clock'],
  ])('reports an orderer with %j', (change, kind, remedy) => {
    const findings = [{ kind, nodes: ['orderer0.a'], isClaim: true, remedy: expect.stringContaining(remedy) }]
    expect(assess({ 'orderer0.a': change })).toMatchObject({ canCommit: true, findings, ownFindings: [] })
  })
})

describe('the height of a channel', () => {
  it('ignores the claims of peers, of a single consenter, and of consenters that prove no further block', () => {
    const claim = { height: 1e9, chain: LONGER }
    for (const more of [BFT, {}]) {
      expect(assess({ 'peer0.a': claim, 'orderer0.a': claim }, more)).toMatchObject({ height: 10, findings: [] })
      expect(assess({ 'orderer0.a': claim, 'orderer0.b': claim }, more).height).toBe(1e9)
      expect(assess({ 'orderer0.a': claim, 'orderer0.b': { height: 1e9 } }, more).height).toBe(10)
    }
  })

  it('shows a node that is far behind', () => {
    const { findings, nodes } = assess({ ...orderers({ height: 111 }), 'peer0.own': { height: 11 } })
    expect(findings).toMatchObject([{ nodes: ['peer0.a'], problem: 'far behind' }])
    expect(nodes.find(({ name }) => name === 'peer0.own')).toMatchObject({ behind: 100, problem: undefined })
  })

  it('makes the observer unready for a stall only if a node has proved the next block', () => {
    const stalled = { ...orderers({ height: 11 }), 'peer0.own': { isStalled: true } }
    expect(assess(stalled).ownFindings).toEqual([])
    expect(assess({ ...stalled, 'peer0.a': { chain: { result: 'longer' } } }).ownFindings).toMatchObject([{ kind: 'stalled' }])
  })
})

describe('nodes that disagree', () => {
  it('name the repair of an orderer that contradicts a peer, from either side', () => {
    const remedy = expect.stringContaining('--node orderer0.own --set-aside 7')
    expect(assess({ 'orderer0.own': { chain: FORK } })).toMatchObject({
      nodesAgree: false,
      canCommit: true,
      findings: [{ remedy }],
    })
    const peers = { ...orderers({ height: 7 }), 'orderer0.own': {}, 'peer0.own': { chain: FORK }, 'peer0.a': { chain: FORK } }
    expect(assess(peers, { observer: 'orderer0.own' })).toMatchObject({
      canCommit: false,
      ownFindings: [{ kind: 'diverged', remedy }],
    })
  })

  it('get no advice to give up a chain that a peer has committed', () => {
    const views = [
      assess({ ...orderers({ chain: FORK }), 'peer0.a': { chain: FORK } }),
      assess({ 'peer0.a': { chain: FORK } }, { observer: 'orderer0.own' }),
    ]
    for (const { findings } of views) expect(findings).toMatchObject([{ remedy: expect.stringMatching(/^agree with/) }])
  })

  it('stop all orderers that have the other chain together', () => {
    const names = ['orderer0.a', 'orderer0.b']
    const commands = names.map((name) => recover(name, '--set-aside', '7'))
    const { findings } = assess({ 'orderer0.a': { chain: FORK }, 'orderer0.b': { chain: FORK } })
    expect(findings.map(({ steps }) => actions(steps))).toEqual([[{ stop: names }, ...commands, { start: names }]])
  })

  it('make a peer unready only if no consenter has its chain at that block', () => {
    expect(assess({ ...orderers({ chain: FORK }), 'orderer0.c': {} }).ownFindings).toEqual([])
    expect(assess({ ...orderers({ chain: FORK }), 'orderer0.c': { height: 7 } }).ownFindings).toMatchObject([
      { kind: 'diverged' },
    ])
  })

  it('make a peer unready for its commit hash only if one of its own organization differs, and none agrees', () => {
    expect(assess({ 'peer1.own': { chain: OTHER_COMMIT } }).ownFindings).toEqual([])
    const both = { 'peer1.own': { chain: OTHER_COMMIT }, 'peer0.a': { chain: OTHER_COMMIT } }
    expect(assess(both).ownFindings).toMatchObject([{ kind: 'diverged' }])
  })

  it.each([OTHER_COMMIT, { ...FORK, isProved: false }])(
    "take no node out of service on another organization's word: %j",
    (chain) => {
      for (const observer of ['peer0.own', 'orderer0.own']) {
        const others = { 'peer0.a': { chain }, ...(observer === 'orderer0.own' && { 'peer0.own': DOWN }) }
        const { nodesAgree, findings, ownFindings } = assess(others, { observer })
        expect([nodesAgree, ownFindings]).toEqual([false, []])
        expect(findings.find(({ kind }) => kind === 'diverged')).toMatchObject({
          isClaim: true,
          remedy: expect.not.stringContaining('set-aside'),
        })
      }
    },
  )
})

describe('clocks', () => {
  const HOUR = { clockOffset: 3_600_000 }
  const wrong = (...args: Parameters<typeof assess>) =>
    assess(...args).findings.flatMap(({ kind, nodes }) => (kind === 'wrong_clock' ? nodes : []))
  const others = Object.fromEntries(['peer0.a', 'orderer0.a', 'orderer0.b', 'orderer0.c'].map((name) => [name, HOUR]))

  it("are judged by the client's, or else by that of most organizations", () => {
    expect(wrong(others)).toEqual(['peer0.own', 'orderer0.own'])
    expect(wrong(others, {}, { mspId: 'own', time: 1000 })).toEqual(Object.keys(others))
  })

  it('give a member no more weight for more nodes', () => {
    const many = Object.fromEntries(Array.from({ length: 9 }, (_, i) => [`peer${i}.a`, HOUR]))
    expect(wrong(many)).toEqual(Object.keys(many))
  })

  it("may differ by the node's own window", () => {
    expect(wrong({ 'peer0.a': { ...HOUR, timeWindow: HOUR.clockOffset } })).toEqual([])
  })

  it('stop an orderer only if certificates have expired by its clock', () => {
    const ahead = (clockOffset: number) =>
      assess({ ...orderers({ clockOffset }), 'peer0.own': { expiresAt: 1e8 } }, {}, { mspId: 'own', time: 1000 })
    expect([ahead(1e7).canCommit, ahead(1e9).canCommit]).toEqual([true, false])
  })
})

describe('the reason of a node', () => {
  const known = new Set(['peer0.a', '@a'])

  it('is shown only to callers of its organization', () => {
    const halted = { 'peer0.own': { problem: 'halted (X)', reason: '/data is read-only' } }
    expect(assess(halted).findings).toMatchObject([{ reason: '/data is read-only' }])
    expect(JSON.stringify(assess(halted, {}, { mspId: 'a' }))).not.toContain('/data')
  })

  it('has nothing but known names if it comes from another organization', () => {
    const names = ['peer0.a', 'EVIL']
    const recovery = {
      cause: 'requested',
      lost: ['@a', 'EVIL'],
      waitingFor: names,
      needsHeight: true,
      claim: { node: 'EVIL', height: 1 },
    } as const
    const shown = knownDetails({ reason: 'EVIL', unreachable: names, missingPrivateData: names, recovery }, false, known)
    expect(JSON.stringify(shown)).not.toContain('EVIL')
    expect(shown.recovery).toMatchObject({ lost: ['@a', 'an unknown node'], waitingFor: ['peer0.a', 'an unknown node'] })
    const conflict = { block: 7, nodes: ['EVIL:1@a', 'h:1@EVIL', 'EVIL:99999999@a', 'peer0.a'] }
    expect(knownDetails({ conflict }, false, known).conflict?.nodes).toEqual(['a peer of a', 'an unknown node', 'peer0.a'])
  })
})

it.each([
  ['from', { 'orderer0.a': { ...LEADERLESS, unreachable: ['orderer0.b'] } }],
  ['to', { 'orderer0.a': LEADERLESS, 'orderer0.b': { unreachable: ['orderer0.a'] } }],
])('names a link that is broken only in the direction %s an orderer that cannot order', (_, changes) => {
  expect(advice(assess(changes))).toBe('restore its connection to orderer0.b')
})

describe('a recovery', () => {
  const LOST = { problem: 'must be added again' }
  const MEMBERS = { members: ['own', 'a'] }

  it.each([
    ['a partition', { ...orderers(LEADERLESS), 'orderer0.a': DOWN, 'orderer0.b': DOWN }],
    ['a partition among the orderers', orderers({ ...LEADERLESS, unreachable: ['orderer0.a', 'orderer0.b'] })],
    ['orderers of Fabric that cannot order', orderers({ ...LEADERLESS, clockOffset: undefined })],
    ['a stall', { 'orderer0.a': { isStalled: true } }],
    ['a loss that the others can bear', { ...orderers(LEADERLESS), 'orderer0.a': LOST, 'orderer0.b': DOWN }],
    ['a loss while a consenter is silent', { ...orderers(LOST), 'orderer0.a': DOWN }],
    ['a new channel', orderers(recovering({ cause: 'empty' }))],
    ['orderers that read their log again', orderers({ height: 9, hasExternalLog: true })],
  ])('is not advised for %s', (_, changes) => {
    for (const more of [{}, BFT]) expect(advice(assess(changes, more))).not.toContain('channel recover')
  })

  it.each([
    ['lost logs', { ...orderers(LOST), 'orderer0.own': LEADERLESS }],
    ['restored orderers', orderers(recovering({ cause: 'restored' }))],
    ['lost votes', orderers({ ...LEADERLESS, hasLostState: true })],
    ['orderers that are behind the peer', orderers({ height: 9 })],
  ])('is advised first for %s', (_, changes) => {
    for (const more of [{}, BFT]) expect(actions(assess(changes, more).findings[0]!.steps)).toEqual(recoverAll(ORDERERS))
  })

  it('is better canceled if only some have started it, and nothing was lost', () => {
    const half = { ...orderers(LEADERLESS), 'orderer0.own': recovering(), 'orderer0.a': recovering() }
    const [waiting, others] = assess(half).findings
    expect(waiting).toMatchObject({ kind: 'recovering', nodes: ORDERERS.slice(0, 2) })
    expect(actions(waiting!.steps)).toEqual(recoverAll(ORDERERS.slice(0, 2), '--cancel'))
    expect(actions(waiting!.alternative)).toEqual(recoverAll(ORDERERS.slice(2)))
    expect(others).toMatchObject({ kind: 'cannot_order', remedy: 'solve the problem of orderer0.own, orderer0.a first' })
  })

  it('is better finished if too many have lost data, unless it gives up nodes', () => {
    const first = (lost: string[]) =>
      assess({ ...orderers(LOST), 'orderer0.own': recovering({ lost }), ...(lost.length > 0 && { 'orderer0.c': DOWN }) })
        .findings[0]!
    expect(actions(first([]).steps)).toEqual(recoverAll(ORDERERS.slice(1)))
    expect(actions(first([]).alternative)).toEqual(recoverAll(['orderer0.own'], '--cancel'))
    expect(actions(first(['@c']).steps)).toEqual(recoverAll(['orderer0.own'], '--cancel'))
    expect(actions(first(['@c']).alternative)).toEqual(recoverAll(['orderer0.a', 'orderer0.b'], '--lost', '@c'))
  })

  it('is better canceled if it gives up a consenter that responds', () => {
    const { findings } = assess({ ...orderers(recovering({ lost: ['orderer0.c'] })), 'orderer0.c': LEADERLESS })
    expect(actions(findings[0]!.steps)).toEqual(recoverAll(ORDERERS.slice(0, 3), '--cancel'))
  })

  it('first needs the nodes that it waits for', () => {
    const waiting = recovering({ cause: 'empty', waitingFor: ['peer0.a'], needsHeight: true })
    expect(actions(assess({ ...orderers(waiting), 'peer0.a': DOWN }).findings[0]!.steps)).toEqual([{ start: ['peer0.a'] }])
  })

  it('can be skipped on a channel that may be new, but that is not the first advice', () => {
    const waiting = orderers({ ...recovering({ cause: 'empty', waitingFor: ['peer0.a'] }), height: 1 })
    const finding = (height: number) =>
      assess({ ...waiting, 'peer0.own': { height }, 'peer0.b': { height }, 'peer0.a': DOWN }).findings[0]!
    expect(actions(finding(1).steps)).toEqual([{ start: ['peer0.a'] }])
    expect(finding(1).remedy).toContain('`heddle channel recover --channel main --node orderer0.own --peer-height 1`')
    expect(finding(2).remedy).not.toContain('--peer-height')
    expect(finding(2).alternative![0]).toEqual({ note: expect.stringMatching(/^only if .* are stopped for good/) })
  })

  it("gets the peers' height only if the observer has seen all of them, and has that height", () => {
    const waiting = orderers(recovering({ cause: 'empty', needsHeight: true }))
    const steps = (changes: Parameters<typeof assess>[0], more = MEMBERS) =>
      actions(assess({ ...waiting, ...changes }, more).findings[0]!.steps)
    expect(steps({})).toEqual(recoverAll(ORDERERS, '--peer-height', '10'))
    expect(steps({ 'peer0.a': DOWN })).toEqual([])
    expect(steps({ 'peer0.a': { height: 1e9 } })).toEqual([])
    expect(steps({}, { members: ['own', 'a', 'b'] })).toEqual([])
    expect(steps(orderers(recovering({ cause: 'empty', needsHeight: true, claim: { node: 'x', height: 11 } })))).toEqual([])
  })

  it('is not given a lower height than the operator has stated, unless that was wrong', () => {
    const [finding] = assess(orderers(recovering({ needsHeight: true, statedHeight: 12 })), MEMBERS).findings
    expect(finding!.steps).toEqual([{ note: expect.stringMatching(/12 blocks.*was admitted/) }])
    expect(actions(finding!.alternative)).toEqual(recoverAll(ORDERERS, '--peer-height', '10'))
  })

  it.each(['127.0.0.1:9@a', 'an unknown node'])('has a way out if it waits for %s, which no list has', (name) => {
    const [finding] = assess(orderers(recovering({ cause: 'restored', waitingFor: [name] })), MEMBERS).findings
    expect(actions(finding!.steps)).toEqual([])
    expect(actions(finding!.alternative)).toEqual(recoverAll(ORDERERS, '--peer-height', '10'))
  })

  it('names the peer that has the stated height', () => {
    const waiting = orderers(recovering({ needsHeight: true, statedHeight: 12 }))
    expect(assess({ ...waiting, 'peer0.a': { height: 12 } }, MEMBERS).findings[0]!.remedy).toMatch(
      /^make sure that peer0.a can be/,
    )
  })

  it('names the consenters that a restored orderer cannot reach', () => {
    const restored = { ...recovering({ cause: 'restored' }), unreachable: ['orderer0.b'] }
    expect(advice(assess({ 'orderer0.a': restored }))).toBe('restore its connection to orderer0.b')
  })

  it('is not to be canceled if it lacks blocks that are pruned', () => {
    const [finding] = assess(orderers(recovering({ waitingFor: ['peer0.a'], needsPrunedBlocks: true }))).findings
    expect(finding).toMatchObject({ steps: [{ note: expect.stringContaining('pruned') }] })
    expect(finding!.alternative).toBeUndefined()
  })

  it.each([true, false])('may give up a peer that responds but supplies no blocks (pruned: %s)', (needsPrunedBlocks) => {
    const waiting = recovering({ cause: 'restored', waitingFor: ['peer0.a'], needsPrunedBlocks })
    const [finding] = assess(orderers(waiting)).findings
    expect(finding!.alternative![0]).toEqual({ note: expect.stringMatching(/^only if .* only peer0.a may have/) })
    expect(actions(finding!.alternative!)).toEqual(recoverAll(ORDERERS, '--lost', 'peer0.a'))
  })

  it('is explained, but not begun, if the consenters that respond are behind the peer', () => {
    const status = assess({ ...orderers({ height: 9 }), 'orderer0.c': DOWN })
    expect(status.canCommit).toBe(false)
    expect(status.findings[0]).toMatchObject({ kind: 'orderers_behind', nodes: ORDERERS.slice(0, 3) })
    expect(status.findings[0]!.steps).toMatchObject([{}, { note: expect.stringContaining('orderer0.c must respond') }])
  })

  it('is not begun again while the orderers have yet to fetch the blocks of the observer', () => {
    const { findings } = assess(orderers({ ...recovering({ needsHeight: true }), height: 1 }), MEMBERS)
    expect(findings).toMatchObject([{ steps: [{ note: expect.stringContaining('peer0.own can be reached') }] }])
  })

  it("has the peers' height on a channel that is shared with Fabric", () => {
    const { findings } = assess(orderers({ height: 9 }), { ...MEMBERS, isSharedWithFabric: true })
    expect(actions(findings[0]!.steps)).toEqual(recoverAll(ORDERERS, '--peer-height', '10'))
  })

  it('reports a height that a node has only claimed', () => {
    const { findings } = assess({ 'orderer0.own': recovering({ claim: { node: 'peer0.a', height: 99 } }) })
    expect(findings).toContainEqual(
      expect.objectContaining({ kind: 'height_claimed', problem: 'peer0.a claims 99 blocks without proof' }),
    )
  })

  it("keeps a node off only on the word of the observer's organization", () => {
    const stepsIf = (orderer: string) =>
      assess({ [orderer]: recovering({ lost: ['peer0.a'] }), 'peer0.a': DOWN }).findings.find(
        ({ kind }) => kind === 'no_response',
      )!.steps
    expect(actions(stepsIf('orderer0.own'))).toEqual([])
    expect(actions(stepsIf('orderer0.b'))).toEqual([{ start: ['peer0.a'] }])
  })
})

describe('the word of a node that may lie', () => {
  const RESTORED = { ...LEADERLESS, hasLostState: true }
  const allActions = ({ findings }: ChannelStatus) =>
    findings.flatMap(({ steps, alternative }) => [...actions(steps), ...actions(alternative)])

  it('does not ask for transactions while too many consenters have lost their votes', () => {
    const status = assess({ 'orderer0.own': RESTORED, 'orderer0.a': RESTORED, 'orderer0.b': RESTORED }, BFT)
    expect(status.findings.map(({ kind }) => kind)).toEqual(['state_lost', 'cannot_order'])
    expect(status.findings[1]!.remedy).toMatch(/^follow the advice/)
  })

  it('does not make orderers give up their chain, nor become unready', () => {
    const forged = { 'peer0.own': DOWN, 'peer0.a': { chain: FORK }, 'peer1.a': { chain: FORK } }
    for (const changes of [forged, { ...forged, 'peer0.own': { height: 7 } }, { ...forged, 'orderer0.a': { chain: FORK } }]) {
      const status = assess(changes, { ...BFT, observer: 'orderer0.own' })
      expect(status.findings[0]).toMatchObject({ kind: 'diverged', isClaim: true, remedy: expect.stringMatching(/^agree with/) })
      expect(advice(status)).not.toContain('set-aside')
      expect(status.ownFindings).toEqual([])
    }
  })

  it('is only offered a choice if an orderer has halted at it, with the request that the orderer has', () => {
    const conflict = { block: 6, nodes: ['peer0.a'] }
    const recovery = { cause: 'requested', lost: ['peer0.b'], waitingFor: [], needsHeight: false, statedHeight: 8 } as const
    const [finding] = assess({
      'orderer0.own': { problem: 'halted (ORDER_CHAIN_DIVERGED)', chain: undefined, conflict, recovery },
    }).findings
    expect(finding!.remedy).toMatch(/^go on only if .* the chain of peer0\.a;.* --set-aside 6 --lost peer0\.b --peer-height 8`/)
  })

  it("counts for the peers' chain if a second organization has it, and no peer may have another", () => {
    const first = (own: Partial<ChannelNode>) =>
      assess({ 'peer0.a': { chain: FORK }, 'peer0.b': { chain: FORK }, 'peer0.own': own }, { observer: 'orderer0.own' })
        .findings[0]!
    expect(first({ height: 7 })).toMatchObject({ isClaim: false, remedy: expect.stringContaining('--set-aside 7') })
    for (const unseen of [DOWN, { chain: undefined }]) expect(first(unseen).remedy).toMatch(/^agree with/)
  })

  it.each([
    ['gives up nodes that respond', { 'orderer0.a': recovering({ lost: ['@own', '@b'] }) }],
    ['gives up a silent node', { 'orderer0.a': recovering({ lost: ['@b'] }), 'orderer0.b': DOWN }],
  ])('changes no other node with a recovery that %s', (_, changes) => {
    const [finding] = assess(changes, BFT).findings
    expect([actions(finding!.steps), finding!.alternative]).toEqual([recoverAll(['orderer0.a'], '--cancel'), undefined])
    expect(assess(changes).findings[0]!.alternative).toBeDefined()
  })

  it.each([
    ['peer0.a', {}],
    ['orderer0.a', BFT],
  ])('does not end a migration if %s claims maintenance mode', (name, more) => {
    const status = assess({ [name]: { problem: 'maintenance mode' } }, more)
    expect([status.findings.length, allActions(status)]).toEqual([1, []])
  })

  it('begins a recovery only once operators have confirmed the loss', () => {
    const changes = { 'orderer0.own': RESTORED, 'orderer0.a': RESTORED }
    const [finding] = assess(changes, BFT).findings
    expect(finding!.steps).toEqual([{ note: expect.stringContaining('confirmed by the operators of orderer0.a,') }])
    expect(actions(finding!.alternative)).toEqual(recoverAll(ORDERERS))
    expect(actions(assess({ ...orderers(LEADERLESS), ...changes }).findings[0]!.steps)).toEqual(recoverAll(ORDERERS))
  })

  it('does not turn one loss into a lost quorum by posing as a follower', () => {
    expect(advice(assess({ 'orderer0.own': RESTORED, 'orderer0.a': { isFollower: true } }, BFT))).not.toContain('channel recover')
  })

  it('does not hide a lost quorum behind a recovery', () => {
    const [finding] = assess({ ...orderers(RESTORED), 'orderer0.a': recovering() }, BFT).findings
    expect(actions(finding!.steps)).toEqual(recoverAll(ORDERERS))
  })
})

describe('orderers that have lost data and wait for silent nodes', () => {
  const alternative = (down: string[], cause: 'empty' | 'restored' = 'restored') => {
    const silent = Object.fromEntries(
      down.filter((name) => name.startsWith('peer') || ORDERERS.includes(name)).map((name) => [name, DOWN]),
    )
    return assess({ ...orderers(recovering({ cause, waitingFor: down })), ...silent }).findings[0]!.alternative
  }

  it.each(['empty', 'restored'] as const)('may give up an organization that is gone, if they are %s', (cause) => {
    const steps = alternative(['peer0.c', 'orderer0.c'], cause)
    expect(steps![0]).toEqual({ note: expect.stringMatching(/^only if the nodes of c are stopped for good/) })
    expect(actions(steps)).toEqual(recoverAll(ORDERERS.slice(0, 3), '--lost', '@c'))
  })

  it('give up nodes that respond only if the others of their organization cannot be named', () => {
    expect(actions(alternative(['peer1.a']))).toEqual(recoverAll(ORDERERS, '--lost', 'peer1.a'))
    for (const down of [['peer;id.c'], ['peer1.c', '127.0.0.1:9@c'], ['peer1.c', 'an unknown node']])
      expect(actions(alternative(down))).toEqual(recoverAll(ORDERERS.slice(0, 3), '--lost', '@c'))
  })

  it('are not told to give up a quorum, which may be ordering', () => {
    expect(alternative(ORDERERS.slice(1))).toBeUndefined()
  })
})
