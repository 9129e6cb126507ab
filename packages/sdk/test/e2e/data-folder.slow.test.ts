import { createHash } from 'node:crypto'
import { mkdir, mkdtemp, rename, rm, rmdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ApplicationPolicy, ApproveChaincodeDefinitionForMyOrgArgs } from '@heddle/api/model'
import { createNetwork, defineChaincode, definePlugin, fileCheckpointer, type Network, type NetworkOptions } from '@heddle/sdk'
import { parseSignaturePolicy, verifyFolder } from '@heddle/sdk/admin'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-e2e-'))
})
afterEach(() => rm(folder, { recursive: true }))

const open = (options: Partial<NetworkOptions> = {}): Promise<Network> =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    storage: { folder },
    ...options,
  })
const asset1 = (network: Network, organization = 'Org1') => network.gateway(organization).channel('main').contract('asset')
const commitHashes = (network: Network): Set<string> => new Set(network.peers.map((peer) => peer.commitHash('main')))

/** The definition that a network approves when it deploys `asset`. */
const approval = ApproveChaincodeDefinitionForMyOrgArgs.encode({
  sequence: 1,
  name: 'asset',
  version: '1.0',
  endorsementPlugin: 'escc',
  validationPlugin: 'vscc',
  validationParameter: ApplicationPolicy.encode({ signaturePolicy: parseSignaturePolicy(BOTH) }),
  initRequired: false,
  source: {
    localPackage: { packageId: `asset_1.0:${createHash('sha256').update('heddle\0asset\0').update('1.0').digest('hex')}` },
  },
})

