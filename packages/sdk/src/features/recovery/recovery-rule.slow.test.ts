// @module-tag extended

import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import {
  explore,
  type MigrationWorld,
  migrationWorlds,
  type Rules,
} from '../../../test/support/recovery/migration-worlds.fixture.ts'
import { EXCEPTIONS, play, type Rule, worlds } from '../../../test/support/recovery/recovery-worlds.fixture.ts'
import { type Evidence, type Ground, isLossRenewed, type OtherNode, type Shown, type Verdict } from './recovery-rule.ts'

/** Guards against a change that leaves worlds out by mistake. */
const WORLDS = 927_626
const MIGRATION_STATES = 847_679
const SOURCE = stripTypeScriptTypes(readFileSync(new URL('recovery-rule.ts', import.meta.url), 'utf8'))

/** Loads the rule from its source, with one mistake planted if `find` is given. */
function rulesWith(find = '', replace = ''): Rules {
  if (find !== '') expect(SOURCE.split(find), `occurrences of ${find}`).toHaveLength(2)
  const source = SOURCE.replace(find, replace).replaceAll(/^export /gm, '')
  return new Function(`${source}; return { verdictOn, isProvisional, isLossRenewed, isIntact }`)() as Rules
}

/** Plays all worlds, and returns how often each outcome has occurred. */
function playAll(rule: Rule): Map<string, number> {
  const counts = new Map<string, number>()
  for (const world of worlds()) {
    try {
      const outcome = play(world, rule)
      counts.set(outcome, (counts.get(outcome) ?? 0) + 1)
    } catch (cause) {
      throw new Error(`${(cause as Error).message}: ${JSON.stringify(world)}`, { cause })
    }
  }
  return counts
}

it('allows no fork but the known exceptions, and its advice ends in ordering or a halt, in every small world', {
  timeout: 0,
}, () => {
  const counts = playAll(rulesWith().verdictOn)
  expect([...counts.keys()].sort()).toEqual(['orders', 'halts', ...EXCEPTIONS].sort())
  expect([...counts.values()].reduce((sum, count) => sum + count)).toBe(WORLDS)
})

/** Searches all worlds with a migration, and returns the number of states. */
function exploreAll(rules: Rules, date: MigrationWorld['date'] = 'true'): number {
  return migrationWorlds(date).reduce((sum, world) => sum + explore(world, rules), 0)
}

describe('after a migration', { timeout: 0 }, () => {
  it('allows no fork, in whatever order the orderers lose their folders, fetch blocks and start', () => {
    expect(exploreAll(rulesWith())).toBe(MIGRATION_STATES)
  })

  it('has one more exception: the handover has a false time between the restart and the present', () => {
    expect(() => exploreAll(rulesWith(), 'guessed')).toThrow('a block can be decided again')
  })
})

const INTACT: Shown = { kind: 'agrees', last: 4, isIntact: true }
const SILENT: Shown = { kind: 'silent' }
const OTHER: Shown = { kind: 'contradicts', block: 3, isIntact: true }
const REPLACED: Shown = { ...OTHER, isReplacement: true }
const BFT = { kind: 'byzantine', consenters: 4, quorum: 3, faults: 1 } as const
const FOLLOWER = { ordering: { kind: 'follower' } } as const
const order = (ground: Ground): Verdict => ({ kind: 'order', ground })
const [NO_LOSS, ALL_HEARD, WITNESSES] = [order('no-loss'), order('all-heard'), order('witnesses')]

const node = (role: OtherNode['role'], shown: Shown, isOwn = false): OtherNode => ({
  name: role,
  role,
  shown,
  isOwn,
  isGivenUp: false,
})
const wait = (...nodes: string[]): Verdict => ({ kind: 'wait', nodes })
const halt = (name: string): Verdict => ({ kind: 'halt', nodes: [name], block: 3 })
const witnesses = Array.from({ length: 3 }, () => node('consenter', INTACT))

