import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import processes from '@heddle/fabric/processes'
import { createNetwork } from '@heddle/sdk'
import { it, onTestFinished } from 'vitest'
import { checkCallTrees, interpreters } from '../../../packages/contract/test/call-trees.ts'
import { NAMES } from '../../../packages/contract/test/interpreter.fixture.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { freePortRange } from '../support/ports.ts'

const INTERPRETER = JSON.stringify(join(root, 'packages/contract/test/interpreter.fixture.ts'))

it('random trees of calls act like a sequential program in child processes', async () => {
  mkdirSync(join(root, '.cache'), { recursive: true })
  const project = mkdtempSync(join(root, '.cache', 'call-trees-'))
  onTestFinished(() => rmSync(project, { recursive: true }))
  writeFileSync(join(project, 'package.json'), '{ "name": "interpreter", "version": "1.0.0", "main": "main.mjs" }')
  writeFileSync(join(project, 'main.mjs'), `export { default } from ${INTERPRETER}`)
  await using network = await createNetwork({
    organizations: ['Org1'],
    processChaincode: processes({ development: true }),
    chaincodes: interpreters(() => ({ project })),
  })
  await checkCallTrees(network, 1, 30)
})

it("random trees of calls act like a sequential program in fabric-shim's servers", async () => {
  const port = await freePortRange(NAMES.length)
  const servers = NAMES.map((ccid, i) => ({ ccid, address: `127.0.0.1:${port + i}` }))
  const code = `import shim from ${JSON.stringify(import.meta.resolve('fabric-shim'))}; import contract from ${INTERPRETER}
    for (const options of ${JSON.stringify(servers)}) await shim.Shim.server(contract, options).start()
    console.log('listening')`
  const child = new Child('servers', process.execPath, ['--input-type=module', '-e', code])
  onTestFinished(() => child.kill())
  await child.waitForLine((line) => line === 'listening', 240_000)
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: interpreters((name) => ({ server: servers[NAMES.indexOf(name)]!.address })),
  })
  await checkCallTrees(network, 2, 30)
})
