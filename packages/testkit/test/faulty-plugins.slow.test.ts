// @module-tag extended
import { createPrivateKey, sign } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { deflateSync } from 'node:zlib'
import type { BlockStore } from '@heddle/api/block-store'
import type { Membership } from '@heddle/api/identity'
import type { Service } from '@heddle/api/service'
import { definePlugin, type StateDB, type StateSnapshot, type StateWrite } from '@heddle/api/state-db'
import ca from '@heddle/ca'
import { type ChannelHost, LogError, OrderError, type OrderedLog, type OrderingService } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { describe, expect, it, vi } from 'vitest'
import { conformance } from '../src/index.ts'
import { channelInfo } from '../src/ordered-log-conformance/subject.ts'
import { drain } from '../src/state-db-conformance/subject.ts'
import { like } from './collect.fixture.ts'
import { collect, type Fault, hang, testFaults } from './faulty-plugins.fixture.ts'
import { type AnyPlugin, builtIn, changed, remoteBlocks, remoteLog, remoteState, Server } from './remote-plugins.fixture.ts'

let server: Server
const current = (): Server => server
const backend = (): Server => (server = new Server())
const never = (): Promise<never> => new Promise(() => {})

const [x509, inline, deliver] = await Promise.all([
  builtIn('identity', 'x509'),
  builtIn('chaincodeRuntime', 'inline'),
  builtIn('dissemination', 'deliver'),
])

const state = (change: (db: StateDB) => Partial<StateDB>) =>
  changed(remoteState(current), (provider) => ({ open: (channel) => provider.open(channel).then((db) => like(db, change(db))) }))
const snapshots = (change: (view: StateSnapshot, db: StateDB) => Partial<StateSnapshot>) =>
  state((db) => ({ snapshot: () => Promise.resolve(db.snapshot()).then((view) => like(view, change(view, db))) }))
const writes = (change: (batch: readonly StateWrite[]) => readonly StateWrite[]) =>
  state((db) => ({ commit: (batch, savePoint) => db.commit(change(batch), savePoint) }))
const blocks = (change: (store: BlockStore) => Partial<BlockStore>) =>
  changed(remoteBlocks(current), (provider) => ({
    open: (channel) => provider.open(channel).then((each) => like(each, change(each))),
  }))
const log = (change: (good: OrderedLog) => Partial<OrderedLog>) => remoteLog(current, change)
const ordering = (change: (good: OrderingService) => Partial<OrderingService>) =>
  changed<'ordering'>(solo, (consenter) => ({
    join(host) {
      const service = consenter.join(host)
      return like(service, change(service))
    },
  }))

const withHost = (change: (host: ChannelHost) => Partial<ChannelHost>) =>
  changed<'ordering'>(solo, (consenter) => ({ join: (host) => consenter.join(like(host, change(host))) }))

const lostResponseAsRetry =
  (good: OrderedLog, oneWayMs: number): OrderedLog['append'] =>
  async (records) => {
    const position = await sleep(oneWayMs).then(() => good.append(records))
    await sleep(oneWayMs)
    if (server.isDown) throw new LogError('LOG_UNAVAILABLE', 'the connection was lost')
    return position
  }

const service = (change: () => Partial<Service> = () => ({})): AnyPlugin<'service'> =>
  definePlugin({
    name: 'idle-service',
    provides: 'service',
    capabilities: {},
    create: () => ({ start() {}, stop() {}, onCommit() {}, ...change() }),
  })

const staleMembership = changed(x509, (good) => {
  const cache: Record<string, Membership> = {}
  return {
    createMembership(...args) {
      const created = good.createMembership(...args)
      cache[created.mspIds.join()] ??= created
      return cache[created.mspIds.join()]!
    },
  }
})

const utf16Snapshots = snapshots((view) => ({
  range(...args) {
    const range = view.range(...args)
    return like(range, { next: async (count) => (await range.next(count)).toSorted((a, b) => (a.key < b.key ? -1 : 1)) })
  },
}))

