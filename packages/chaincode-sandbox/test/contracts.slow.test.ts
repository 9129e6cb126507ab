import { fileURLToPath } from 'node:url'
import { workerRuntime } from '@heddle/chaincode-node/worker'
import { sandbox } from '@heddle/chaincode-sandbox'
import solo from '@heddle/consensus-solo'
import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { invoke, SandboxFixture } from './support/sandbox-fixture.ts'

const file = (name: string): string => fileURLToPath(new URL(`support/contract/${name}`, import.meta.url))
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

it("a contract gives the same results as with Fabric's own packages on Node.js", async () => {
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    ordering: solo,
    // Org1 uses the sandbox and Org2 Node.js, so a submit succeeds only if their results are equal.
    chaincodeRuntime: {
      use: {
        ...workerRuntime,
        create: (context) => (context.mspId === 'Org1MSP' ? sandbox : workerRuntime).create(context, {}),
      },
    },
    chaincodes: { assets: { module: file('index.cjs'), endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
  })
  const assets = network.gateway('Org1').contract('assets')
  await assets.submit('create', '{"owner":"ann"}', '7')
  expect(JSON.parse(text(await assets.evaluate('list')))).toEqual([
    { value: 7, by: expect.stringMatching(/^x509::\/.*CN=client.*::\//) },
  ])
  await assets.submit('list')
  await assets.submit('org.hyperledger.fabric:GetMetadata')
  await expect(assets.evaluate('create', '{"owner":1}', '7')).rejects.toThrow(/Unable to validate parameter/)
  await expect(assets.evaluate('fail')).rejects.toMatchObject({
    cause: { stack: expect.stringMatching(/at fail \(index\.cjs:27:/) },
  })
})

it('runs a chaincode that starts itself with fabric-shim', async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    ordering: solo,
    chaincodeRuntime: sandbox,
    chaincodes: { plain: { module: file('low-level.cjs') } },
  })
  expect(text(await network.gateway('Org1').contract('plain').evaluate('any'))).toBe('Org1MSP at Org1MSP')
})

it('refuses a contract without fabric-shim, and a client without a certificate', async () => {
  await using peer = new SandboxFixture()
  const alone = { 'index.js': 'exports.contracts = [class { createContext() {} }]' }
  await expect(peer.load(alone)).rejects.toThrow(/need the package fabric-shim; add it/)
  expect((await invoke(await peer.load(file('index.cjs')), ['list'])).message).toMatch(/not an X\.509 certificate/)
})
