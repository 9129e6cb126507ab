import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { InstallChaincodeArgs } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import { codeFiles } from '@heddle/core/internal/lifecycle/packages/chaincode-package'
import { createNetwork, type NetworkOptions } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { chaincodePackage, tar } from '../../../core/test/support/lifecycle/packages/package.fixture.ts'

async function install(options: Partial<NetworkOptions>, type: string, code: Record<string, string>): Promise<void> {
  await using network = await createNetwork({ organizations: ['Org1'], logger: silentLogger, ...options })
  const args = InstallChaincodeArgs.encode({ chaincodeInstallPackage: chaincodePackage('p', type, code) })
  await network.organization('Org1').gateway('admin').contract('_lifecycle').evaluate('InstallChaincode', args)
}

describe('a peer with allowedChaincode', () => {
  const allowedChaincode = ['sandbox', 'external'] as const

  it('refuses configured chaincode that would run in its process', async () => {
    const chaincodes = { plain: { chaincode: () => 'ok' } }
    await expect(createNetwork({ organizations: ['Org1'], allowedChaincode, chaincodes })).rejects.toThrow(
      "chaincode plain would run in the peer's own process, but peer0.org1 is restricted by allowedChaincode: [sandbox, external]",
    )
  })

  it('counts a confined module as a process, and one in a worker as a module', async () => {
    const chaincodes = { notes: { module: fileURLToPath(new URL('../../../../docker/kv.mjs', import.meta.url)) } }
    const start = (chaincodeRuntime: string) =>
      createNetwork({ organizations: ['Org1'], allowedChaincode: ['process'], chaincodeRuntime, chaincodes })
    await (await start('process')).stop()
    await expect(start('worker')).rejects.toThrow("would run in the peer's own process")
  })

  it('refuses a package that would run in a child process, even if unconfined code is allowed', async () => {
    const processChaincode = { options: { unconfined: true } }
    await expect(install({ allowedChaincode, processChaincode }, 'golang', {})).rejects.toThrow('would run in a child process')
  })

  it('accepts a chaincode server only if it is listed', async () => {
    const server = { 'connection.json': '{"address":"127.0.0.1:1"}' }
    await install({ allowedChaincode }, 'ccaas', server)
    await expect(install({ allowedChaincode: ['sandbox'] }, 'ccaas', server)).rejects.toThrow('as an external server')
  })
})

describe("a package's code", () => {
  const filesOf = async (archive: Uint8Array) => [
    ...(await codeFiles({ label: 'p', type: 'node', path: '', code: gzipSync(archive) })).keys(),
  ]
  const link = (name: string, type: string, target: string) => tar({ [name]: '' }, type, target)

  it.each([
    ['a parent folder', tar({ 'src/../../x': '' })],
    ['a parent folder outside src', tar({ '../x': '' })],
    ['an absolute path', tar({ '/etc/passwd': '' })],
    ['a Windows path', tar({ 'src/..\\..\\x': '' })],
    ['a symbolic link to an absolute path', link('src/key', '2', '/etc/passwd')],
    ['a symbolic link to a parent folder', link('src/key', '2', '../../msp')],
    ['a hard link to a parent folder', link('src/key', '1', '../msp')],
  ])('is refused if it has %s', async (_, archive) => {
    await expect(filesOf(archive)).rejects.toThrow('leads outside its folder')
  })

  it("may have the prefixes of tar and of old Fabric releases, and npm's links, which are skipped", async () => {
    expect(await filesOf(tar({ './src/a': '', '/src/b': '' }))).toEqual(['src/a', 'src/b'])
    expect(await filesOf(link('src/node_modules/.bin/x', '2', '../x/cli.js'))).toEqual([])
  })
})
