import { type StateDB, StateError } from '@heddle/api/state-db'
import { createNetwork, defineChaincode, definePlugin } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { expect, it, onTestFinished } from 'vitest'

const chaincode = defineChaincode({
  async put(stub, key) {
    await stub.getState(key)
    for await (const _entry of stub.getStateByRange('', ''));
    await stub.putState(key, Buffer.from('value'))
    await stub.putState(`${key}-copy`, Buffer.from('value'))
  },
})

/** A state database whose calls are all asynchronous, and of which one chosen call rejects. */
class FaultyState {
  /** The number of calls that still succeed before one fails. */
  remaining = Number.POSITIVE_INFINITY
  failed: string | undefined

  readonly plugin = definePlugin<'stateDb'>({
    name: 'remote',
    provides: 'stateDb',
    capabilities: { durable: false, snapshot: true, richQuery: false },
    create: () => ({ open: async () => this.wrap<StateDB>(new MemoryStateDB()), close: async () => {} }),
  })

  private wrap<T extends object>(target: T): T {
    return new Proxy(target, {
      get: (_, name: string) => {
        const member = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        if (name === 'range') return (...args: unknown[]) => this.wrap(member.apply(target, args))
        if (name === 'entries') return member.bind(target)
        return async (...args: unknown[]) => {
          if (this.remaining-- === 0) {
            this.failed = name
            throw new StateError('STATE_DB_FAILED', 'connection lost')
          }
          const result = await member.apply(target, args)
          return name === 'snapshot' ? this.wrap(result) : result
        }
      },
    })
  }
}

it.each(['cold', 'warm'])('leaves no unhandled rejection when any one state database call fails (%s caches)', async (caches) => {
  const unhandled: unknown[] = []
  const record = (reason: unknown) => void unhandled.push(reason)
  process.on('unhandledRejection', record)
  onTestFinished(() => void process.off('unhandledRejection', record))

  const failedMethods = new Set<string>()
  for (let call = 0; ; call++) {
    const state = new FaultyState()
    const network = await createNetwork({
      organizations: ['Org1'],
      stateDb: state.plugin,
      log: { level: 'silent' },
      chaincodes: { kv: { chaincode } },
    })
    const contract = network.gateway('Org1').contract('kv')
    if (caches === 'warm') await contract.submit('put', 'first')
    state.remaining = call
    const error = await contract.submit('put', 'second').then(
      () => undefined,
      (error: unknown) => error,
    )
    state.remaining = Number.POSITIVE_INFINITY
    await network.stop()
    await new Promise(setImmediate)
    expect(unhandled, `call ${call} (${state.failed})`).toEqual([])
    if (error !== undefined) expect(error).toHaveProperty('duty')
    if (state.failed === undefined) {
      expect(error).toBeUndefined()
      break
    }
    failedMethods.add(state.failed)
  }
  expect([...failedMethods].sort()).toEqual(['close', 'commit', 'get', 'getMany', 'next', 'release', 'snapshot'])
})