describe("reopening a network's data folder", () => {
  it('works with a channel name of the maximum length', async () => {
    const name = `c${'x'.repeat(248)}`
    const options = { channels: { [name]: {} } }
    const first = await open(options)
    await first.gateway('Org1').channel(name).contract('asset').submit('put', 'a', '1')
    await first.stop()
    await using second = await open(options)
    expect(text(await second.gateway('Org2').channel(name).contract('asset').evaluate('get', 'a'))).toBe('1')
  })

  it("restores each node's heights, commit hashes and state", async () => {
    const first = await open()
    for (const key of ['a', 'b', 'c']) await asset1(first).submit('put', key, '1')
    await first.channel('main').synchronize()
    const before = { hashes: [...commitHashes(first)], height: first.channel('main').height }
    const contents = await first.peers[0]!.contentHash('main')
    await first.stop()
    await using second = await open()
    expect({ hashes: [...commitHashes(second)], height: second.channel('main').height }).toEqual(before)
    expect(second.orderer('orderer0.orderer').height('main')).toBe(before.height)
    expect(await second.peers[1]!.contentHash('main')).toBe(contents)
    await asset1(second).submit('put', 'd', '1')
    await second.channel('main').synchronize()
    expect(commitHashes(second).size).toBe(1)
  })

  it('restores an added organization, whether or not the configuration lists it', async () => {
    const first = await open()
    await first.channel('main').addOrganization('Org3')
    await asset1(first, 'Org3').submit('put', 'a', '3')
    await first.stop()
    const named = await open({ organizations: ['Org1', 'Org2', 'Org3'] })
    expect(text(await asset1(named, 'Org3').evaluate('get', 'a'))).toBe('3')
    await asset1(named, 'Org3').submit('put', 'a', '4')
    await named.channel('main').synchronize()
    expect(commitHashes(named).size).toBe(1)
    await named.stop()
    const differs = open()
    await expect(differs).rejects.toMatchObject({ code: 'CONFIG_DIFFERS_FROM_LEDGER', message: expect.stringContaining('Org3') })
  })

  it.each(['one approval', 'two approvals', 'the whole deployment'])(
    'resumes a start interrupted by a crash: %s is ordered but not yet on any peer',
    async (done) => {
      const first = await open(done === 'the whole deployment' ? {} : { chaincodes: {} })
      if (done !== 'the whole deployment') {
        for (const name of done === 'one approval' ? ['Org1'] : ['Org1', 'Org2']) {
          await first
            .gateway(name, { as: 'admin' })
            .contract('_lifecycle')
            .submit('ApproveChaincodeDefinitionForMyOrg', approval, {
              endorsingOrganizations: [`${name}MSP`],
            })
        }
      }
      await first.stop()
      for (const name of ['Org1', 'Org2']) await rm(join(folder, 'nodes', `peer0.${name.toLowerCase()}`), { recursive: true })
      await using second = await open()
      await asset1(second).submit('put', 'a', '1')
      await second.channel('main').synchronize()
      expect(commitHashes(second).size).toBe(1)
    },
  )

  it('keeps a revoked certificate revoked', async () => {
    const first = await open()
    const mallory = await first.organization('Org1').enroll('mallory')
    await first.channel('main').revoke('Org1', 'mallory')
    await first.stop()
    await using second = await open()
    const again = second.gateway('Org1', { as: 'mallory' })
    expect(second.organization('Org1').identity('mallory').certificate).toBe(mallory.certificate)
    await expect(again.contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  })

  it('discards a revocation that the channel rejects, so the next one does not include it', async () => {
    const first = await open()
    const channel = first.channel('main')
    for (const name of ['bob', 'mallory']) await first.organization('Org1').enroll(name)
    const put = (network: Network, as: string) => network.gateway('Org1', { as }).contract('asset').submit('put', 'a', as)
    // The administrators of one organization cannot revoke members of another.
    await expect(channel.revoke('Org1', 'bob', { signedBy: ['Org2'] })).rejects.toMatchObject({ duty: 'fix-input' })
    await expect(channel.revoke('Org1', 'bob', { signedBy: ['Org9'] })).rejects.toMatchObject({ code: 'NETWORK_UNKNOWN_NAME' })
    await Promise.allSettled([channel.revoke('Org1', 'bob', { signedBy: ['Org2'] }), channel.revoke('Org1', 'mallory')])
    await put(first, 'bob')
    await expect(put(first, 'mallory')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    await first.stop()
    await using second = await open()
    await second.organization('Org1').enroll('eve')
    await second.channel('main').revoke('Org1', 'eve')
    await put(second, 'bob')
    await expect(put(second, 'mallory')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    await second.channel('main').revoke('Org1', 'bob')
    await expect(put(second, 'bob')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  })

  it('discards a revocation that cannot be written to disk', async () => {
    await using network = await open()
    const channel = network.channel('main')
    for (const name of ['bob', 'eve']) await network.organization('Org1').enroll(name)
    const members = join(folder, 'organizations', 'peerOrganizations', 'org1', 'members.json')
    await rename(members, `${members}.kept`)
    await mkdir(members)
    await expect(channel.revoke('Org1', 'bob')).rejects.toMatchObject({ code: 'DISK_FAILED' })
    await rmdir(members)
    await channel.revoke('Org1', 'eve')
    await network.gateway('Org1', { as: 'bob' }).contract('asset').submit('put', 'a', '1')
  })

  it('resumes chaincode events from a file checkpoint without gaps or duplicates', async () => {
    const path = join(folder, 'checkpoint.json')
    const take = async (network: Network, count: number): Promise<string[]> => {
      const checkpoint = await fileCheckpointer(path)
      const seen: string[] = []
      const channel = network.gateway('Org1').channel('main')
      for await (const event of channel.chaincodeEvents('asset', { startBlock: 0, checkpoint })) {
        seen.push(text(event.payload))
        await checkpoint.checkpointChaincodeEvent(event)
        if (seen.length === count) break
      }
      return seen
    }
    const first = await open()
    for (const key of ['a', 'b', 'c']) await asset1(first).submit('put', key, '1')
    // Also cover several events in one block.
    await Promise.all(['d', 'e', 'f'].map((key) => asset1(first).submit('put', key, '1')))
    expect(await take(first, 4)).toEqual(['a', 'b', 'c', expect.any(String)])
    await first.stop()
    await using second = await open()
    await asset1(second).submit('put', 'g', '1')
    const rest = await take(second, 3)
    expect(rest.at(-1)).toBe('g')
    expect(rest.slice(0, 2)).toHaveLength(2)
    expect(['d', 'e', 'f']).toEqual(expect.arrayContaining(rest.slice(0, 2)))
  })

  it('resumes block events from a checkpoint', async () => {
    const path = join(folder, 'checkpoint.json')
    const take = async (network: Network, count: number): Promise<number[]> => {
      const checkpoint = await fileCheckpointer(path)
      const seen: number[] = []
      for await (const { number } of network.gateway('Org1').channel('main').blockEvents({ startBlock: 0, checkpoint })) {
        seen.push(number)
        if (seen.length === count) break
      }
      return seen
    }
    const first = await open()
    // The deployment's approvals may share a block.
    await asset1(first).submit('put', 'a', '1')
    expect(await take(first, 2)).toEqual([0, 1])
    await first.stop()
    await using second = await open()
    // The loop has left block 1 without asking for the next.
    expect(await take(second, 3)).toEqual([1, 2, 3])
  })

  it('reports the status of a transaction from before the restart', async () => {
    const first = await open()
    const commit = await (await asset1(first).newProposal('put', 'a', '1').endorse()).submit()
    const status = await commit.getStatus()
    await first.stop()
    await using second = await open()
    expect(await second.gateway('Org1').newCommit(commit.getBytes()).getStatus()).toEqual(status)
    expect(await second.gateway('Org2').newCommit(commit.getBytes()).getStatus()).toEqual(status)
  })

  it('commits a transaction that was endorsed before the restart', async () => {
    const first = await open()
    const bytes = (await asset1(first).newProposal('add', 'n', '1').endorse()).getBytes()
    await first.stop()
    await using second = await open()
    const transaction = second.gateway('Org1').newTransaction(bytes)
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    expect(text(await asset1(second).evaluate('get', 'n'))).toBe('1')
  })

  it('rejects a changed ordering type, batch size, policy, ACL or membership, and names the difference', async () => {
    await (await open({ channels: { main: { batch: { maxMessageCount: 10 } } } })).stop()
    const { default: solo } = await import('@heddle/consensus-solo')
    const other = definePlugin<'ordering'>({
      name: 'other-ordering',
      provides: 'ordering',
      capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1 } },
      create: (context) => solo.create(context, {}),
    })
    const cases: [Partial<NetworkOptions>, string][] = [
      [{ ordering: other }, '/Channel/Orderer/ConsensusType'],
      [{ channels: { main: { batch: { maxMessageCount: 11 } } } }, '/Channel/Orderer/BatchSize'],
      [{ channels: { main: { batch: { timeout: 77 } } } }, '/Channel/Orderer/BatchTimeout'],
      [{ channels: { main: { policies: { Writers: "OR('Org1MSP.member')" } } } }, '/Channel/Application/Writers'],
      [{ channels: { main: { acls: { 'peer/Propose': '/Channel/Application/Admins' } } } }, '/Channel/Application/ACLs'],
      [{ channels: { main: { organizations: ['Org1'] } }, chaincodes: {} }, '/Channel/Application/'],
      [{ organizations: [{ name: 'Org1', mspId: 'OtherMSP' }, 'Org2'], chaincodes: {} }, 'Org1/mspId'],
    ]
    for (const [options, path] of cases) {
      const outcome = await open(options).then(
        async (network) => network.stop().then(() => `opened in spite of ${path}`),
        (error: { code: string; data: { differences: { path: string }[] } }) => [error.code, error.data.differences[0]?.path],
      )
      expect(outcome).toEqual(['CONFIG_DIFFERS_FROM_LEDGER', expect.stringContaining(path)])
    }
    await (await open()).stop()
  })
})

it('returns every key of a range, however large the values are', async () => {
  const files = defineChaincode({
    save: (stub, key) => stub.putState(key, Buffer.alloc(100_000, key)),
    async list(stub) {
      const keys: string[] = []
      for await (const { key } of stub.getStateByRange('', '')) keys.push(key)
      return keys.join()
    },
  })
  await using network = await open({ organizations: ['Org1'], chaincodes: { files: { chaincode: files } } })
  const contract = network.gateway('Org1').contract('files')
  const keys = Array.from({ length: 9 }, (_, i) => `f${i}`)
  for (const key of keys) await contract.submit('save', key)
  expect(text(await contract.evaluate('list'))).toBe(keys.join())
})

describe('nodes with a data folder', () => {
  it('restart one at a time while the others keep working', async () => {
    await using network = await open({ organizations: ['Org1', { name: 'Org2', peers: 2 }] })
    for (const name of ['peer0.org2', 'peer1.org2']) {
      await network.peer(name).stop()
      for (const key of ['a', 'b']) await asset1(network).submit('put', `${name} ${key}`, '1')
      await network.peer(name).start()
    }
    await network.orderer('orderer0.orderer').stop()
    await network.orderer('orderer0.orderer').start()
    await asset1(network).submit('put', 'last', '1')
    await network.channel('main').synchronize()
    expect(commitHashes(network).size).toBe(1)
    for (const peer of network.peers) expect(peer.height('main')).toBe(network.channel('main').height)
  })

  it('catch up from block 0 when their organization is added, and the folder verifies', async () => {
    const network = await open()
    await Promise.all(Array.from({ length: 30 }, (_, i) => asset1(network).submit('put', `k${i}`, String(i))))
    await network.channel('main').addOrganization('Org3')
    await network.channel('main').synchronize()
    const [first, , newcomer] = network.peers
    expect(newcomer!.commitHash('main')).toBe(first!.commitHash('main'))
    expect(await newcomer!.contentHash('main')).toBe(await first!.contentHash('main'))
    const path = newcomer!.ledgerPath('main')!
    await network.stop()
    expect(await verifyFolder(path)).toMatchObject({ flagsEqual: true, commitHashEqual: true })
  })

  it('compute the same contentHash on LevelDB as in memory', async () => {
    const work = async (network: Network) => {
      for (const [key, value] of [
        ['b', '2'],
        ['a', '1'],
        ['c', ''],
        ['b', '3'],
      ] as const)
        await asset1(network).submit('put', key, value)
      await network.channel('main').synchronize()
      return Promise.all(network.peers.map((peer) => peer.contentHash('main')))
    }
    await using onDisk = await open()
    await using inMemory = await createNetwork({
      organizations: ['Org1', 'Org2'],
      base: import.meta.url,
      chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    })
    expect([onDisk.status().stateDb, inMemory.status().stateDb]).toEqual(['@heddle/storage/level', '@heddle/storage/memory'])
    const hashes = [...(await work(onDisk)), ...(await work(inMemory))]
    expect(new Set(hashes).size).toBe(1)
  })
})
