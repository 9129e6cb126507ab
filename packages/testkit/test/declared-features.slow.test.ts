// Each plugin here has only what its port requires. In strict mode, every rule must pass or be skipped with its reason.
// @module-tag extended
import { definePlugin, type StateDB, type StateDBWithoutSnapshots } from '@heddle/api/state-db'
import { type Plugin, type PluginKind, wrapPort } from '@heddle/api/utilities'
import solo from '@heddle/consensus-solo'
import { MemoryHistory } from '@heddle/sdk/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import blockStore from '../../cli/templates/block-store.ts'
import { MemoryStateDB } from '../../storage/src/state-db/memory/memory-state-db.ts'
import { type ConformanceOptions, conformance, historyConformance, orderingConformance, type TestApi } from '../src/index.ts'
import { collect } from './faulty-plugins.fixture.ts'
import { builtIn, changed } from './remote-plugins.fixture.ts'

type Body = (context?: { skip(note: string): void }) => Promise<void> | void

/** Returns a port without some of its optional members. */
const lacking = <T extends object>(port: T, ...names: (keyof T)[]): T =>
  wrapPort(port, Object.fromEntries(names.map((name) => [name, undefined])) as Partial<T>)

/** Runs the first rule whose title matches, and returns the note with which it was skipped, if any. */
async function noteOf(register: (api: TestApi) => void, rule: RegExp): Promise<string | undefined> {
  const bodies: Body[] = []
  const notes: string[] = []
  const add = (title: string, body: Body): void => void (rule.test(title) && bodies.push(body))
  const skip = (title: string): void => add(title, (context) => context!.skip(/\((not tested: .*)\)$/.exec(title)![1]!))
  register({ describe: (_name, body) => body(), it: Object.assign(add, { skip }) })
  await bodies[0]!({ skip: (given) => void notes.push(given) })
  return notes[0]
}

const strictly =
  (plugin: Plugin<PluginKind, never>, options: ConformanceOptions = {}) =>
  (api: TestApi) =>
    conformance(plugin, { ...api, ...options, strict: true })

function stateWithoutSnapshots(richQuery: boolean, snapshot?: StateDB['snapshot']) {
  const capabilities = { durable: false, snapshot: false, richQuery }
  const open = async (): Promise<StateDBWithoutSnapshots> =>
    wrapPort(lacking<StateDB>(new MemoryStateDB(), 'snapshot', 'erase', 'setIndexes', ...(richQuery ? [] : ['query' as const])), {
      capabilities,
      ...(snapshot && { snapshot }),
    })
  const name = richQuery ? 'queries without snapshots' : 'no snapshots'
  return definePlugin({ name, provides: 'stateDb', capabilities, create: () => ({ open, close: async () => {} }) })
}

const noBackend = { describe, it, strict: true, without: ['proxy', 'disconnect', 'crash'] } as const
conformance(stateWithoutSnapshots(false), noBackend)
// A store of release 0.5 has the method, which must not be called.
conformance(
  stateWithoutSnapshots(true, () => expect.unreachable('snapshot() was called')),
  noBackend,
)

const files = await builtIn('blockStore', 'files')
const x509 = await builtIn('identity', 'x509')
const idleService = definePlugin({
  name: 'idle',
  provides: 'service',
  capabilities: {},
  create: () => ({ start: async () => {}, stop: async () => {} }),
})

describe('a rule for something that the plugin lacks is skipped with the reason, also in strict mode', () => {
  const plainFiles = changed(files, () => ({ reindex: undefined, openDamaged: undefined, remove: undefined }) as never)
  const plainSolo = changed(solo, () => ({ preflight: undefined, generationOf: undefined, forget: undefined }) as never)
  const history = (api: TestApi) =>
    historyConformance(api, {
      name: 'plain',
      strict: true,
      create: async () => ({ store: new MemoryHistory(), dispose: async () => {} }),
    })

  it.each([
    [/^a snapshot reads the latest/, 'the store does not declare snapshots', strictly(stateWithoutSnapshots(false))],
    [/^erase keeps/, 'the store has no erase', strictly(stateWithoutSnapshots(false))],
    [/^if it has startAt, prunes/, 'the store has no startAt', strictly(blockStore)],
    [/^remove deletes/, 'the provider has no remove', strictly(plainFiles)],
    [/^reindex and openDamaged/, 'the provider has neither reindex nor openDamaged', strictly(plainFiles)],
    [/^preflight settles/, 'the consenter has no preflight', strictly(plainSolo)],
    [/same generation/, 'the consenter has no generationOf', strictly(plainSolo)],
    [/^forget leaves/, 'the consenter has no forget', strictly(plainSolo)],
    [/^keeps channels separate/, 'the plugin is not built on orderingFromLog', strictly(plainSolo)],
    [
      /^during an outage signing/,
      'the provider does not verify signatures',
      strictly({ ...x509, capabilities: { verifies: false } }),
    ],
    [/^keeps channels apart/, 'the service has no onCommit', strictly(idleService, { contents: () => 0 })],
    [/^returns its status/, 'the service has no status', strictly(idleService)],
    [/^prune and verify/, 'the store has neither prune nor verify', history],
  ])('%s: %s', async (rule, reason, register) => {
    expect(await noteOf(register, rule)).toBe(`not tested: ${reason}`)
  })

  it('with a runner that cannot skip a running test, it prints the reason', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const [title, body] = [...collect(blockStore, {}).tests].find(([each]) => each.startsWith('if it has replace'))!
    await body()
    expect(warn.mock.calls).toEqual([[`not tested: ${title}: the store has no replace`]])
  })
})

describe('one optional method does not require another', () => {
  it('startAt without transactionIds', async () => {
    const plugin = changed(files, (provider) => ({
      open: async (channel) => lacking(await provider.open(channel), 'transactionIds'),
    }))
    expect(await noteOf(strictly(plugin), /^if it has startAt, prunes/)).toBeUndefined()
  })
})

it('the suite of the ordering port starts no more orderers than the plugin declares', async () => {
  const plugin = { ...solo, capabilities: { ...solo.capabilities, faultModel: 'crash' as const } }
  const register = (api: TestApi) => orderingConformance(api, { name: 'single', plugin })
  expect(await noteOf(register, /^a node that was down/)).toBe('not tested: the cluster has a single node')
})
