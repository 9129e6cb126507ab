import { createHash, createHmac } from 'node:crypto'
import type { ChaincodeInstance } from '@heddle/api/chaincode-runtime'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FakeLedger, invoke, SandboxFixture } from './support/sandbox-fixture.ts'

// Two peers, with different organizations and the project in different folders.
const peer = new SandboxFixture({ concurrency: 2 })
const otherPeer = new SandboxFixture({}, 'AnotherOrganizationWithALongerNameMSP')
let chaincode: ChaincodeInstance
let otherChaincode: ChaincodeInstance

beforeAll(async () => {
  ;[chaincode, otherChaincode] = await Promise.all([peer.interpreter(), otherPeer.interpreter()])
})
afterAll(() => Promise.all([peer[Symbol.asyncDispose](), otherPeer[Symbol.asyncDispose]()]))

async function run(code: string, given = {}): Promise<string> {
  const { text, message } = await invoke(chaincode, [code], undefined, given)
  return message || text
}

describe('hostile programs', () => {
  it("leave the peer's thread free while they run", async () => {
    const ledger = new FakeLedger()
    let turns = 0
    const ticker = setInterval(() => turns++)
    ledger.onGet = () => {
      turns = 0
      return undefined
    }
    await expect(invoke(chaincode, ["await stub.getState('k'); for (;;);"], ledger)).rejects.toThrow(/fuel/)
    clearInterval(ticker)
    expect(turns).toBeGreaterThan(1)
  })

  it('cannot forge a ledger call', async () => {
    for (const operation of ["[1, 'constructor']", "[0, 'putState', 'k', 'not bytes']", "[1, 'getState', { length: 1 }]"]) {
      const forge = `const push = Array.prototype.push
        Array.prototype.push = function () { return push.call(this, ${operation}) }
        await stub.getState('k')`
      const ledger = new FakeLedger()
      await expect(invoke(chaincode, [forge], ledger)).rejects.toThrow(/malformed ledger call/)
      expect(ledger.calls).toEqual([])
    }
  })
})

describe('isolation', () => {
  it('offers no files, network or environment', async () => {
    expect(await run('return [typeof fetch, typeof WebAssembly, typeof process.binding, JSON.stringify(process.env)]')).toBe(
      'undefined,undefined,undefined,{}',
    )
    expect(await run("require('f' + 's')")).toMatch(/^Cannot find module 'fs'/)
    expect(await run("await import('f' + 's')")).toMatch(/could not load module/)
  })

  it('starts every invocation from the state after loading', async () => {
    await run("globalThis.left = 1; Object.prototype.polluted = 1; JSON.parse = null; stub.putState('k', 'v')")
    expect(await run('return [typeof left, typeof {}.polluted, typeof JSON.parse]')).toBe('undefined,undefined,function')
  })

  it('does not pass on what a called chaincode threw', async () => {
    const thrown = new Error('cyclic')
    Object.assign(thrown, { thrown, self: thrown })
    const ledger = Object.assign(new FakeLedger(), {
      invokeChaincode: () => ({ status: 500, message: 'no', payload: new Uint8Array(0), thrown }),
    })
    expect((await invoke(chaincode, ["return (await stub.invokeChaincode('other', [])).message"], ledger)).text).toBe('no')
  })

  it('queues invocations beyond its concurrency, and bounds calls from chaincode instead', async () => {
    const texts = await Promise.all([1, 2, 3, 4, 5].map((n) => run(`await stub.getState('k'); return ${n}`)))
    expect(texts).toEqual(['1', '2', '3', '4', '5'])
    let depth = 0
    const code = "return (await stub.invokeChaincode('self', [])).payload"
    const ledger = Object.assign(new FakeLedger(), {
      invokeChaincode() {
        depth++
        return invoke(chaincode, [code], ledger, { isCalled: true })
      },
    }) as FakeLedger
    await invoke(chaincode, [code], ledger)
    expect(depth).toBe(4)
  })
})

