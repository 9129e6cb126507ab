// @module-tag extended

import sandbox from '@heddle/chaincode-sandbox'
import { createNetwork } from '@heddle/sdk'
import { it } from 'vitest'
import { checkCallTrees, interpreters } from './call-trees.ts'

// test/system/contracts/call-trees.system.test.ts has the runtimes that start processes.
it.each([
  ['inline', 'inline', 'default', 60],
  ['in workers', 'worker', 'default', 40],
  ['in the sandbox', sandbox, 'default', 10],
  ['on fabric-shim', 'inline', 'onShim', 40],
])('random trees of calls act like a sequential program: %s', async (title, chaincodeRuntime, name, runs) => {
  await using network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1'],
    chaincodeRuntime,
    chaincodes: interpreters(() => ({ module: './interpreter.fixture.ts', export: name })),
    debug: { determinism: false, traces: false },
  })
  await checkCallTrees(network, title.length, runs)
})