const MODEL = 'every read matches a model'

const faults: Readonly<Record<string, readonly Fault[]>> = {
  'a state database': [
    ['sorts snapshot ranges in UTF-16 order', 'a snapshot reads the latest', utf16Snapshots, /range\(.* differs/],
    ['does so in a network', 'all nodes agree', utf16Snapshots, /deep-equal/],
    [
      'ignores the case of keys',
      MODEL,
      writes((all) => all.map((each) => ({ ...each, key: each.key.toLowerCase() }))),
      /differs/,
    ],
    ['normalizes keys', MODEL, writes((all) => all.map((each) => ({ ...each, key: each.key.normalize() }))), /differs/],
    [
      'drops keys that exceed an index limit after compression',
      MODEL,
      writes((all) => all.filter(({ key }) => deflateSync(key).length < 2712)),
      /differs/,
    ],
    ['truncates large batches', 'commits 15,000', writes((all) => all.slice(0, 13_107)), /differs/],
    [
      'serves getMany of a snapshot from the live state',
      'every read of a snapshot',
      snapshots((_, db) => ({ getMany: db.getMany })),
      /getMany/,
    ],
    [
      'never ends a range',
      MODEL,
      state((db) => ({ range: (...args) => like(db.range(...args), { next: (count) => db.range(...args).next(count) }) })),
      /does not end/,
    ],
    [
      'pages a range by its offset',
      'a range that overlaps a commit',
      state((db) => ({
        range(...args) {
          let offset = 0
          const next = async (count: number) => {
            const page = (await drain(db.range(...args))).slice(offset, offset + count)
            offset += page.length
            return page
          }
          return { next, close() {} }
        },
      })),
      /deep-equal/,
    ],
    [
      'leaks a pooled connection with each snapshot',
      'released snapshots',
      state((db) => {
        let free = 100
        return { snapshot: () => (free-- > 0 ? db.snapshot() : never()) }
      }),
      hang(/db\.snapshot\(\) to return/),
    ],
    [
      'has no isolation and cannot close',
      'a snapshot does not see',
      changed(
        snapshots((_, db) => ({ get: db.get })),
        () => ({ close: never }),
      ),
      /deep-equal/,
    ],
    [
      'reports keys as absent in an outage',
      'during an outage a read',
      state((db) => ({ get: (...args) => (server.isDown ? undefined : db.get(...args)) })),
      /get\(/,
    ],
    [
      'does so only on a snapshot',
      'during an outage a read',
      snapshots((view) => ({ getMany: (...args) => (server.isDown ? [undefined] : view.getMany(...args)) })),
      /getMany of a snapshot must fail or return/,
    ],
    [
      'skips the write of an unchanged value',
      'a write of an unchanged value',
      state((db) => ({
        async commit(all, at) {
          const stored = await Promise.all(all.map(({ namespace, key }) => db.get(namespace, key)))
          await db.commit(
            all.filter(({ value }, i) => !value || !stored[i] || Buffer.compare(value, stored[i].value) !== 0),
            at,
          )
        },
      })),
      /differs/,
    ],
    [
      'decodes keys with a default TextDecoder',
      'returns a key that starts with a byte order mark',
      writes((all) => all.map((each) => ({ ...each, key: new TextDecoder().decode(Buffer.from(each.key)) }))),
      /differs/,
    ],
    [
      'throws untyped errors in an outage',
      'during an outage a read',
      state((db) => ({ get: (...args) => (server.isDown ? Promise.reject(new Error('ECONNRESET')) : db.get(...args)) })),
      /duty retry/,
    ],
    [
      'ignores a failed commit',
      'a commit during an outage',
      state((db) => ({ commit: (...args) => (server.isDown ? undefined : db.commit(...args)) })),
      /not applied/,
    ],
    [
      'keeps the save point but not the writes in a crash',
      'after a crash',
      state((db) => ({ commit: (all, at) => db.commit(server.hasCrashed ? [] : all, at) })),
      /differs/,
    ],
    [
      'ignores the namespace of a query',
      'a query finds the values of its own namespace',
      state((db) => ({ query: (_, ...rest) => db.query!('cc', ...rest) })),
      /a query of cc2 has other results/,
    ],
    [
      'shares a store between channels',
      'each node and each channel',
      changed(remoteState(current), (good) => ({ open: (name) => good.open(name.replace(/\W/g, '_')) })),
      /another store/,
    ],
  ],
  'a block store': [
    [
      'reads only one page',
      'every lookup matches a model',
      blocks((store) => ({ read: (from) => store.read(from, from + 99) })),
      /deep-equal/,
    ],
    [
      'looks up only 100 IDs',
      'every lookup matches a model',
      blocks((store) => ({ knownTransactions: (ids) => store.knownTransactions(ids.slice(0, 100)) })),
      /deep-equal/,
    ],
    [
      'loses its index in a restart',
      'every lookup matches the model after',
      blocks((store) => (store.height > 0 ? { byHash: async () => undefined } : {})),
      /equal/,
    ],
    [
      'loses blocks in a crash',
      'a crash loses no',
      changed(remoteBlocks(current), (good) => ({ open: (name) => good.open(`${name}${server.hasCrashed}`) })),
      /survived/,
    ],
    [
      'misses duplicates in an outage',
      'during an outage a lookup',
      blocks((store) => ({ knownTransactions: (ids) => (server.isDown ? new Set() : store.knownTransactions(ids)) })),
      /missed/,
    ],
    [
      'finds no block by its hash in an outage',
      'during an outage a lookup',
      blocks((store) => ({ byHash: async (hash) => (server.isDown ? undefined : store.byHash(hash)) })),
      /byHash must fail or return/,
    ],
  ],
  'a log': [
    [
      'ignores the genesis hash',
      'gives a chain with the same name',
      changed(remoteLog(current), ({ logProvider }) => ({
        logProvider: like(logProvider!, { open: (name) => logProvider!.open(name, channelInfo) }),
      })),
      /got the records of an earlier one/,
    ],
    [
      'never shows a record to its readers',
      'reads records in the order',
      log(() => ({ read: () => ({ [Symbol.asyncIterator]: () => ({ next: never }) }) })),
      hang(/a reader to yield every record .* it has yielded 0/),
    ],
    [
      'skips trimmed records',
      'a reader whose next record',
      log((good) => ({
        async *read(after, signal) {
          try {
            yield* good.read(after, signal)
          } catch {
            yield* good.read(Buffer.from('000000000000000a', 'hex'), signal)
          }
        },
      })),
      /LOG_TRUNCATED/,
    ],
    [
      'checks for a trim only when a read starts',
      'an open reader never skips',
      log((good) => ({
        async *read(after, signal) {
          try {
            yield* good.read(after, signal)
          } catch {
            yield* good.read(Buffer.from('0000000000000003', 'hex'), signal)
          }
        },
      })),
      /LOG_TRUNCATED/,
    ],
    [
      'reports retry when only the response is lost',
      'an outage that begins',
      log((good) => ({ append: lostResponseAsRetry(good, 0) })),
      /despite the duty retry/,
    ],
    [
      'does so far from its server, where a reader learns of a record last',
      'an outage that begins',
      log((good) => ({
        append: lostResponseAsRetry(good, 40),
        async *read(after, signal) {
          for await (const records of good.read(after, signal)) yield await sleep(100, records)
        },
      })),
      /despite the duty retry/,
    ],
    [
      'stores records as text',
      'stores arbitrary bytes',
      log((good) => ({ append: (all) => good.append(all.map((each) => Buffer.from(Buffer.from(each).toString()))) })),
      /deep-equal/,
    ],
    [
      'ignores the signal of an idle reader',
      'an idle reader',
      log((good) => ({ read: (after) => good.read(after, new AbortController().signal) })),
      hang(/the reader to finish after its signal has aborted/),
    ],
    [
      'reports retry for an append that took effect',
      'during an outage calls',
      log((good) => ({
        async append(records) {
          if (!server.isDown) return good.append(records)
          await (await server.logs.provider().open('conformance', channelInfo)).append(records)
          throw new LogError('LOG_UNAVAILABLE', 'the connection was lost')
        },
      })),
      /despite the duty retry/,
    ],
    [
      'loses its tail in a crash',
      'a crash neither loses',
      log((good) => ({
        async *read(after, signal) {
          for await (const records of good.read(after, signal))
            yield records.filter(({ data }) => !server.hasCrashed || `${Buffer.from(data)}` !== '19')
        },
      })),
      /records were lost/,
    ],
  ],
  'an ordering service': [
    [
      'acknowledges the wrong block',
      'an acknowledgment identifies',
      ordering((good) => ({ submit: (...args) => good.submit(...args).then(() => ({ blockNumber: 0 })) })),
      /./,
    ],
    [
      'drops config updates',
      'puts a config envelope',
      ordering(() => ({ configure: async () => ({ blockNumber: 0 }) })),
      /equal/,
    ],
    [
      'does not recheck',
      'rechecks an envelope',
      withHost((host) => ({ recheck: async (submission) => ({ ...submission, configSequence: host.config.sequence }) })),
      /the new config forbids it/,
    ],
    [
      'rejects every envelope of an earlier config',
      'rechecks an envelope',
      withHost(() => ({ recheck: () => Promise.reject(new OrderError('ORDER_FORBIDDEN', 'stale')) })),
      /still valid/,
    ],
    ['never answers', 'an acknowledgment identifies', ordering(() => ({ submit: never })), hang(/orderer0 to acknowledge/)],
    [
      'never stops',
      'resumes at the same height',
      ordering(() => ({ stop: never })),
      hang(/plugin\.join\(\)\.stop\(\) to return/),
    ],
  ],
  'an identity provider': [
    ['caches memberships by MSP ID', 'a revocation takes effect', staleMembership, /revoked identity was accepted/],
    ['does so in a network', 'all nodes agree', staleMembership, /revoked client committed/],
    [
      'does not normalize S',
      'signs with ECDSA',
      changed(x509, (good) => ({
        signer: (identity, key) =>
          like(good.signer(identity, key), {
            sign: (data) => sign('sha256', data, createPrivateKey({ key: Buffer.from(key), format: 'der', type: 'pkcs8' })),
          }),
      })),
      /high S/,
    ],
    [
      'accepts what follows the first 100 signatures',
      'verdicts stay correct',
      changed(x509, (good) => ({ verifyAll: async (all) => (await good.verifyAll(all)).map((each, i) => each || i >= 100) })),
      /deep-equal/,
    ],
    [
      'calls signatures invalid in an outage',
      'during an outage signing',
      changed(x509, (good) => ({ verifyAll: (all) => (server.isDown ? all.map(() => false) : good.verifyAll(all)) })),
      /deep-equal/,
    ],
  ],
  'a chaincode runtime': [
    [
      'ignores isInit',
      'calls init',
      changed(inline, (good) => ({
        load: (...args) =>
          good
            .load(...args)
            .then((each) => like(each, { invoke: (call, ...rest) => each.invoke({ ...call, isInit: false }, ...rest) })),
      })),
      /./,
    ],
    [
      'ignores the nonce',
      'derives the binding',
      changed(inline, (good) => ({
        async load(...args) {
          const instance = await good.load(...args)
          return like(instance, { invoke: (call, ...rest) => instance.invoke({ ...call, nonce: new Uint8Array(24) }, ...rest) })
        },
      })),
      /the same binding/,
    ],
    [
      'keeps running after stop',
      'rejects invocations after stop',
      changed(inline, () => ({ stop: async () => {} })),
      /Missing expected rejection/,
    ],
    [
      'throws untyped load errors',
      'rejects unloadable',
      changed(inline, (good) => ({ load: (...args) => good.load(...args).catch(() => Promise.reject(new Error('no'))) })),
      /./,
    ],
  ],
  'a dissemination plugin': [
    [
      'uses only the first orderer',
      'fails over when an orderer closes',
      changed(deliver, (good) => ({ join: (host) => good.join(like(host, { orderers: () => host.orderers().slice(0, 1) })) })),
      hang(/the whole chain/),
    ],
    [
      'leaves all channels at once',
      'leaving one channel',
      changed(deliver, (good) => ({ leave: () => good.stop() })),
      hang(/the channel that was not left/),
    ],
    [
      'has a status that is not data',
      'returns its status',
      changed(deliver, () => ({ status: () => ({ stop: () => {} }) })),
      /cloned/,
    ],
  ],
  'a service': [
    [
      'fails on a repeated block',
      'handles config blocks',
      service(() => {
        const seen = new Set<number>()
        return {
          onCommit: ({ block }) =>
            seen.has(block.number) ? Promise.reject(new Error('duplicate key')) : void seen.add(block.number),
        }
      }),
      /duplicate key/,
    ],
    [
      'cannot stop before it has started',
      'stop is idempotent',
      service(() => ({ stop: () => Promise.reject(new Error('not running')) })),
      /not running/,
    ],
  ],
  'a CA service': [
    [
      'ignores the registry',
      'applies a revocation',
      changed<'certificateAuthority'>(ca, (good) => ({ serve: ({ registry: _, ...host }) => good.serve(host) })),
      /revoked member/,
    ],
    [
      'returns the old certificate',
      'renews a certificate',
      changed<'certificateAuthority'>(ca, () => ({ connect: () => ({ reenroll: async ({ certificate }) => certificate }) })),
      /requested key/,
    ],
  ],
}

for (const [kind, list] of Object.entries(faults)) testFaults(kind, list, { backend })

describe('the correct plugins behind the faulty ones', () => {
  for (const plugin of [remoteState(current), remoteBlocks(current), remoteLog(current), service()])
    conformance(plugin, { describe, it, backend })
})

it('a distant store passes a rule that takes longer than the deadline, because each call restarts it', async () => {
  const distant = state((db) => ({ snapshot: () => sleep(20).then(() => db.snapshot()) }))
  await collect(distant, { backend, timeoutMs: 2000 }).tests.get(
    'released snapshots and closed iterators free their resources',
  )!()
})

describe('a rule that cannot be tested', () => {
  const TRIM = 'a reader whose next record was trimmed fails with LOG_TRUNCATED, and never skips it'

  it('is skipped in advance if there is no backend', () => {
    const { tests, skipped } = collect(remoteLog(current), {})
    expect(skipped).toContain(`${TRIM} (not tested: no trim hook was given)`)
    expect(tests.has(TRIM)).toBe(false)
  })

  it('is skipped at run time if the backend lacks the hook, and fails if the runner cannot skip', async () => {
    const body = collect(remoteLog(current), { backend: () => (backend(), {}) }).tests.get(TRIM)!
    const skip = vi.fn()
    await body({ skip })
    expect(skip).toHaveBeenCalledWith('not tested: no trim hook was given')
    await expect(body()).rejects.toThrow(/^not tested .*\nno trim hook was given/)
  })

  it('fails in strict mode, unless the caller has ruled it out', async () => {
    backend()
    const body = collect(remoteLog(current), { strict: true }).tests.get(TRIM)!
    await expect(body({ skip() {} })).rejects.toThrow(/^not tested .*\nno trim hook was given/)
    expect(collect(remoteLog(current), { strict: true, without: ['trim'] }).tests.has(TRIM)).toBe(false)
  })

  it('can be named in skips, and an unknown title is an error', () => {
    expect(collect(solo, { skips: [{ test: 'keeps channels separate', reason: 'why' }] }).skipped).toContain(
      'keeps channels separate (not tested: why)',
    )
    expect(() => collect(solo, { skips: [{ test: 'no such rule', reason: 'why' }] })).toThrow(/unknown test/)
  })
})
