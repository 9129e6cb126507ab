import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { serveFabric } from '@heddle/fabric'
import { createNetwork } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { chaincodePackage } from '../../core/test/support/lifecycle/packages/package.fixture.ts'
import { deployInstalled, installPackage } from './lifecycle.fixture.ts'
import { memberOf, ProtosClient } from './protos-client.fixture.ts'

const MODULE = `
const { version } = require('./lib/version.cjs')
module.exports = {
  async invoke(stub) {
    const [name, key, value] = stub.getArgs()
    if (name === 'put') await stub.putState(key, Buffer.from(value + version))
    return stub.getState(key)
  },
}
`

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-installed-'))
})
afterEach(() => rm(folder, { recursive: true }))

describe('a Node.js chaincode package', () => {
  it('runs once it is installed, approved and committed, and after a full restart', async () => {
    const bytes = chaincodePackage('notes_1', 'node', {
      'src/package.json': JSON.stringify({ main: './index.cjs' }),
      'src/index.cjs': MODULE,
      'src/lib/version.cjs': 'exports.version = 1',
    })
    const definition = { organizations: ['Org1'], storage: { folder }, chaincodeRuntime: 'worker' }
    const read = async (network: Awaited<ReturnType<typeof createNetwork>>): Promise<string> =>
      Buffer.from(await network.gateway('Org1').contract('notes').evaluate('get', 'k')).toString()
    {
      await using network = await createNetwork(definition)
      await using services = await serveFabric(network)
      const client = new ProtosClient(services.address('peer0.org1')!)
      try {
        const packageId = await installPackage(client, memberOf(network, 'Org1', 'admin'), bytes)
        await deployInstalled(network, packageId, 'notes', ['Org1'])
      } finally {
        client.close()
      }
      await network.gateway('Org1').contract('notes').submit('put', 'k', 'v')
      expect(await read(network)).toBe('v1')
    }
    await using network = await createNetwork(definition)
    expect(await read(network)).toBe('v1')
  })

  it.each([
    ['@heddle/sdk', 'mjs'],
    ['@heddle/sdk', 'cjs'],
  ])("gets defineChaincode as %s from the peer's linked packages, in a .%s file", async (name, extension) => {
    await symlink(fileURLToPath(new URL('../../../node_modules', import.meta.url)), join(folder, 'node_modules'))
    const chaincode = "defineChaincode({ hello: () => 'hi' })"
    const bytes = chaincodePackage('hello_1', 'node', {
      'src/package.json': JSON.stringify({ main: `./index.${extension}` }),
      [`src/index.${extension}`]:
        extension === 'mjs'
          ? `import { defineChaincode } from '${name}'\nexport default ${chaincode}`
          : `module.exports = require('${name}').${chaincode}`,
    })
    await using network = await createNetwork({ organizations: ['Org1'], storage: { folder: join(folder, 'data') } })
    await using services = await serveFabric(network)
    const client = new ProtosClient(services.address('peer0.org1')!)
    try {
      await deployInstalled(network, await installPackage(client, memberOf(network, 'Org1', 'admin'), bytes), 'hello', ['Org1'])
    } finally {
      client.close()
    }
    expect(Buffer.from(await network.gateway('Org1').contract('hello').evaluate('hello')).toString()).toBe('hi')
  })
})
