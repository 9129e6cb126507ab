import type { Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BOTH } from '../support/network/asset.fixture.ts'
import { expectHealthy, expectVerified, failure, startNetwork } from './bad-input.fixture.ts'

const hostile = '../../../chaincode-node/test/support/chaincode/worker/hostile-chaincode.fixture.ts'
let network: Network
beforeAll(async () => {
  const endorsement = BOTH
  network = await startNetwork({
    debug: { determinism: false },
    chaincodes: {
      // The timeout for calls that hang. It includes the startup of a worker thread, which can take longer on a busy
      // machine: see `served`.
      hostile: { module: hostile, endorsement, timeout: 2_000, runtime: { use: 'worker' } },
      crashing: { module: hostile, endorsement, runtime: { use: 'worker' } },
      garbage: { module: hostile, export: 'garbage', endorsement, runtime: 'worker' },
      // Simulates peers that run different code under one definition.
      clock: {
        chaincode: {
          invoke: async (stub: { putState(k: string, v: Uint8Array): Promise<void> }) =>
            stub.putState('now', Buffer.from(String(++ticks))),
        },
        endorsement,
      },
      huge: { chaincode: { invoke: () => Buffer.alloc(49 * 1024 * 1024) }, endorsement },
      odd: {
        chaincode: {
          invoke() {
            throw { toString: () => 'odd' }
          },
        },
        endorsement,
      },
      silent: { chaincode: { invoke: () => new Promise(() => {}) }, endorsement, timeout: 200 },
    },
  })
})
let ticks = 0
afterAll(() => network.stop())

const call = (name: string, ...args: string[]) =>
  failure(
    network
      .gateway('Org1')
      .contract(crashes.has(name) ? 'crashing' : 'hostile')
      .submit(name, ...args),
  )

/** Retries a call that timed out because its worker thread was slow to start. */
async function served(invoke: () => Promise<Uint8Array>): Promise<Uint8Array> {
  for (;;) {
    try {
      return await invoke()
    } catch (error) {
      if (![...codes(error as Error & { data?: Record<string, unknown> })].every((code) => code === 'CHAINCODE_TIMEOUT'))
        throw error
    }
  }
}

/** Returns the error code from each endorser. */
const codes = ({ data }: { data?: Record<string, unknown> }) =>
  new Set((data!.details as { code?: string; message: string }[]).map(({ code, message }) => code ?? message))

const crashes: ReadonlySet<string> = new Set(['exits', 'exitsAfterRead', 'strays', 'throws', 'rejects'])

describe('a chaincode fails only its own call, with an EndorseError, when it', () => {
  it('throws or rejects', async () => {
    const error = await call('throws')
    expect(error).toMatchObject({ name: 'EndorseError', code: 'ENDORSE_REFUSED', data: { status: 500 } })
    expect(error.message).toContain('no')
    expect(await call('rejects')).toMatchObject({ code: 'ENDORSE_REFUSED', data: { status: 500 } })
    await expectHealthy(network)
  })

  const cases: Record<string, readonly string[]> = {
    hangs: ['CHAINCODE_TIMEOUT'],
    loops: ['CHAINCODE_TIMEOUT'],
    loopsAfterRead: ['CHAINCODE_TIMEOUT'],
    exits: ['CHAINCODE_CRASHED'],
    exitsAfterRead: ['CHAINCODE_CRASHED'],
    strays: ['CHAINCODE_CRASHED'],
    forges: ['CHAINCODE_CRASHED', 'CHAINCODE_TIMEOUT', 'CHAINCODE_BAD_RESPONSE'],
  }
  for (const [name, expected] of Object.entries(cases))
    it(name, async () => {
      const error = await call(name, 'key')
      expect(error).toMatchObject({ name: 'EndorseError', code: 'ENDORSE_REFUSED' })
      for (const code of codes(error)) expect(expected).toContain(code)
      // The same chaincode serves the next call in a new thread.
      const contract = network.gateway('Org1').contract(crashes.has(name) ? 'crashing' : 'hostile')
      await served(() => contract.submit('put', 'after', name))
      await expectHealthy(network)
    })

  it('hangs in half of twenty concurrent calls', async () => {
    const contract = network.gateway('Org1').contract('hostile')
    const outcomes = await Promise.allSettled(
      Array.from({ length: 20 }, (_, i) =>
        i % 2 === 0 ? contract.submit('hangs') : served(() => contract.submit('put', `beside ${i}`, 'x')),
      ),
    )
    for (const [i, outcome] of outcomes.entries()) expect(outcome.status).toBe(i % 2 === 0 ? 'rejected' : 'fulfilled')
  })

  it('returns garbage', async () => {
    const error = await failure(network.gateway('Org1').contract('garbage').submit('any'))
    expect(error).toMatchObject({ name: 'EndorseError', code: 'ENDORSE_REFUSED' })
    expect(codes(error)).toEqual(new Set(['CHAINCODE_BAD_RESPONSE']))
  })

  it('returns a response that is too large', async () => {
    const error = await failure(network.gateway('Org1').contract('huge').submit('any'))
    expect(error).toMatchObject({ name: 'EndorseError', code: 'ENDORSE_REFUSED' })
    expect(codes(error)).toEqual(new Set(['CHAINCODE_RESPONSE_TOO_LARGE']))
  })

  it('never responds while running on the main thread', async () => {
    const error = await failure(network.gateway('Org1').contract('silent').submit('any'))
    expect(codes(error)).toEqual(new Set(['CHAINCODE_TIMEOUT']))
    await expectHealthy(network)
  })

  it('throws an uncloneable value to a caller in a worker thread', async () => {
    const answer = await network.gateway('Org1').contract('crashing').evaluate('calls', 'odd')
    expect(Buffer.from(answer).toString()).toBe('odd')
  })

  it('writes different values on each endorser, which the error shows', async () => {
    const error = await failure(network.gateway('Org1').contract('clock').submit('any'))
    expect(error).toMatchObject({
      name: 'EndorseError',
      code: 'ENDORSERS_DISAGREE',
      data: { difference: { kind: 'write', namespace: 'clock', key: 'now' }, endorsers: ['peer0.org1', 'peer0.org2'] },
    })
    expect(error.message).toContain('now')
  })

  it('has done all of this, and the ledger shows none of it', async () => {
    await expectHealthy(network)
    await expectVerified(network)
  })
})
