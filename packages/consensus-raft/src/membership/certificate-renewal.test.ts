import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { definePlugin } from '@heddle/api/certificate-authority'
import { SerializedIdentity } from '@heddle/api/model'
import { presentedCertificate } from '@heddle/identity-x509'
import { createNetwork, defineChaincode, type Network, systemClock } from '@heddle/sdk'
import { hostOf, readMspFolder } from '@heddle/sdk/host'
import { afterEach, beforeEach, expect, it } from 'vitest'
import raft from '../index.ts'

const DAY = 24 * 3600 * 1000
let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-raft-renewal-'))
})
afterEach(() => rm(folder, { recursive: true }))

const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })

/** Starts the network on a later date, with real timers so that the orderer can elect itself. */
const after = (days: number, ordering: typeof raft = raft): Promise<Network> =>
  createNetwork({
    organizations: ['Org1'],
    ordering,
    chaincodes: { notes: { chaincode: notes } },
    storage: { folder },
    log: { level: 'silent' },
    clock: { ...systemClock, now: () => Date.now() + days * DAY },
  })

/** The certificates of the orderer and the peer. */
const certificates = () =>
  Promise.all(
    ['ordererOrganizations/orderer/orderers/orderer0.orderer', 'peerOrganizations/org1/peers/peer0.org1'].map(
      async (path) => (await readMspFolder(join(folder, 'organizations', path, 'msp'), 'any')).certificate,
    ),
  )

it('a consenter renews its certificate with the key that the channel configuration lists', async () => {
  await (await after(0)).stop()
  const [orderer, peer] = await certificates()
  const network = await after(250)
  await hostOf(network).certificates?.settled()
  const renewed = await certificates()
  const [before, now] = [orderer, renewed[0]].map((pem) => presentedCertificate(pem!))
  expect(now!.notAfter).toBeGreaterThan(before!.notAfter + 200 * DAY)
  expect(now!.publicKey).toBe(before!.publicKey)
  // No configuration refers to a peer's key.
  expect(presentedCertificate(renewed[1]!).publicKey).not.toBe(presentedCertificate(peer!).publicKey)
  await network.gateway('Org1').channel('main').contract('notes').submit('write', 'a', 'with the new certificate')
  await network.stop()
  await using again = await after(251)
  await again.gateway('Org1').channel('main').contract('notes').submit('write', 'b', 'after a restart')
})

it('an orderer keeps its certificate if the consensus plugin would not recognize a renewed one', async () => {
  const strict = definePlugin({
    ...raft,
    create: async (context, options) => ({
      ...(await raft.create(context, options)),
      isConsenter: ({ consensusMetadata }, identity) =>
        Buffer.from(consensusMetadata).includes(Buffer.from(SerializedIdentity.decode(identity).idBytes)),
    }),
  })
  await (await after(0, strict)).stop()
  const [orderer, peer] = await certificates()
  await using network = await after(250, strict)
  await hostOf(network).certificates?.settled()
  const [same, other] = await certificates()
  expect(same).toBe(orderer)
  expect(other).not.toBe(peer)
  await network.gateway('Org1').channel('main').contract('notes').submit('write', 'a', 'goes on')
})
