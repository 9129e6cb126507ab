import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, manualClock, type Network, type NetworkOptions } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-network-'))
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

describe('a persistent network', () => {
  it('keeps its identities, channel and data across a restart', async () => {
    const first = await open()
    await first.organization('Org1').enroll('alice', { attributes: { role: 'buyer' } })
    await first.gateway('Org1', { as: 'alice' }).contract('asset').submit('put', 'a', '1')
    const { certificate } = first.organization('Org1').identity('alice')
    const height = first.channel('main').height
    await first.stop()

    await using second = await open()
    expect(second.organization('Org1').identity('alice').certificate).toBe(certificate)
    expect(second.channel('main').height).toBe(height)
    const contract = second.gateway('Org1', { as: 'alice' }).contract('asset')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
    await contract.submit('put', 'a', '2')
    await second.organization('Org1').enroll('bob')
    await second.gateway('Org1', { as: 'bob' }).contract('asset').submit('put', 'b', '2')
  })

  it('persists all concurrent enrollments and revocations', async () => {
    const first = await open()
    const names = Array.from({ length: 8 }, (_, i) => `user${i}`)
    await Promise.all(names.map((name) => first.organization('Org1').enroll(name)))
    await Promise.all([
      first.channel('main').revoke('Org1', 'user0'),
      first.organization('Org1').enroll('late'),
      first.channel('main').addOrganization('Org3'),
    ])
    await first.stop()
    await using second = await open({ organizations: ['Org1', 'Org2', 'Org3'] })
    for (const name of [...names, 'late']) second.organization('Org1').identity(name)
    await second.gateway('Org1', { as: 'late' }).contract('asset').submit('put', 'a', '1')
  })

  it('applies earlier revocations to channels created later', async () => {
    const first = await open()
    const mallory = await first.organization('Org1').enroll('mallory')
    await first.channel('main').revoke('Org1', 'mallory')
    await first.stop()
    await using second = await open({ channels: { main: {}, later: {} } })
    await expect(second.gateway(mallory).channel('later').contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
    })
  })

  it('can be used and administered after its user and administrator certificates have expired', async () => {
    const clock = manualClock(Date.UTC(2030, 0, 1))
    const first = await open({ clock })
    const alice = await first.organization('Org1').enroll('alice', { attributes: { role: 'buyer' } })
    await first.organization('Org1').enroll('mallory')
    await first.channel('main').revoke('Org1', 'mallory')
    await first.stop()
    clock.advance(400 * 24 * 3600 * 1000)

    const second = await open({ clock })
    await expect(second.gateway(alice).contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
    })
    await second.gateway('Org1', { as: 'alice' }).contract('asset').submit('put', 'a', '1')
    await expect(second.gateway('Org1', { as: 'mallory' }).contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
    })
    await second.channel('main').setBatchTimeout(300)
    await second.channel('main').deploy('asset', { chaincode: asset, version: '2', endorsement: BOTH })
    const { certificate } = second.organization('Org1').identity('alice')
    await second.stop()

    await using third = await open({ clock, chaincodes: { asset: { chaincode: asset, version: '2', endorsement: BOTH } } })
    expect(third.organization('Org1').identity('alice').certificate).toBe(certificate)
    // A network that outlives its certificates without a restart reports an error.
    clock.advance(400 * 24 * 3600 * 1000)
    for (const name of third.organizations) await third.organization(name).renew('admin')
    await third.channel('main').setBatchTimeout(400)
    await third.channel('main').revoke('Org1', 'alice')
  })

  it('can be read after its CAs have expired', async () => {
    const clock = manualClock(Date.UTC(2030, 0, 1))
    const first = await open({ clock })
    const { height } = first.channel('main')
    await first.stop()
    clock.advance(16 * 365 * 24 * 3600 * 1000)
    // The nodes log that they cannot renew their certificates.
    await using second = await open({ clock, log: { level: 'fatal' } })
    expect(second.channel('main').height).toBe(height)
  })

  it("shows one organization's commit to the next query of another", async () => {
    await using network = await open()
    for (let i = 0; i < 20; i++) {
      await network.gateway('Org1').contract('asset').submit('put', 'a', `${i}`)
      expect(text(await network.gateway('Org2').contract('asset').evaluate('get', 'a'))).toBe(`${i}`)
    }
  })

  it("lays out identities like Fabric's test network", async () => {
    await using network = await open()
    expect(network.status().stateDb).toBe('@heddle/storage/level')
    const organization = join(folder, 'organizations/peerOrganizations/org1')
    expect(await readdir(organization)).toEqual(['ca', 'members.json', 'msp', 'peers', 'users'])
    expect(await readdir(join(organization, 'users/Client@org1/msp'))).toEqual([
      'cacerts',
      'config.yaml',
      'keystore',
      'signcerts',
    ])
  })

  it('rejects a configuration that differs from the ledger, and lists the differences', async () => {
    await (await open()).stop()
    const other = open({ channels: { main: { batch: { maxMessageCount: 3 } } } })
    await expect(other).rejects.toMatchObject({
      code: 'CONFIG_DIFFERS_FROM_LEDGER',
      data: { differences: [{ path: '/Channel/Orderer/BatchSize/maxMessageCount', configured: '3', ledger: '500' }] },
    })
    const policy = open({ chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer')" } } })
    await expect(policy).rejects.toMatchObject({
      code: 'CONFIG_DIFFERS_FROM_LEDGER',
      message: expect.stringContaining('set sequence: 2'),
    })
    await using same = await open()
    expect(same.channel('main').height).toBeGreaterThan(2)
  })

  it('rejects a different consensus type before any node starts', async () => {
    await (await open()).stop()
    const { default: solo } = await import('@heddle/consensus-solo')
    const ordering = { ...solo, name: 'another', capabilities: { ...solo.capabilities, consensusType: 'another' } }
    await expect(open({ ordering })).rejects.toMatchObject({
      code: 'CONFIG_DIFFERS_FROM_LEDGER',
      data: { differences: [{ path: '/Channel/Orderer/ConsensusType', configured: 'another', ledger: 'solo' }] },
    })
    await using same = await open()
    expect(same.channel('main').height).toBeGreaterThan(2)
  })

  it('upgrades a chaincode when the configuration gives the next sequence', async () => {
    await (await open()).stop()
    await using network = await open({
      chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer')", sequence: 2, version: '2.0' } },
    })
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
  })

  it('deploys an upgraded chaincode to a later channel and to a recreated network', async () => {
    const upgraded = { asset: { chaincode: asset, endorsement: BOTH, sequence: 3, version: '2.0' } }
    await (await open({ chaincodes: upgraded })).stop()
    const channels = { main: {}, late: {} }
    await using network = await open({ chaincodes: upgraded, channels })
    await network.gateway('Org1').channel('late').contract('asset').submit('put', 'a', '1')
    await network.stop()
    await expect(open({ chaincodes: { asset: { ...upgraded.asset, sequence: 2 } }, channels })).rejects.toMatchObject({
      code: 'CONFIG_DIFFERS_FROM_LEDGER',
    })
  })

  it('rejects a second process on the same folder', async () => {
    await using network = await open()
    await expect(open()).rejects.toMatchObject({ code: 'DISK_LOCKED' })
    expect(network.peers).toHaveLength(2)
  })
})