/** What the worlds lack: imports, earlier recoveries, false statements, and what may go on without an operator. */
const EXAMPLES: readonly (readonly [string, Partial<Evidence>, Verdict])[] = [
  ['another genesis block is no conflict', { nodes: [...witnesses, node('peer', { ...OTHER, block: 0 })] }, WITNESSES],
  [
    "an import waits for Fabric's orderers",
    { cause: undefined, imported: 'fabric-active' },
    { kind: 'ask', nodes: [], need: 'stop-fabric' },
  ],
  [
    "an import needs none of Fabric's peers",
    { imported: 'fabric-stopped', peers: 'fabric', nodes: [node('peer', SILENT)] },
    ALL_HEARD,
  ],
  ['orderers without peers need none', { peers: 'none' }, ALL_HEARD],
  ['an ordinary restart waits for nobody', { cause: undefined, nodes: [node('peer', { kind: 'unasked' })] }, NO_LOSS],
  [
    'a ledger without blocks is no ordinary restart',
    { cause: undefined, height: 1, nodes: [node('peer', { kind: 'unasked' })] },
    wait('peer'),
  ],
  [
    'nor is that of a sole orderer',
    { cause: undefined, ordering: { kind: 'sole' }, nodes: [node('peer', { kind: 'unasked' })] },
    wait('peer'),
  ],
  [
    'empty nodes begin a channel on its first day',
    { cause: 'empty', height: 1, isFirstDay: true, nodes: [node('peer', INTACT)] },
    ALL_HEARD,
  ],
  [
    'a new channel waits for nobody',
    { cause: 'empty', height: 1, isCalledNew: true, nodes: [node('peer', SILENT)] },
    order('new-channel'),
  ],
  ['a channel with blocks is not new', { cause: 'empty', isCalledNew: true, nodes: [node('peer', SILENT)] }, wait('peer')],
  ['nor is one that was restored', { height: 1, isCalledNew: true, nodes: [node('peer', SILENT)] }, wait('peer')],
  ['an external log needs no node', { ordering: { kind: 'log' }, nodes: [node('peer', SILENT)] }, order('external-log')],
  ['one intact consenter spares the peers', { nodes: [node('consenter', INTACT), node('peer', SILENT)] }, WITNESSES],
  ['it also outweighs a claim', { hasClaim: true, nodes: [node('consenter', INTACT)] }, WITNESSES],
  ['a claim is reported', { hasClaim: true, nodes: [node('peer', INTACT)] }, { kind: 'ask', nodes: [], need: 'claim' }],
  ['but not while an orderer may answer', { hasClaim: true, nodes: [node('consenter', SILENT)] }, wait('consenter')],
  ['an orderer that does not decide is no witness', { nodes: [node('orderer', INTACT), node('peer', SILENT)] }, wait('peer')],
  [
    'a sole orderer has no witness',
    { ordering: { kind: 'sole' }, nodes: [node('consenter', INTACT), node('peer', SILENT)] },
    wait('peer'),
  ],
  [
    'under BFT, a witness needs no block after the handover',
    { ordering: BFT, handover: 4, nodes: [...witnesses, node('peer', SILENT)] },
    WITNESSES,
  ],
  ['three of four consenters spare the peers', { ordering: BFT, nodes: [...witnesses, node('peer', SILENT)] }, WITNESSES],
  [
    'a request waits for all nodes',
    { cause: 'requested', nodes: [node('consenter', INTACT), node('peer', SILENT)] },
    wait('peer'),
  ],
  ['a request needs no peer if none is left', { cause: 'requested', nodes: witnesses }, WITNESSES],
  [
    'witnesses do not replace a stated height',
    { statedHeight: 9, nodes: witnesses },
    { kind: 'ask', nodes: [], need: 'unreached-height' },
  ],
  ['a stated height spares the peers', { cause: 'requested', statedHeight: 5, nodes: [node('peer', SILENT)] }, ALL_HEARD],
  [
    'an empty follower needs any intact orderer',
    { ...FOLLOWER, cause: 'empty', nodes: [node('orderer', INTACT), node('peer', SILENT)] },
    WITNESSES,
  ],
  [
    'a copy needs a witness in every majority',
    { cause: 'copied', nodes: [node('consenter', INTACT), node('consenter', SILENT)] },
    wait('consenter'),
  ],
  [
    'such witnesses spare the peers',
    { cause: 'copied', nodes: [...witnesses, node('consenter', SILENT), node('peer', SILENT)] },
    WITNESSES,
  ],
  ['a channel without blocks resumes after a move', { cause: 'copied', height: 1, nodes: [node('peer', INTACT)] }, ALL_HEARD],
  ['a restored follower needs all nodes', { ...FOLLOWER, nodes: [node('orderer', INTACT), node('peer', SILENT)] }, wait('peer')],
  [
    'a follower begins no channel',
    { ...FOLLOWER, cause: 'empty', height: 1, isCalledNew: true, nodes: [node('peer', SILENT)] },
    wait('peer'),
  ],
  [
    'a follower without orderers waits for the peers',
    { ...FOLLOWER, cause: undefined, height: 1, nodes: [node('peer', SILENT)] },
    wait('peer'),
  ],
  [
    'a quorum outweighs a signature from before its handover',
    { ordering: BFT, handover: 3, needsQuorum: true, nodes: [...witnesses, node('peer', OTHER)] },
    WITNESSES,
  ],
  ['a single orderer does not', { handover: 3, nodes: [...witnesses, node('peer', OTHER)] }, halt('peer')],
  [
    'nor does a quorum that has not built on it',
    { ordering: BFT, handover: 3, needsQuorum: true, height: 4, nodes: [...witnesses, node('peer', OTHER)] },
    halt('peer'),
  ],
  ['an orderer of a later recovery halts this one', { hasStarted: true, nodes: [node('orderer', REPLACED)] }, halt('orderer')],
  ['so does a peer of its own', { hasStarted: true, nodes: [node('peer', REPLACED, true)] }, halt('peer')],
  ["another organization's peer does not", { hasStarted: true, nodes: [node('peer', REPLACED)] }, NO_LOSS],
  [
    'nor does an orderer that is recovering',
    { hasStarted: true, nodes: [node('orderer', { ...REPLACED, isIntact: false })] },
    NO_LOSS,
  ],
  ['nor a chain of an earlier recovery', { hasStarted: true, nodes: [node('orderer', OTHER)] }, NO_LOSS],
  [
    'a consenter that is ahead stops no other',
    { hasStarted: true, nodes: [node('consenter', { kind: 'ahead', isPruned: false })] },
    NO_LOSS,
  ],
  [
    'a peer that agrees outweighs a pruned one after the start',
    { hasStarted: true, nodes: [node('peer', { kind: 'ahead', isPruned: true }), node('peer', INTACT)] },
    NO_LOSS,
  ],
]

