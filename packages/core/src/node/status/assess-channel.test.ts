import { describe, expect, it } from 'vitest'
import { assessChannel } from './assess-channel.ts'
import type { ChannelNode, ChannelObservation } from './channel-status.ts'
import { reportedProblem } from './node-progress.ts'

const FORK = { result: 'other-block', block: 7, isProved: true } as const
const OTHER_COMMIT = { result: 'other-commit', block: 7, isProved: false } as const
const LONGER = { result: 'longer' } as const
const DOWN = { height: undefined, chain: undefined }
const BFT = { bft: { quorum: 3, faults: 1 } }

/** A node's name is its role and number, a dot, and its MSP ID. The observer is `peer0.own` unless `more` names another. */
function assess(changes: Record<string, Partial<ChannelNode>> = {}, more: Partial<ChannelObservation> = {}) {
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
      ...(name.startsWith('orderer') && { isConsenter: true }),
      ...changes[name],
    }),
  )
  return assessChannel({ channel: 'main', observer: 'peer0.own', mspId: 'own', bft: undefined, nodes, ...more }, 1000)
}

const orderers = (change: Partial<ChannelNode>) =>
  Object.fromEntries(['own', 'a', 'b', 'c'].map((each) => [`orderer0.${each}`, change]))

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

  it('believes a consenter that reports maintenance mode beside those of release 0.2, unless it is behind or may lie', () => {
    const paused = { problem: 'maintenance mode' }
    expect(assess({ 'orderer0.a': paused }).canCommit).toBe(false)
    expect(assess({ 'orderer0.a': { ...paused, height: 9 } }).canCommit).toBe(true)
    expect(assess({ 'orderer0.a': paused }, BFT).canCommit).toBe(true)
  })

  it('reports a peer that gateways know by a revoked certificate', () => {
    const { findings } = assess({ 'peer0.a': { isListedCertificateInvalid: true } })
    expect(findings).toMatchObject([{ remedy: expect.stringContaining('--addresses') }])
  })

  it('needs a peer that can commit', () => {
    const waiting = { problem: 'waiting for its database' }
    expect(assess({ 'peer0.own': waiting })).toMatchObject({ canCommit: true, findings: [{ kind: 'backend_unavailable' }] })
    expect(assess({ 'peer0.own': waiting, 'peer0.a': DOWN }).canCommit).toBe(false)
  })

  it('cannot if every orderer lacks blocks of the peer', () => {
    expect(assess(orderers({ height: 9 }))).toMatchObject({ canCommit: false, findings: [{ kind: 'orderers_behind' }] })
    for (const { role, problem } of assess(orderers({ height: 9 })).nodes)
      expect(problem).toBe(role === 'orderer' ? 'fewer blocks than peer0.own' : undefined)
    expect(assess({ ...orderers({ height: 9 }), 'orderer0.b': {} }).findings).toEqual([])
  })

  it.each([
    [{ isFollower: true }, 'not_consenter', 'restart it'],
    [{ problem: 'must be added again' }, 'not_consenter', '--remove orderer0.a'],
    [{ problem: 'must be added again', isConsenter: undefined }, 'not_consenter', 'channel migrate'],
    [{ problem: 'halted (ORDER_CHAIN_DIVERGED)' }, 'halted', 'repair the orderers that have that'],
    [{ problem: 'halted (ORDER_CHAIN_DIVERGED)', chain: undefined }, 'halted', '--set-aside'],
    [{ problem: 'halted (ORDER_CHAIN_DIVERGED)', chain: { ...FORK, isProved: false } }, 'diverged', '--set-aside'],
    [{ problem: 'a problem of a later release' }, 'other', 'log'],
    [{ expiresAt: 999 }, 'certificate_expired', 'node prepare'],
    [{ isStalled: true }, 'stalled', 'restart it'],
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

  it('name all orderers that have the other chain in one command', () => {
    const remedy = expect.stringContaining('main --node orderer0.a --node orderer0.b --set-aside 7')
    expect(assess({ 'orderer0.a': { chain: FORK }, 'orderer0.b': { chain: FORK } }).findings).toMatchObject([{ remedy }])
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
