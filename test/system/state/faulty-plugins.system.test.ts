// @module-tag extended
// The rules that need a proxy, against planted bugs in plugins on a real server.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Height, StateError } from '@heddle/api/state-db'
import { TcpProxy } from '@heddle/testkit'
import { beforeAll } from 'vitest'
import { like } from '../../../packages/testkit/test/collect.fixture.ts'
import { testCorrect, testFaults } from '../../../packages/testkit/test/faulty-plugins.fixture.ts'
import { postgresBlocks, postgresLog, postgresState } from './faulty-plugins.ts'
import { startPostgres } from './servers.ts'
import { PostgresStore } from './stores.ts'

let store: PostgresStore
beforeAll(async () => {
  store = new PostgresStore(await startPostgres())
  return () => store.stop()
})

async function backend() {
  const proxy = await TcpProxy.to(store.server.url)
  return { proxy, options: { ...store.options(proxy.url) } }
}

const CUT_APPEND = 'an append whose connection is cut'
const CUT_COMMIT = 'a commit whose connection is cut'
const CUT_READ = 'a read whose connection is cut'

testFaults(
  'a log',
  [
    ['claims retry when the response is lost', CUT_APPEND, postgresLog('claims retry'), /despite the duty retry/],
    [
      'reports only the failure of its second attempt',
      CUT_APPEND,
      postgresLog('retries once, and then claims retry'),
      /despite the duty retry/,
    ],
    [
      'backs off before its second attempt',
      CUT_APPEND,
      postgresLog('backs off, and then claims retry'),
      /despite the duty retry/,
    ],
    ['acknowledges a failed append', CUT_APPEND, postgresLog('ignores a failure'), /was acknowledged, but/],
    [
      'takes positions from a sequence without a lock',
      'an append that is delayed',
      postgresLog('has no lock'),
      /behind a reader/,
    ],
    ['ends a read at an error', 'a reader whose connection is cut', postgresLog('stops reading'), /the reader finished/],
  ],
  { backend },
)
testCorrect(postgresLog(), /at any point|an outage that|during an outage/, { backend })

testFaults(
  'a block store',
  [
    ['cannot repeat an append whose response was lost', CUT_APPEND, postgresBlocks('cannot repeat an append'), /duplicate key/],
    [
      'cannot repeat an append that arrived late',
      'a failed append can be',
      postgresBlocks('cannot repeat an append'),
      /duplicate key/,
    ],
  ],
  { backend },
)
testCorrect(postgresBlocks(), /append whose connection|failed append/, { backend })

testFaults(
  'a state database',
  [
    [
      'answers savePoint from a cache',
      CUT_COMMIT,
      postgresState((db) => {
        let saved: Height | undefined
        return {
          savePoint: () => saved,
          async commit(writes, at) {
            await db.commit(writes, at)
            saved = at
          },
        }
      }),
      /differs from the model/,
    ],
    [
      'commits in two transactions',
      CUT_COMMIT,
      postgresState((db) => ({
        async commit(writes, at) {
          await db.commit(writes.slice(0, 2), { ...at, txNumber: 0 })
          await db.commit(writes.slice(2), at)
        },
      })),
      /differs from the model/,
    ],
    [
      'reports a key as absent when a read fails',
      CUT_READ,
      postgresState((db) => ({ get: (...args) => Promise.resolve(db.get(...args)).catch(() => undefined) })),
      /get\(/,
    ],
    [
      'reports a key as absent after three attempts with a backoff',
      CUT_READ,
      postgresState((db) => ({
        async get(...args) {
          for (const delay of [200, 350, 500]) {
            try {
              return await db.get(...args)
            } catch {
              await sleep(delay)
            }
          }
          return undefined
        },
      })),
      /an outage at point 0: .*get\(/s,
    ],
    [
      'ends a range after a failed page',
      CUT_READ,
      postgresState((db) => ({
        range(...args) {
          const range = db.range(...args)
          const fail = async (): Promise<never> => {
            await range.close()
            throw new StateError('STATE_DB_UNAVAILABLE', 'the page was lost')
          }
          return like(range, { next: (count) => Promise.resolve(range.next(count)).catch(fail) })
        },
      })),
      /range\(/,
    ],
  ],
  { backend },
)
