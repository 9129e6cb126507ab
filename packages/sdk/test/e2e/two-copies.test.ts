import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode, type Network, type NetworkOptions } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'

const chaincode = defineChaincode({
  put: (stub, collection) => stub.putPrivateData(collection, 'k', stub.getTransient().get('value')!),
  purge: (stub, collection) => stub.purgePrivateData(collection, 'k'),
  get: (stub, collection) => stub.getPrivateData(collection, 'k'),
})
const [FIRST, SECOND] = ['peer0.farm', 'peer1.farm']
const IMPLICIT = '_implicit_org_FarmMSP'
const policy = "OR('FarmMSP.member')"
const collections = [
  { name: 'plain', policy },
  { name: 'unpushed', policy, maxPeerCount: 0 },
  { name: 'open', policy, memberOnlyWrite: false },
  { name: 'alone', policy: "OR('MillMSP.member')", memberOnlyWrite: false },
  { name: 'clients', policy: "OR('FarmMSP.client')" },
]
const OF_FARM = ['plain', 'unpushed', IMPLICIT]
const vault = { chaincode, collections, endorsement: "OR('FarmMSP.peer', 'MillMSP.peer')" }

const start = (options: Partial<NetworkOptions> = {}) =>
  createNetwork({
    organizations: [{ name: 'Farm', peers: 2 }, 'Mill'],
    chaincodes: { vault },
    log: { level: 'error' },
    ...options,
  })

const proposal = (network: Network, collection: string, by = 'Farm', fcn = 'put') =>
  network
    .gateway(by)
    .contract('vault')
    .newProposal(fcn, collection, { transient: { value: 'secret' }, endorsingOrganizations: [`${by}MSP`] })
const endorse = (...call: Parameters<typeof proposal>) => proposal(...call).endorse()

const refusal = (missing: string) => ({
  duty: 'retry',
  message: expect.stringMatching(new RegExp(`${missing}: .*requireTwoPrivateCopies: false`)),
})

it('refuses a value while the second member peer is down, and still takes purges and approvals', async () => {
  await using network = await start()
  await network.peer(SECOND).stop()
  for (const collection of OF_FARM) await expect(endorse(network, collection)).rejects.toMatchObject(refusal(SECOND))
  await endorse(network, 'plain', 'Farm', 'purge')
  expect(await network.channel('main').deploy('vault', { version: '2' })).toMatchObject({ changes: [{ setting: 'version' }] })
  await network.peer(SECOND).start()
  await network.channel('main').synchronize()
  for (const collection of OF_FARM) await endorse(network, collection)
})

it('keeps an endorsed value through the loss of either disk before the commit', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-two-copies-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  for (const lost of [FIRST, SECOND]) {
    const storage = { folder: join(folder, lost) }
    const endorsed: Uint8Array[] = []
    {
      await using network = await start({ storage })
      for (const collection of OF_FARM) endorsed.push((await endorse(network, collection)).getBytes())
    }
    await rm(join(storage.folder, 'nodes', lost, 'ledgers'), { recursive: true })
    await using network = await start({ storage })
    const gateway = network.gateway('Farm')
    for (const bytes of endorsed) await (await gateway.newTransaction(bytes).submit()).getStatus()
    const read = async (collection: string) => Buffer.from(await gateway.contract('vault').evaluate('get', collection)).toString()
    for (const collection of OF_FARM) await expect.poll(() => read(collection)).toBe('secret')
  }
})

it('does not count an endorser outside the collection', async () => {
  await using network = await start()
  for (const collection of ['open', IMPLICIT]) await endorse(network, collection, 'Mill')
  await network.peer(SECOND).stop()
  for (const collection of ['open', IMPLICIT])
    await expect(endorse(network, collection, 'Mill')).rejects.toMatchObject(refusal(SECOND))
})

it('needs only the one member peer that there is', async () => {
  await using network = await start()
  for (const by of ['Farm', 'Mill']) await endorse(network, 'alone', by)
  await network.peer('peer0.mill').stop()
  await expect(endorse(network, 'alone', 'Farm')).rejects.toMatchObject(refusal('peer0.mill'))
})

it('does not wait for a peer that lacks the role of a member, or is revoked', async () => {
  await using network = await start()
  await endorse(network, 'plain')
  await network.peer(SECOND).stop()
  await endorse(network, 'clients')
  await network.channel('main').revoke('Farm', SECOND)
  await endorse(network, 'plain')
})

it.each([true, false])('is what status predicts, with requireTwoPrivateCopies: %s', async (requireTwoPrivateCopies) => {
  await using network = await start({ requireTwoPrivateCopies })
  await network.peer(SECOND).stop()
  const { chaincodes, findings } = await network.peer(FIRST).host.status('main')
  for (const name of ['plain', 'unpushed']) {
    const [outcome] = await Promise.allSettled([endorse(network, name)])
    expect(outcome.status).toBe(requireTwoPrivateCopies ? 'rejected' : 'fulfilled')
    expect(chaincodes[0]!.collections).toContainEqual({ name, canCommit: !requireTwoPrivateCopies })
  }
  const remedies = findings.flatMap(({ kind, remedy }) => (kind === 'cannot_endorse' ? remedy : []))
  expect(remedies).toEqual(requireTwoPrivateCopies ? [expect.stringMatching(/start peer1\.farm.*requireTwoPrivateCopies/)] : [])
})
