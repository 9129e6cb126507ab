// A deployed chaincode whose calls fitted the fuel of an earlier release must go on fitting.
import { afterAll, expect, it } from 'vitest'
import { FakeLedger, invoke, SandboxFixture } from './support/sandbox-fixture.ts'

const peer = new SandboxFixture()
afterAll(() => peer[Symbol.asyncDispose]())
const chaincode = await peer.interpreter()

// The figures are those of release 0.5.
it.each([
  ['return 1', 12350],
  ["await stub.getState('a')", 33972],
  ["await stub.putState('a', 'v')", 21689],
  ["for await (const _ of stub.getStateByRange('', ''));", 88789],
  ["await stub.putPrivateData('shared', 'a', 'v')", 36067],
  ["await Promise.all([...'abcdefgh'].map((key) => stub.putPrivateData('shared', key, 'v')))", 117905],
  ["for (const key of 'abc') await stub.putPrivateData('shared', key, 'v'.repeat(5000))", 189299],
])('needs no more fuel than before for: %s', async (code, before) => {
  // Private writes are awaited only near the limit.
  for (const resultsBytesLeft of [0, 2 ** 23]) {
    const ledger = Object.assign(new FakeLedger({ a: '1', b: '2' }), { resultsBytesLeft })
    ledger.collections.set('shared', new FakeLedger())
    expect((await invoke(chaincode, [code], ledger)).status).toBe(200)
    expect(peer.fuelUsed).toBeLessThanOrEqual(before)
  }
})