/** A restored orderer under Raft, without other nodes. */
const DEFAULTS: Evidence = {
  cause: 'restored',
  height: 5,
  ordering: { kind: 'crash' },
  handover: 0,
  needsQuorum: false,
  hasStarted: false,
  nodes: [],
  peers: 'heddle',
  hasClaim: false,
  statedHeight: undefined,
  isCalledNew: false,
  isFirstDay: false,
  imported: undefined,
}

it.each(EXAMPLES)('%s', (_, evidence, verdict) => {
  expect(rulesWith().verdictOn({ ...DEFAULTS, ...evidence })).toEqual(verdict)
})

it.each([
  ['the handover of its verdict', { number: 5, time: 99 }, false],
  ['a further one from before its loss', { number: 8, time: 99 }, true],
  ['one from the moment of its start', { number: 8, time: 100 }, true],
  ['a migration since', { number: 8, time: 101 }, false],
  ['one whose author has a clock that is a little ahead', { number: 8, time: 60_200 }, false],
  ['one from the future', { number: 8, time: 60_201 }, true],
])('a provisional verdict is reconsidered or not at %s', (_, handover, expected) => {
  const doubt = { handover: 5, height: 7, wasFollower: false, lostBefore: 100, isRestored: false }
  expect(isLossRenewed(doubt, handover, false, 200)).toBe(expected)
  expect(isLossRenewed({ ...doubt, wasFollower: true }, handover, false, 200)).toBe(expected || handover.number === 5)
  expect([isLossRenewed(doubt, handover, true, 200), isLossRenewed(undefined, handover, false, 200)]).toEqual([false, false])
})