describe('determinism', () => {
  it('takes the time from the transaction, in UTC', async () => {
    const timestamp = { seconds: 1_900_000_000, nanos: 123_456_789 }
    expect(await run('return [Date.now(), new Date().getHours()]', { timestamp })).toBe('1900000000123,17')
  })

  it('derives randomness from the transaction', async () => {
    const code = "return [Math.random(), Math.random(), require('crypto').randomUUID()].join(' ')"
    const first = await run(code)
    expect(first).toMatch(/^(0\.\d+) (?!\1 )0\.\d+ [\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
    expect((await invoke(otherChaincode, [code])).text).toBe(first)
    expect(await run(code, { txId: 'another' })).not.toBe(first)
  })

  it('uses the same fuel on another peer, with a slower ledger, and in a used engine', async () => {
    const code = `const seen = new Map()
      for await (const { key, value } of stub.getStateByRange('', '')) seen.set({ key }, new Uint8Array(3e5))
      await Promise.race([stub.getState('a'), stub.getState('b')])
      await stub.putState('n', String(seen.size))`
    const state = { a: '1', b: '2', c: '3', d: '4', e: '5' }
    await invoke(otherChaincode, [code], new FakeLedger(state, true))
    for (let round = 0; round < 2; round++) {
      await invoke(chaincode, [code], new FakeLedger(state))
      expect(peer.fuelUsed).toBe(otherPeer.fuelUsed)
    }
    expect(peer.fuelUsed).toBeGreaterThan(100_000)
  })

  it.each(['for (let i = 0; i < 1e5; i++);', 'all.push(new Uint8Array(1e6))'])(
    'stops `%s` in the same iteration on every peer',
    async (work) => {
      const iterations = async (instance: ChaincodeInstance): Promise<number> => {
        const ledger = new FakeLedger()
        await expect(
          invoke(instance, [`for (const all = []; ; ) { await stub.getState('k'); ${work} }`], ledger),
        ).rejects.toThrow(/needs more/)
        return ledger.calls.length
      }
      const count = await iterations(chaincode)
      expect(count).toBeGreaterThan(10)
      expect(await iterations(otherChaincode)).toBe(count)
    },
  )
})

describe('the ledger', () => {
  it.each([
    ["getPrivateData('c', 'k')", 'getState', ['k', 'c']],
    ["getMultiplePrivateData('c', ['k'])", 'getStates', [['k'], 'c']],
    ["putPrivateData('c', 'k', 'v')", 'putState', ['k', Uint8Array.of(118), 'c']],
    ["deletePrivateData('c', 'k')", 'deleteState', ['k', 'c']],
    ["purgePrivateData('c', 'k')", 'purgePrivateData', ['c', 'k']],
    ["getPrivateDataHash('c', 'k')", 'getPrivateDataHash', ['c', 'k']],
    ["getPrivateDataValidationParameter('c', 'k')", 'getStateMetadata', ['k', 'c']],
    [
      "setPrivateDataValidationParameter('c', 'k', 'v')",
      'putStateMetadata',
      ['k', 'VALIDATION_PARAMETER', Uint8Array.of(118), 'c'],
    ],
    ["getPrivateDataByRange('c', 'a', 'b')", 'getStateByRange', ['a', 'b', undefined, 'c']],
    ["getPrivateDataQueryResult('c', '{}')", 'getQueryResult', ['{}', undefined, 'c']],
  ])('receives and charges %s', async (call, method, args) => {
    const received: unknown[] = []
    const ledger = Object.assign(new FakeLedger(), {
      [method]: (...given: unknown[]) => Promise.reject(new Error(`call ${received.push(given)}`)),
    })
    await run(`0 && await stub.${call}`)
    const without = peer.fuelUsed
    expect((await invoke(chaincode, [`await stub.${call}`], ledger)).message).toBe('call 1')
    expect(received).toEqual([args])
    expect(peer.fuelUsed - without).toBeGreaterThan(5000)
  })

  it('returns many keys in their order', async () => {
    const keys = Array.from({ length: 70 }, (_, i) => `k${i}`)
    const ledger = new FakeLedger(Object.fromEntries(keys.map((key) => [key, key])))
    expect((await invoke(chaincode, [`return await stub.getMultipleStates(${JSON.stringify(keys)})`], ledger)).text).toBe(
      keys.join(),
    )
  })
})

describe("Node's API", () => {
  it.each([
    "Buffer.from('é\\ud800😀\\ufffd').toString('hex')",
    "Buffer.from('_-8', 'base64url').toString('base64')",
    'Buffer.from([0xe2, 0x82, 0x41, 0]).toString()',
    "Buffer.from('00d8', 'hex').toString('utf16le').charCodeAt(0)",
    "Buffer.concat([Buffer.from('grü'), Buffer.alloc(2, 'x')]).subarray(1).toString('latin1', 1, 4)",
    "JSON.stringify([Buffer.from('a'), Buffer.byteLength('€'), Buffer.isBuffer(Buffer.from('a').slice())])",
    "new TextDecoder().decode(new TextEncoder().encode('\\ufeffü').buffer)",
  ])('%s gives what it gives in Node.js', async (expression) => {
    expect(await run(`return ${expression}`)).toBe(String(new Function(`return ${expression}`)()))
  })

  it('computes digests', async () => {
    expect(await run("return require('crypto').createHash('sha256').update('a').update(Buffer.from('b')).digest('hex')")).toBe(
      createHash('sha256').update('ab').digest('hex'),
    )
    expect(await run("return require('crypto').createHmac('sha512', 'k').update('a').digest('base64')")).toBe(
      createHmac('sha512', 'k').update('a').digest('base64'),
    )
  })

  it('runs timers in order, and formats text', async () => {
    const code = `const order = []
      await new Promise((done) => { setTimeout(done, 1e9); setTimeout(() => order.push(2), 20); setTimeout(() => order.push(1), 10) })
      return require('util').format('%s %d%%', 'order', 5, order, { a: 'b' })`
    expect(await run(code)).toBe("order 5% [ 1, 2 ] { a: 'b' }")
  })
})
