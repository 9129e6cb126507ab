import { type ChaincodeStub, createNetwork, defineChaincode, KeyEndorsementPolicy, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'

const transient = { secret: '42' }
/** The organizations whose chaincode received the transient data, in order of arrival. */
const seenBy: string[] = []

function record(stub: ChaincodeStub): void {
  if (stub.getTransient().has('secret')) seenBy.push(stub.getMspID())
}

const chaincode = defineChaincode({
  async assign(stub, key = '', mspId = '') {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', mspId)
    await stub.putState(key, Buffer.from('new'))
    await stub.setStateValidationParameter(key, policy.getPolicy())
  },
  async write(stub, key = '', rejectedBy = '') {
    record(stub)
    if (rejectedBy === stub.getMspID()) throw new Error('not on this peer')
    await stub.putState(key, Buffer.from('changed'))
  },
  async quote(stub, collection = '') {
    record(stub)
    await stub.putPrivateData(collection, 'price', stub.getTransient().get('secret') ?? 'public')
  },
  async protect(stub, collection = '', mspId = '') {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', mspId)
    await stub.putPrivateData(collection, 'price', 'public')
    await stub.setPrivateDataValidationParameter(collection, 'price', policy.getPolicy())
  },
  async publish(stub, collection = '', how = '') {
    record(stub)
    const read = how === 'hash' ? stub.getPrivateDataHash(collection, 'price') : stub.getPrivateData(collection, 'price')
    await stub.putState('published', await read)
  },
  async forward(stub, callee = '', key = '') {
    record(stub)
    await stub.invokeChaincode(callee, ['write', key])
  },
})

let network: Network
beforeAll(async () => {
  network = await createNetwork({
    // These tests count the invocations of the chaincode.
    debug: { determinism: false },
    organizations: [{ name: 'Org1', peers: 2 }, 'Org2', 'Org3', { name: 'Org4', peers: 0 }],
    chaincodes: {
      both: { chaincode, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" },
      either: { chaincode, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" },
      second: { chaincode, endorsement: "OR('Org2MSP.peer')" },
      trade: {
        chaincode,
        endorsement: "AND('Org1MSP.peer',OR('Org2MSP.peer','Org3MSP.peer'))",
        collections: [
          { name: 'withThird', policy: "OR('Org1MSP.member','Org3MSP.member')" },
          { name: 'guarded', policy: "OR('Org1MSP.member')" },
          { name: 'alone', policy: "OR('Org1MSP.member')" },
        ],
      },
      third: { chaincode, endorsement: "OR('Org3MSP.peer')" },
      // Org1 and Org3 satisfy this policy. With Org2 as well, the inner gate consumes the signature of Org1.
      greedy: { chaincode, endorsement: "AND(OR('Org3MSP.peer',AND('Org1MSP.peer','Org2MSP.peer')),'Org1MSP.peer')" },
    },
  })
})
afterAll(() => network.stop())
beforeEach(async () => {
  // After a refusal, the gateway skips a peer that is a block behind, or asks it again. Either would change what is recorded.
  await network.channel('main').synchronize()
  seenBy.length = 0
})

const contract = (name: string, organization = 'Org1') => network.gateway(organization).contract(name)

it("stays in the client's organization when a key-level policy needs no other", async () => {
  await contract('both').submit('assign', 'own', 'Org1MSP')
  // A call without transient data caches the plan for the chaincode's policy.
  await contract('both').submit('write', 'plain')
  await contract('both').submit('write', 'own', { transient })
  expect(seenBy).toEqual(['Org1MSP'])
})

it("goes to the organization of a key-level policy, and not to those of the chaincode's policy", async () => {
  await contract('both').submit('assign', 'foreign', 'Org3MSP')
  await contract('both').submit('write', 'foreign', { transient })
  expect(seenBy).toEqual(['Org1MSP', 'Org3MSP'])
})

it.each(['both', 'either', 'second'])("goes no further when the client's organization rejects a call of %s", async (name) => {
  await expect(contract(name).submit('write', 'plain', 'Org1MSP', { transient })).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
  })
  expect(seenBy).toEqual(['Org1MSP', 'Org1MSP'])
})

it("is simulated in the client's organization first, even if the policy does not name it", async () => {
  await contract('second').submit('write', 'plain', { transient })
  expect(seenBy).toEqual(['Org1MSP', 'Org2MSP'])
})

it('reaches the endorsers of both chaincodes when only the called one writes', async () => {
  await contract('second').submit('forward', 'third', 'plain', { transient })
  expect(seenBy.slice(0, 2)).toEqual(['Org1MSP', 'Org1MSP'])
  expect(new Set(seenBy)).toEqual(new Set(['Org1MSP', 'Org2MSP', 'Org3MSP']))
})

it('goes only to members of the collection that it is written to', async () => {
  await contract('trade').submit('quote', 'withThird', { transient })
  expect(seenBy).toEqual(['Org1MSP', 'Org3MSP'])
})

it("stays in the organization whose implicit collection it is written to, whatever the chaincode's policy", async () => {
  await contract('both').submit('quote', '_implicit_org_Org1MSP', { transient })
  expect(seenBy).toEqual(['Org1MSP'])
})

it('is withheld if the policy needs a non-member, which may endorse the same write without it', async () => {
  await expect(contract('trade').submit('quote', 'alone', { transient })).rejects.toMatchObject({
    code: 'ENDORSE_TRANSIENT_PROTECTED',
    data: { collections: ['alone'], missing: ['Org2MSP'] },
  })
  expect(seenBy).toEqual(['Org1MSP'])
  await contract('trade').submit('quote', 'alone')
})

it('goes only to members of a collection whose hash it is compared with, unless the client names others', async () => {
  await contract('trade').submit('publish', 'withThird', 'hash', { transient })
  expect(seenBy.splice(0)).toEqual(['Org1MSP', 'Org3MSP'])
  const compare = (options = {}) => contract('trade').submit('publish', 'alone', 'hash', { transient, ...options })
  await expect(compare()).rejects.toMatchObject({ code: 'ENDORSE_TRANSIENT_PROTECTED' })
  expect(seenBy.splice(0)).toEqual(['Org1MSP'])
  await compare({ endorsingOrganizations: ['Org1MSP', 'Org2MSP'] })
  expect(seenBy.sort()).toEqual(['Org1MSP', 'Org2MSP'])
})

it("counts the endorsement of the client's own organization, which need not be a member", async () => {
  await contract('both').submit('publish', '_implicit_org_Org2MSP', 'hash', { transient })
  expect(seenBy).toEqual(['Org1MSP', 'Org2MSP'])
})

it('is withheld from a non-member that the policy of a private key names', async () => {
  await contract('trade').submit('protect', 'guarded', 'Org2MSP')
  await expect(contract('trade').submit('quote', 'guarded', { transient })).rejects.toMatchObject({
    code: 'ENDORSE_TRANSIENT_PROTECTED',
    message: expect.stringContaining('not members of guarded, such as Org2MSP'),
  })
  expect(seenBy).toEqual(['Org1MSP'])
})

it('needs members to endorse the read of a private value, but not that of its hash', async () => {
  await contract('trade').submit('quote', 'withThird', { transient })
  const endorsers = async (how: string) =>
    (await contract('trade').newProposal('publish', 'withThird', how).endorse()).getEndorsers()
  expect(await endorsers('value')).toEqual(['Org1MSP', 'Org3MSP'])
  expect(await endorsers('hash')).toEqual(['Org1MSP', 'Org2MSP'])
})

it('names the collection whose members cannot satisfy the policy of a transaction that reads it', async () => {
  await expect(contract('trade').submit('publish', 'alone')).rejects.toMatchObject({
    code: 'ENDORSE_POLICY_UNSATISFIABLE',
    message: expect.stringContaining('only members of the private data collections that the transaction uses (alone)'),
  })
})

it('says that a start block has the wrong type, although it looks like a number', () => {
  const channel = network.gateway('Org1').channel('main')
  expect(() => channel.blockAndPrivateDataEvents({ startBlock: 0n as never })).toThrow('must be of type number, not bigint')
})

it('leaves out the first endorsement if the policy fails with it', async () => {
  await contract('greedy', 'Org2').submit('write', 'plain', { transient })
  expect(seenBy[0]).toBe('Org2MSP')
})

it('goes only to the organizations that the client names', async () => {
  await contract('second').submit('write', 'plain', { transient, endorsingOrganizations: ['Org2MSP'] })
  expect(seenBy).toEqual(['Org2MSP'])
})

it('is not sent for a client whose organization has no peer, unless the client names organizations', async () => {
  const either = contract('either', 'Org4')
  await expect(either.submit('write', 'plain', { transient })).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
  await expect(either.evaluate('write', 'plain', { transient })).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE' })
  expect(seenBy).toEqual([])
  await either.submit('write', 'plain', { transient, endorsingOrganizations: ['Org2MSP'] })
  expect(seenBy).toEqual(['Org2MSP'])
})

it("fails over within the client's organization", async () => {
  await contract('both').submit('assign', 'failover', 'Org1MSP')
  // The other peer must know the key's policy too.
  await network.channel('main').synchronize()
  await network.peer('peer0.org1').stop()
  await contract('both').submit('write', 'failover', { transient })
  expect(seenBy).toEqual(['Org1MSP'])
})
