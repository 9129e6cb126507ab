import { afterAll, expect, it } from 'vitest'
import { HOSTILE_PROGRAMS, hostileLedger } from './support/hostile-programs.ts'
import { invoke, SandboxFixture } from './support/sandbox-fixture.ts'

// A fifth of the default fuel ends the programs in the same way, and sooner.
const peer = new SandboxFixture({ fuel: 10_000_000 })
const generous = new SandboxFixture()
const [chaincode, generousChaincode] = await Promise.all([peer.interpreter(), generous.interpreter()])
afterAll(() => Promise.all([peer[Symbol.asyncDispose](), generous[Symbol.asyncDispose]()]))

it.each(Object.entries(HOSTILE_PROGRAMS))('the sandbox ends %s, and keeps serving', async (_name, [limit, code]) => {
  const instance = limit === 'fuel' ? chaincode : generousChaincode
  await expect(invoke(instance, [code], hostileLedger())).rejects.toMatchObject({
    code: 'CHAINCODE_LIMIT_EXCEEDED',
    data: { limit },
  })
  expect((await invoke(instance, ['return 6 * 7'])).text).toBe('42')
})