describe('a planted mistake is found', { timeout: 0 }, () => {
  it.each([
    ['if (evidence.hasStarted) return', 'if (false) return'],
    ["if (evidence.imported === 'fabric-active')", 'if (false)'],
    ['if (!asksOthers(evidence)) return', 'if (false) return'],
    ['cause !== undefined || height === 1 ||', 'height === 1 ||'],
    [' || height === 1 ||', ' ||'],
    ["height === 1 || ordering.kind === 'sole'", 'height === 1'],
    ["!isGivenUp && shown.kind !== 'agrees'", "shown.kind !== 'agrees'"],
    ["shown.kind !== 'agrees')", "shown.kind !== 'agrees' && shown.kind !== 'silent')"],
    ['evidence.cause && haltFor', 'haltFor'],
    ['evidence.cause && haltFor', 'undefined && haltFor'],
    ["shown.kind === 'unasked' || ", ''],
    ["'unasked' || shown.kind === 'ahead'", "'unasked'"],
    ["'isPruned' in shown && shown.isPruned", 'false'],
    [' || !open.every(isPeer)', ''],
    ["ordering.kind === 'follower' && open.length > 0", 'false'],
    ["cause === 'empty' && height === 1 &&", 'height === 1 &&'],
    ['height === 1 && evidence.isCalledNew', 'evidence.isCalledNew'],
    [' && evidence.isCalledNew', ''],
    ['evidence.isCalledNew', 'false'],
    ["ordering.kind === 'log' && height > evidence.handover + 1", "ordering.kind === 'log'"],
    ["ordering.kind === 'log' && height > evidence.handover + 1", 'false'],
    ['height < (statedHeight ?? 0)', 'false'],
    ['statedHeight !== undefined || evidence.imported', 'evidence.imported'],
    [' || evidence.imported !== undefined', ''],
    ['arePeersCovered && isPeer(node)', 'isPeer(node)'],
    ['arePeersCovered && isPeer(node)', 'arePeersCovered'],
    ['hasHeardAll || !needsAll', '!needsAll'],
    [' && hasWitnesses(evidence)', ''],
    ["cause === 'requested' || ", ''],
    ["cause !== 'empty' && ordering.kind === 'follower'", 'false'],
    ["cause === 'copied' && ordering.kind === 'crash'", 'false'],
    ['others / 2', 'others / 2 - 1'],
    ["height > 1 || cause === 'copied'", 'height > 1'],
    ["'agrees' && shown.isIntact", "'agrees'"],
    ["=> role === 'consenter'", '=> true'],
    // The rule of release 0.4 for an orderer that has lost its disk.
    ['ordering.faults + ordering.consenters - ordering.quorum', 'ordering.faults'],
    ['ordering.faults + ordering.consenters', 'ordering.consenters'],
    ['ordering.consenters - ordering.quorum', 'ordering.consenters - ordering.quorum + 1'],
    ['intact.length > 0', 'false'],
    ["ordering.kind !== 'sole' && ", ''],
    ['consenters > 0', 'true'],
    ["height < statedHeight ? 'unreached-height' : undefined", 'undefined'],
    ['evidence.hasClaim', 'false'],
    ['if (evidence.imported !== undefined) return undefined', ''],
    ["peers === 'fabric'", 'false'],
    ["peers === 'none' || ", ''],
    ["return 'no-peer'", 'return undefined'],
    ["cause === 'empty' && evidence.isFirstDay", 'true'],
    ["cause === 'empty' && evidence.isFirstDay", 'false'],
    ["'contradicts' && shown.isIntact", "'contradicts'"],
    [' && shown.isReplacement === true', ''],
    ['node.isOwn || !isPeer(node)', 'true'],
    ['node.isOwn || !isPeer(node)', '!isPeer(node)'],
    ['node.isOwn || !isPeer(node)', 'node.isOwn'],
    ['!node.isGivenUp && ', ''],
    ["isPeer(node) || ordering.kind === 'sole'", 'true'],
    ["shown.kind === 'ahead' && !shown.isPruned", 'false'],
    ["shown.kind === 'ahead' && !shown.isPruned", 'true'],
    ['return isOutweighed ?', 'return true ?'],
    ['needsQuorum && height > handover + 1', 'needsQuorum'],
    ['needsQuorum && height > handover + 1', 'false'],
    ['needsQuorum && height', 'height'],
    ['shown.block > (', 'shown.block >= ('],
  ])('%s becomes %j', (find, replace) => {
    const rule = rulesWith(find, replace).verdictOn
    if (EXAMPLES.some(([, evidence, verdict]) => !isDeepStrictEqual(rule({ ...DEFAULTS, ...evidence }), verdict))) return
    expect(() => expect(playAll(rule).size).toBe(EXCEPTIONS.length + 2)).toThrow()
  })

  it.each([
    ['doubt.lostBefore < handover.time', 'doubt.lostBefore <= handover.time'],
    ['handover.number > doubt.handover || ', ''],
    [' || doubt.wasFollower', ''],
    [' && own.height > doubt.height', ''],
    ['!isFollower && own.height', 'own.height'],
    ['own.cause === undefined && ', ''],
    ['? handover : handover + 1', '? handover : handover'],
    ['? handover : handover + 1', '? 0 : handover + 1'],
    ['height > evidence.handover + 1', 'height > 1'],
    ["ground === 'external-log' || ", ''],
    [" || ground === 'witnesses'", ''],
    ["? 'witnesses' : undefined", "? (ordering.kind === 'byzantine' ? 'all-heard' : 'witnesses') : undefined"],
  ])('%s becomes %j, around a migration', (find, replace) => {
    expect(() => exploreAll(rulesWith(find, replace))).toThrow('a block can be decided again')
  })
})
