// @module-tag extended

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ChaincodeActionPayload, Payload, PreparedTransaction, SerializedIdentity, Transaction } from '@heddle/api/model'
import type { ManualClock } from '@heddle/api/utilities'
import { newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import {
  createNetwork,
  defineChaincode,
  definePlugin,
  MemoryMetrics,
  manualClock,
  type Network,
  type NetworkOptions,
} from '@heddle/sdk'
import { hostOf, readMspFolder } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import ca from '../src/index.ts'

const DAY = 24 * 3600 * 1000
const NODES = ['orderer0.orderer', 'peer0.org1', 'peer0.org2']
const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })

let folder: string
let clock: ManualClock
const running: Network[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-renewal-'))
  clock = manualClock(Date.now())
})
afterEach(async () => {
  for (const network of running.splice(0).reverse()) await network.stop()
  await rm(folder, { recursive: true })
})

async function definition(): Promise<NetworkOptions> {
  const ports = await freePorts(NODES.length + 3)
  const [ca1, ca2, ca0, ...rest] = ports.map((port) => `127.0.0.1:${port}`)
  return {
    organizations: [
      { name: 'Org1', ca: ca1! },
      { name: 'Org2', ca: ca2! },
    ],
    orderers: { ca: ca0! },
    certificateAuthority: ca,
    log: { level: 'silent' },
    chaincodes: { notes: { chaincode: notes, endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
    storage: { folder },
    nodes: Object.fromEntries(NODES.map((name, i) => [name, rest[i]!])),
    clock,
  }
}

async function start(options: NetworkOptions): Promise<Network> {
  const network = await createNetwork(options)
  running.push(network)
  return network
}

/**
 * Options for a CA service that runs on system time. OpenSSL validates its certificate against that time, so one
 * renewed on the test clock would not be valid yet. The certificates that it issues outlast the test clock.
 */
const onMachineTime = (options: NetworkOptions): NetworkOptions => ({
  ...options,
  clock: manualClock(Date.now()),
  certificateAuthority: { use: ca, options: { lifetimes: { member: 700 } } },
})

const certificateOf = async (node: string): Promise<string> =>
  (await readMspFolder(join(folder, 'nodes', node, 'msp'), 'any')).certificate!

/** Advances the clock and waits for the resulting renewals. */
async function pass(days: number): Promise<void> {
  for (let i = 0; i < days; i++) {
    clock.advance(DAY)
    await Promise.all(running.map((network) => hostOf(network).certificates?.settled()))
  }
}

/**
 * Submits a transaction as a newly enrolled client, since the initial ones have expired, and returns the endorsers'
 * certificates.
 */
async function endorsersOf(network: Network, name: string): Promise<string[]> {
  const client = await network.organization('Org1').enroll(name)
  const contract = network.gateway(client).channel('main').contract('notes')
  const transaction = await contract.newProposal('write', name, 'written').endorse()
  const commit = await transaction.submit()
  expect((await commit.getStatus()).status).toBe('VALID')
  const [action] = Transaction.decode(
    Payload.decode(PreparedTransaction.decode(transaction.getBytes()).envelope!.payload).data,
  ).actions
  return ChaincodeActionPayload.decode(action!.payload).action!.endorsements.map(({ endorser }) =>
    Buffer.from(SerializedIdentity.decode(endorser).idBytes).toString(),
  )
}

describe('node certificates', () => {
  it('are also renewed for nodes added at run time', async () => {
    const network = await start({ organizations: ['Org1'], storage: { folder }, clock })
    await network.organization('Org1').addPeer('peer1.org1')
    await network.channel('main').addOrganization('Org2')
    const ends = () =>
      network.peers.map(({ identity }) => {
        const { idBytes } = SerializedIdentity.decode(identity.identity)
        return presentedCertificate(Buffer.from(idBytes).toString()).notAfter
      })
    const before = ends()
    await pass(260)
    for (const [i, notAfter] of ends().entries()) expect(notAfter).toBeGreaterThan(before[i]! + 200 * DAY)
  })

  it('are renewed by the CA in the folder when a third of their lifetime remains, while transactions continue', async () => {
    const metrics = new MemoryMetrics()
    const network = await start({ ...(await definition()), metrics })
    const before = await Promise.all(NODES.map(certificateOf))
    await pass(200)
    expect(await Promise.all(NODES.map(certificateOf))).toEqual(before)
    await pass(60)
    const after = await Promise.all(NODES.map(certificateOf))
    for (const [i, node] of NODES.entries()) {
      const { commonName, notAfter } = presentedCertificate(after[i]!)
      expect(commonName).toBe(node)
      expect(notAfter).toBeGreaterThan(presentedCertificate(before[i]!).notAfter + 200 * DAY)
      expect(metrics.value('heddle_certificate_expiry_seconds', { node, kind: 'member' })).toBe(notAfter / 1000)
      expect(metrics.value('heddle_certificate_renewals_total', { node, kind: 'member', outcome: 'renewed' })).toBe(1)
    }
    expect((await endorsersOf(network, 'soon')).sort()).toEqual(after.slice(1).sort())
    // The first certificates have now expired. No connection or signature may depend on them.
    await pass(300)
    const later = await Promise.all(NODES.map(certificateOf))
    expect((await endorsersOf(network, 'late')).sort()).toEqual(later.slice(1).sort())
  })

  it('are renewed through the CA service by nodes without the CA key', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const authorities = await start({ ...onMachineTime(options), only: ['ca.org1', 'ca.org2', 'ca.orderer'] })
    const metrics = new MemoryMetrics()
    const nodes = []
    for (const node of NODES) nodes.push(await start({ ...options, only: [node], metrics }))
    const before = await Promise.all(NODES.map(certificateOf))
    await pass(260)
    const after = await Promise.all(NODES.map(certificateOf))
    for (const [i, node] of NODES.entries()) {
      expect(after[i]).not.toBe(before[i])
      expect(metrics.value('heddle_certificate_renewals_total', { node, kind: 'member', outcome: 'renewed' })).toBe(1)
    }
    // A restart uses the renewed certificates.
    for (const network of nodes) await network.stop()
    expect(authorities.authorities).toHaveLength(3)
    const again = await start({ ...options, only: ['peer0.org1'], metrics })
    expect(again.peers.map(({ name }) => name)).toEqual(['peer0.org1'])
    expect(await certificateOf('peer0.org1')).toBe(after[1])
  })

  it('stay in use and are requested again while the service is down', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const metrics = new MemoryMetrics()
    const count = (outcome: string) =>
      metrics.value('heddle_certificate_renewals_total', { node: 'peer0.org1', kind: 'member', outcome }) ?? 0
    const peer = await start({ ...options, only: ['peer0.org1'], metrics })
    const before = await certificateOf('peer0.org1')
    await pass(260)
    expect(count('failed')).toBeGreaterThan(1)
    expect(count('renewed')).toBe(0)
    expect(await certificateOf('peer0.org1')).toBe(before)
    await start({ ...onMachineTime(options), only: ['ca.org1'] })
    await pass(1)
    expect(count('renewed')).toBe(1)
    expect(await certificateOf('peer0.org1')).not.toBe(before)
    expect(peer.peers).toHaveLength(1)
  })

  it('are rejected if the node could not use them, and the old ones stay in use', async () => {
    const options = await definition()
    await (await createNetwork(options)).stop()
    const authority = await start({ ...options, only: ['ca.org1'] })
    const { authority: keys } = authority.organization('Org1')
    const metrics = new MemoryMetrics()
    const wrong: ((request: string) => string)[] = [
      // The bad certificates have the client role, another key, no later expiry, a start in the future, or another subject.
      (request) => keys.renew({ enrollmentId: 'peer0.org1', role: 'client' }, { request }).certificate,
      () => keys.renew({ enrollmentId: 'peer0.org1', role: 'peer' }, { request: newKeyFor('peer0.org1').request }).certificate,
      (request) => keys.renew({ enrollmentId: 'peer0.org1', role: 'peer' }, { request, lifetime: DAY }).certificate,
      (request) => keys.renew({ enrollmentId: 'peer1.org1', role: 'peer' }, { request }).certificate,
      (request) =>
        keys.renew({ enrollmentId: 'peer0.org1', role: 'peer' }, { request, notBefore: clock.now() + DAY }).certificate,
      (request) => keys.renew({ enrollmentId: 'peer0.org1', role: 'peer', affiliation: 'other' }, { request }).certificate,
    ]
    let asked = 0
    const certificateAuthority = definePlugin<'certificateAuthority'>({
      name: 'wrong',
      provides: 'certificateAuthority',
      capabilities: {},
      create: () => ({
        serve: () => Promise.reject(new Error('serves nothing')),
        connect: () => ({ reenroll: async ({ request }) => wrong[asked++ % wrong.length]!(request) }),
      }),
    })
    await start({ ...options, certificateAuthority, only: ['peer0.org1'], metrics })
    const before = await certificateOf('peer0.org1')
    await pass(250)
    // After another subject, the node stops asking.
    expect(asked).toBe(wrong.length)
    expect(await certificateOf('peer0.org1')).toBe(before)
    const labels = { node: 'peer0.org1', kind: 'member', outcome: 'renewed' }
    expect(metrics.value('heddle_certificate_renewals_total', labels)).toBeUndefined()
  })
})
