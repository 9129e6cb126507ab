import { BlockStoreError } from '@heddle/api/block-store'
import { Retrier } from '@heddle/api/internal/concurrency/retrier'
import { StateError } from '@heddle/api/state-db'
import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { withDefaults } from '../../../../sdk/src/compose/plugins/loader/plugin-options.ts'
import { TOKEN_RULES } from '../tokens.ts'
import { guardPort } from './plugin-faults.ts'

/** Guards a port on a clock whose backoffs take no time and whose deadlines never expire. */
function guard<T>(name: keyof typeof TOKEN_RULES, port: T): T {
  let now = 0
  const setTimer = (delay: number, task: () => void) => {
    if (delay < 30_000) {
      now += delay
      setImmediate(task)
    }
    return { cancel() {} }
  }
  const clock = { now: () => now, monotonic: () => now, setTimer }
  const retrier = new Retrier({ clock, random: seededRandom('guard'), logger: silentLogger })
  return guardPort(port, TOKEN_RULES[name], { plugin: 'acme', node: 'peer0', retrier })
}

const unavailable = new BlockStoreError('LEDGER_UNAVAILABLE', 'down')

it('appends only the blocks that a group with an unknown outcome left out', async () => {
  const stored: number[] = []
  const store = guard('BlockStore', {
    get height() {
      return stored.length
    },
    async appendAll(blocks: { number: number }[]) {
      stored.push(blocks[0]!.number)
      throw new BlockStoreError('LEDGER_OUTCOME_UNKNOWN', 'connection lost')
    },
  })
  await store.appendAll([{ number: 0 }, { number: 1 }, { number: 2 }])
  expect(stored).toEqual([0, 1, 2])
})

it('resumes a stream of blocks after the last block received', async () => {
  const store = guard('BlockStore', {
    async *read(from: number) {
      if (from === 3) return
      yield { number: from }
      throw unavailable
    },
  })
  const numbers: number[] = []
  for await (const { number } of store.read(0)) numbers.push(number)
  expect(numbers).toEqual([0, 1, 2])
})

it('stops repeating a call on which only a request depends', async () => {
  const store = guard('BlockStore', { byHash: () => Promise.reject(unavailable) })
  await expect(store.byHash()).rejects.toBe(unavailable)
})

it('does not repeat the read of an expired snapshot, which would report an outage', async () => {
  const errors = [new StateError('STATE_DB_UNAVAILABLE', 'down'), new StateError('STATE_SNAPSHOT_EXPIRED', 'expired')]
  const next = async () => (errors.length > 0 ? Promise.reject(errors.shift()) : [])
  const store = guard('StateDB', { range: () => ({ next, close() {} }) })
  await expect(store.range().next()).rejects.toMatchObject({ code: 'STATE_SNAPSHOT_EXPIRED' })
})

it('rejects too few verification results, which would invalidate valid transactions', async () => {
  const provider = guard('IdentityProvider', { verifyAll: async (_items: unknown[]) => [true] })
  await expect(provider.verifyAll([1, 2])).rejects.toMatchObject({
    code: 'PLUGIN_FAILED',
    data: { plugin: 'acme', function: 'IdentityProvider.verifyAll', rule: 'return one boolean for each signature' },
  })
})

it('rejects a promise from a synchronous method, which would count as true', () => {
  const provider = guard('IdentityProvider', {
    createMembership: () => ({ identity() {}, satisfies: () => Promise.reject(unavailable) }),
  })
  expect(() => provider.createMembership().satisfies()).toThrow('it returned a promise (rule: return synchronously)')
})

it('applies the defaults of a schema at any depth without changing the options', () => {
  const schema = {
    $defs: { server: { properties: { port: { default: 5432 } } } },
    properties: {
      prefix: { default: 'heddle' },
      retries: { default: 3 },
      pool: { default: {}, properties: { size: { default: 4 } } },
      tls: { properties: { verify: { default: true } } },
      servers: { items: { $ref: '#/$defs/server' } },
    },
  }
  const options = Object.freeze({ retries: 0, servers: [Object.freeze({ host: 'a' })], client: new Map() })
  const filled = withDefaults(schema, options)
  expect(filled).toEqual({ ...options, prefix: 'heddle', pool: { size: 4 }, servers: [{ host: 'a', port: 5432 }] })
  expect(filled.client).toBe(options.client)
})
