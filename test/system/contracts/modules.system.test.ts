// These tests need Node's own module loader, which vitest replaces in the other projects.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import processes from '@heddle/fabric/processes'
import { createNetwork } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import { root } from '../../source-tree.ts'

mkdirSync(join(root, '.cache'), { recursive: true })
const folder = mkdtempSync(join(root, '.cache', 'modules-'))
afterAll(() => rmSync(folder, { recursive: true }))
const FILES = {
  'package.json': '{ "name": "careless", "version": "1.0.0", "main": "contract.cjs", "imports": { "#plain": "./plain.mjs" } }',
  'mapped.mjs': "export { default } from '#plain'",
  'state.mjs': "export default { id: crypto.randomUUID(), cached: 'none' }",
  'state.cjs': "module.exports = { id: crypto.randomUUID(), cached: 'none' }",
  'plain.mjs': `import state from './state.mjs'
    const functions = { id: () => state.id, remember() { state.cached = 'x' }, recall: () => state.cached }
    export default (stub) => functions[stub.getArgs()[0]]()`,
  'contract.cjs': `const state = require('./state.cjs')
    exports.contracts = [class Careless extends require('fabric-contract-api').Contract {
      async id() { return state.id }
      async remember() { state.cached = 'x' }
      async recall() { return state.cached }
      async fail(ctx) {
        await ctx.stub.putState('k', 'v')
        throw new Error('no')
      }
    }]`,
}
for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text)

it.each(['plain.mjs', 'mapped.mjs', 'contract.cjs'])('finds the state of a file that %s imports', async (file) => {
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { c: { module: join(folder, file) } } })
  const contract = network.gateway('Org1').contract('c')
  await contract.submit('remember')
  for (const name of ['id', 'recall']) await expect(contract.submit(name)).rejects.toThrow('is not deterministic')
})

it.each([
  ['inline', { module: folder }],
  ['in a worker', { module: folder, runtime: 'worker' }],
  ['in a process', { project: folder }],
])("traces a contract for Fabric's contract API %s", async (_, code) => {
  const processChaincode = processes({ development: true })
  await using network = await createNetwork({ organizations: ['Org1'], processChaincode, chaincodes: { c: code } })
  const { data } = await network
    .gateway('Org1')
    .contract('c')
    .submit('fail')
    .catch((error) => error)
  expect(data.trace.stack[0]).toContain('contract.cjs:8:')
  expect(data.trace.calls).toMatchObject([{ call: 'putState("k", v)', at: expect.stringContaining('contract.cjs:7:') }])
})

it('finds a date that a module computes when it loads', async () => {
  const module = join(folder, 'year.mjs')
  writeFileSync(module, 'const year = new Date().getFullYear(); export default () => String(year)')
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { c: { module } } })
  await expect(network.gateway('Org1').contract('c').submit('get')).rejects.toThrow('is not deterministic')
})

it.each(['inline', 'worker', 'sandbox'])('replays a module as it is after an edit: %s', async (runtime) => {
  const module = join(folder, `fee-${runtime}.mjs`)
  writeFileSync(module, 'export default () => "1"')
  const chaincodes = { c: { module, runtime } }
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes })
  const { transactionId } = await (await network.gateway('Org1').contract('c').submitAsync('get')).getStatus()
  writeFileSync(module, 'export default () => "2"')
  expect((await network.channel('main').replay(transactionId, { chaincodes })).response.payload).toBe('2')
})
