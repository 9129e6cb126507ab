import { type ChaincodeStub, createNetwork, defineChaincode, KeyEndorsementPolicy, type Network } from '@heddle/sdk'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'

/** What the chaincode does in an organization, in place of the normal write. */
let behavior: Record<string, (stub: ChaincodeStub) => unknown> = {}
const refuse = () => Promise.reject(new Error('not on this peer'))
const differ = (stub: ChaincodeStub) => stub.putState('other', Buffer.from('x'))

const chaincode = defineChaincode({
  async assign(stub, key = '', mspId = '') {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', mspId)
    await stub.putState(key, Buffer.from('new'))
    await stub.setStateValidationParameter(key, policy.getPolicy())
  },
  async write(stub, key = '') {
    await (behavior[stub.getMspID()]?.(stub) ?? stub.putState(key, Buffer.from('changed')))
  },
  async forward(stub, callee = '', key = '') {
    await stub.invokeChaincode(callee, ['write', key])
  },
})

let network: Network
beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2', 'Org3', { name: 'Org4', peers: 0 }],
    chaincodes: {
      both: { chaincode, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" },
      majority: { chaincode, endorsement: "OutOf(2,'Org1MSP.peer','Org2MSP.peer','Org3MSP.peer')" },
      second: { chaincode, endorsement: "OR('Org2MSP.peer')" },
      third: { chaincode, endorsement: "OR('Org3MSP.peer')" },
    },
  })
  await contract('both').submit('assign', 'own', 'Org1MSP')
  await contract('both').submit('assign', 'foreign', 'Org3MSP')
})
afterAll(() => network.stop())
afterEach(() => {
  behavior = {}
})

const contract = (name: string, organization = 'Org1') => network.gateway(organization).contract(name)

/** Commits a transaction, and returns the organizations whose endorsements it carries. */
async function endorsersOf(
  name: string,
  args: readonly [string, ...string[]],
  organization = 'Org1',
): Promise<readonly string[]> {
  const [method, ...rest] = args
  const transaction = await contract(name, organization).newProposal(method, { arguments: rest }).endorse()
  expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  return transaction.getEndorsers()
}

it.each([
  ['refuses', refuse],
  ['returns other results', differ],
])('ignores an organization that a key-level policy does not need, and that %s', async (_what, act) => {
  behavior = { Org2MSP: act }
  expect(await endorsersOf('both', ['write', 'own'])).toEqual(['Org1MSP'])
  expect(await endorsersOf('both', ['write', 'foreign'])).toEqual(['Org3MSP'])
})

it('does not wait for an organization that is not needed', async () => {
  const { promise, resolve } = Promise.withResolvers<void>()
  behavior = { Org2MSP: () => promise }
  expect(await endorsersOf('both', ['write', 'own'])).toEqual(['Org1MSP'])
  resolve()
})

it.each([
  ['refuses', refuse],
  ['returns other results', differ],
])('replaces an organization that %s, if the policy allows it', async (_what, act) => {
  behavior = { Org2MSP: act }
  expect(await endorsersOf('majority', ['write', 'plain'])).toEqual(['Org1MSP', 'Org3MSP'])
})

it('reports every organization that refused, once no plan is left', async () => {
  behavior = { Org2MSP: refuse, Org3MSP: refuse }
  await expect(contract('majority').submit('write', 'plain')).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
    data: { stage: 'others', details: [{ mspId: 'Org2MSP' }, { mspId: 'Org3MSP' }] },
  })
})

it('names the peer that disagrees, if it cannot be replaced', async () => {
  behavior = { Org2MSP: differ }
  await expect(contract('both').submit('write', 'plain')).rejects.toMatchObject({
    code: 'ENDORSERS_DISAGREE',
    data: { details: [{ node: 'peer0.org2' }] },
  })
})

it("treats a refusal by the client's organization as final", async () => {
  behavior = { Org1MSP: refuse }
  await expect(contract('majority').submit('write', 'plain')).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
    data: { stage: 'first', details: [{ mspId: 'Org1MSP' }] },
  })
})

it('adds the policy of a called chaincode, and leaves out the first endorsement if no policy needs it', async () => {
  expect(await endorsersOf('second', ['forward', 'third', 'plain'])).toEqual(['Org2MSP', 'Org3MSP'])
})

it("starts with a peer of the chaincode's policy if the client's organization has none", async () => {
  behavior = { Org1MSP: refuse }
  expect(await endorsersOf('third', ['write', 'plain'], 'Org4')).toEqual(['Org3MSP'])
})

it("commits with a key-level policy while the chaincode's policy cannot be satisfied", async () => {
  await network.peer('peer0.org2').stop()
  expect(await endorsersOf('both', ['write', 'own'])).toEqual(['Org1MSP'])
  await expect(contract('both').submit('write', 'plain')).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
})
