// What network.yaml refuses, a running network refuses too.
import { ACLs } from '@heddle/api/model'
import { type ChaincodeDefinition, createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { afterAll, beforeAll, expect, it } from 'vitest'

const base = { organizations: ['Org1', 'Org2'], log: { level: 'silent' } } as const
const chaincode = defineChaincode({ get: () => '' })
let network: Network
beforeAll(async () => {
  network = await createNetwork({ ...base, channels: { main: {}, alone: { organizations: ['Org1'] } } })
})
afterAll(() => network.stop())

const collection = { name: 'prices', policy: "OR('Org1MSP.member')" }

it.each<[string, ChaincodeDefinition]>([
  ['the endorsement policy', { endorsement: "OR('Org2.peer')" }],
  ['a policy that others can satisfy', { endorsement: "OR('Org1MSP.peer', 'Org2.peer')" }],
  ['the members of a collection', { collections: [{ ...collection, policy: "OR('Org1MSP.member', 'Org2.member')" }] }],
  [
    "a collection's policy",
    { collections: [{ ...collection, endorsementPolicy: { signaturePolicy: "OR('Org1MSP.peer', 'Org2.peer')" } }] },
  ],
])('refuses an unknown MSP ID in %s', async (_, settings) => {
  const refusal = { code: 'CONFIG_CONTRADICTION', message: expect.stringMatching(/names the MSP 'Org2'.*did you mean 'Org2MSP'/) }
  const shop = { chaincode, ...settings }
  await expect(createNetwork({ ...base, chaincodes: { shop } })).rejects.toMatchObject(refusal)
  await expect(network.channel('main').deploy('shop', shop)).rejects.toMatchObject(refusal)
})

it('lets a policy name an organization of the network that has not joined the channel yet', async () => {
  await network.channel('alone').deploy('later', { chaincode, endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer')" })
  await expect(network.channel('alone').deploy('never', { chaincode, endorsement: "OR('Org2MSP.peer')" })).rejects.toThrow(
    'cannot be satisfied',
  )
})

it('refuses a preferred block size above the absolute one', async () => {
  const batch = { preferredMaxBytes: 20_000_000 }
  const problem = /preferredMaxBytes.* 20000000.* absoluteMaxBytes/
  await expect(createNetwork({ ...base, channels: { main: { batch } } })).rejects.toThrow(problem)
  await expect(network.channel('main').setBatchSize(batch)).rejects.toThrow(problem)
})

it('refuses a typo of a standard policy', async () => {
  const problem = "Endorsment is a policy that nothing refers to; did you mean 'Endorsement'?"
  await expect(createNetwork({ ...base, channels: { main: { policies: { Endorsment: 'ANY Endorsement' } } } })).rejects.toThrow(
    problem,
  )
  await expect(
    network
      .channel('main')
      .update((config) => configEdits.setPolicy(config, '/Channel/Application/Endorsment', 'ANY Endorsement')),
  ).rejects.toThrow(problem)
})

it('refuses an unknown ACL resource, however the config was edited', async () => {
  const problem = "peer/Propos is not a known ACL resource; did you mean 'peer/Propose'?"
  const policyRef = '/Channel/Application/Admins'
  await expect(createNetwork({ ...base, channels: { main: { acls: { 'peer/Propos': policyRef } } } })).rejects.toThrow(problem)
  const value = ACLs.encode({ acls: new Map([['peer/Propos', { policyRef }]]) })
  const update = network.channel('main').update((config) =>
    configEdits.editConfig(config, (root) => {
      const { values } = root.groups.get('Application')!
      values.set('ACLs', { version: 0, modPolicy: 'Admins', ...values.get('ACLs'), value })
    }),
  )
  await expect(update).rejects.toThrow(problem)
})
