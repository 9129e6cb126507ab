import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  ApplicationPolicy,
  ApproveChaincodeDefinitionForMyOrgArgs,
  CommitChaincodeDefinitionArgs,
  InstallChaincodeArgs,
  InstallChaincodeResult,
} from '@heddle/api/model'
import { createNetwork } from '@heddle/sdk'
import { standardError } from '@heddle/sdk/host'
import { afterEach, expect, it, vi } from 'vitest'
import { chaincodePackage } from '../../../core/test/support/lifecycle/packages/package.fixture.ts'
import { text } from '../support/network/asset.fixture.ts'

const CODE = `exports.invoke = async (stub) => {
  const [what, key, value] = stub.getStringArgs()
  return what === 'put' ? stub.putState(key, value) : stub.getState(key)
}`

/** Returns code that reports when it is loaded. */
const reporting = (mark: string | number): string => `console.log('loaded ${mark}');`

/** Returns a function that lists the marks of the code that has been loaded. */
function watchLoads(): () => string {
  const write = vi.spyOn(standardError, 'write').mockReturnValue()
  return () => write.mock.calls.map(([line]) => /\] loaded (.)/.exec(String(line))?.[1] ?? '').join('')
}

afterEach(() => vi.restoreAllMocks())

it("runs a package approved through one peer on the organization's other peers too", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-'))
  try {
    await using network = await createNetwork({ organizations: [{ name: 'Org1', peers: 2 }], storage: { folder } })
    const [first, second] = network.peers
    const lifecycle = network.organization('Org1').gateway('admin').contract('_lifecycle')
    const bytes = chaincodePackage('kv_1', 'node', { 'src/package.json': '{}', 'src/index.js': CODE })
    const install = async () => {
      const answer = await lifecycle.evaluate('InstallChaincode', InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes }))
      return InstallChaincodeResult.decode(answer).packageId
    }
    // Only one peer runs at a time, so that peer serves the call.
    await second!.stop()
    const packageId = await install()
    const reference = { channelConfigPolicyReference: '/Channel/Application/Endorsement' }
    const definition = { sequence: 1, name: 'kv', version: '1', validationParameter: ApplicationPolicy.encode(reference) }
    const source = { localPackage: { packageId } }
    await lifecycle.submit(
      'ApproveChaincodeDefinitionForMyOrg',
      ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...definition, source }),
    )
    await lifecycle.submit('CommitChaincodeDefinition', CommitChaincodeDefinitionArgs.encode(definition))
    const kv = network.gateway('Org1').contract('kv')
    await kv.submit('put', 'a', 'of the first')

    await second!.start()
    await network.channel('main').synchronize()
    await first!.stop()
    await expect(kv.evaluate('get', 'a')).rejects.toThrow('chaincode is not installed')
    expect(await install()).toBe(packageId)
    expect(text(await kv.evaluate('get', 'a'))).toBe('of the first')
    await kv.submit('put', 'a', 'of the second')
    expect(text(await kv.evaluate('get', 'a'))).toBe('of the second')
  } finally {
    await rm(folder, { recursive: true })
  }
})

it('starts a package at installation, on approval and on peer start', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-'))
  const loads = watchLoads()
  try {
    await using network = await createNetwork({
      organizations: ['Org1'],
      storage: { folder },
    })
    const lifecycle = network.organization('Org1').gateway('admin').contract('_lifecycle')
    const approve = async (name: string, code: string) => {
      const bytes = chaincodePackage(name, 'node', { 'src/package.json': '{}', 'src/index.js': code })
      const answer = await lifecycle.evaluate('InstallChaincode', InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes }))
      const { packageId } = InstallChaincodeResult.decode(answer)
      const reference = { channelConfigPolicyReference: '/Channel/Application/Endorsement' }
      const definition = { sequence: 1, name, version: '1', validationParameter: ApplicationPolicy.encode(reference) }
      await lifecycle.submit(
        'ApproveChaincodeDefinitionForMyOrg',
        ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...definition, source: { localPackage: { packageId } } }),
      )
      return definition
    }
    const definition = await approve('kv', reporting('x') + CODE)
    await vi.waitFor(() => expect(loads()).toBe('xx'), 30_000)
    await lifecycle.submit('CommitChaincodeDefinition', CommitChaincodeDefinitionArgs.encode(definition))
    await network.gateway('Org1').contract('kv').submit('put', 'a', '1')
    expect(loads()).toBe('xx')

    const [peer] = network.peers
    await peer!.stop()
    await peer!.start()
    await vi.waitFor(() => expect(loads()).toBe('xxx'), 30_000)
    expect(text(await network.gateway('Org1').contract('kv').evaluate('get', 'a'))).toBe('1')
  } finally {
    await rm(folder, { recursive: true })
  }
})

it('loads only the current chaincode versions when a peer fetches its ledger again', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-'))
  const loads = watchLoads()
  try {
    await using network = await createNetwork({ organizations: ['Org1'], storage: { folder } })
    const lifecycle = network.organization('Org1').gateway('admin').contract('_lifecycle')
    const kv = network.gateway('Org1').contract('kv')
    for (let sequence = 1; sequence <= 3; sequence++) {
      const bytes = chaincodePackage(`kv_${sequence}`, 'node', {
        'src/package.json': '{}',
        'src/index.js': reporting(sequence) + CODE,
      })
      const answer = await lifecycle.evaluate('InstallChaincode', InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes }))
      const source = { localPackage: { packageId: InstallChaincodeResult.decode(answer).packageId } }
      const reference = { channelConfigPolicyReference: '/Channel/Application/Endorsement' }
      const definition = { sequence, name: 'kv', version: '1', validationParameter: ApplicationPolicy.encode(reference) }
      const approval = ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...definition, source })
      await lifecycle.submit('ApproveChaincodeDefinitionForMyOrg', approval)
      await lifecycle.submit('CommitChaincodeDefinition', CommitChaincodeDefinitionArgs.encode(definition))
      await kv.submit('put', 'a', `${sequence}`)
    }
    for (let i = 0; i < 110; i++) await kv.submit('put', 'b', `${i}`)
    expect(loads()).toBe('112233')
    const [peer] = network.peers
    const ledger = peer!.ledgerPath('main')!
    await peer!.stop()
    await rm(ledger, { recursive: true })
    await peer!.start()
    await network.channel('main').synchronize()
    await vi.waitFor(() => expect(loads()).toMatch(/^112233.*3$/), 30_000)
    expect(text(await kv.evaluate('get', 'a'))).toBe('3')
    expect(loads()).toBe('1122333')
  } finally {
    await rm(folder, { recursive: true })
  }
})
