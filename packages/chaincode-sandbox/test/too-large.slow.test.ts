import { sandbox } from '@heddle/chaincode-sandbox'
import { createNetwork } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import { SandboxFixture } from './support/sandbox-fixture.ts'

const fixture = new SandboxFixture()
const module = fixture.write({
  'index.cjs': `module.exports = async (stub) => {
    const [reads, keyLength] = stub.getArgs().slice(1).map(Number)
    let written = 0
    try {
      for (;; written++) {
        await stub.putPrivateData('shared', String(written).padEnd(keyLength), 'v'.repeat(100))
        if (written % 7 === 0) await Promise.all(Array.from({ length: reads }, (_, i) => stub.getState(String(i).padEnd(200))))
      }
    } catch (error) {
      return written + ' ' + error.code
    }
  }`,
})
const collections = [{ name: 'shared', policy: "OR('Org1MSP.member')", requiredPeerCount: 0, maxPeerCount: 0 }]
// A chaincode's name counts toward the size, so all have one length.
const runtimes = { cc1: 'inline', cc2: 'worker', cc3: 'process', cc4: sandbox } as const
const network = await createNetwork({
  organizations: ['Org1'],
  limits: { readWriteSetBytes: 20_000 },
  chaincodes: Object.fromEntries(Object.entries(runtimes).map(([name, runtime]) => [name, { module, collections, runtime }])),
})
afterAll(async () => {
  await network.stop()
  await fixture[Symbol.asyncDispose]()
})

it.each([
  ['short keys', 0, 5],
  ['long keys', 0, 3_000],
  ['reads between the writes', 5, 5],
])('every runtime throws at the private write that makes a transaction too large: %s', async (_, reads, keyLength) => {
  const results: string[] = []
  for (const name of Object.keys(runtimes))
    results.push(String(await network.gateway('Org1').contract(name).evaluate('fill', `${reads}`, `${keyLength}`)))
  expect(results[0]).toMatch(/^[1-9]\d* CHAINCODE_RESULTS_TOO_LARGE$/)
  expect(results).toEqual(results.map(() => results[0]))
})
