import { type ChaincodeStub, createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'

const OWN = '_implicit_org_Org1MSP'
const BID = { id: 'auction-0017', cents: 4217, note: 'sealed with a kiss', lots: 12, limit: 5000, currency: 'EUR' }
const transient = { bid: JSON.stringify(BID), pin: Buffer.from('a1b2c3d4e5f60718', 'hex') }
const pin = (stub: ChaincodeStub) => Buffer.from(stub.getTransient().get('pin')!)

const chaincode = defineChaincode({
  store: (stub) => stub.putPrivateData(OWN, 'stored', JSON.stringify({ iban: 'DE02120300000000202051' })),
  result: () => `you bid ${BID.cents}.`,
  event: (stub) => stub.setEvent('Bid', JSON.stringify({ cents: BID.cents })),
  value: (stub) => stub.putState('k', JSON.stringify({ pin: pin(stub).toString('base64') })),
  key: (stub) => stub.putState(stub.createCompositeKey('bid', [BID.note]), '1'),
  readKey: (stub) => stub.getState(pin(stub).toString('hex')),
  privateKey: (stub, _known) => stub.putPrivateData(OWN, stub.createCompositeKey('bid', [BID.note]), '1'),
  randomKey: (stub) => stub.putPrivateData(OWN, Buffer.from(stub.getTransient().get('id')!).toString(), '1'),
  argument: (stub, secret = '') => stub.putPrivateData(OWN, 'k', secret),
  read: (stub) => stub.getPrivateData(OWN, 'stored'),
  query: (stub) => stub.getPrivateData(OWN, 'stored'),
  refused: () => Promise.reject(new Error(BID.note)),
  async careful(stub) {
    const shared = { id: BID.id, status: 'accepted', by: 'Org1MSP', at: stub.getDateTimestamp(), txId: stub.getTxID() }
    await stub.putPrivateData(OWN, BID.id, JSON.stringify({ ...BID, ...shared }))
    await stub.putState(BID.id, JSON.stringify({ ...shared, lots: 12, limit: 5000, currency: 'EUR', serial: 142170 }))
  },
})

let network: Network
beforeAll(async () => {
  network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { auction: { chaincode } } })
  await contract().submit('store')
})
afterAll(() => network.stop())

const contract = () => network.gateway('Org1').contract('auction')
const options = { transient, endorsingOrganizations: ['Org1MSP'] }

async function warningsOf(call: () => Promise<unknown>): Promise<unknown[]> {
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  await call()
  return warn.mock.calls.map(([message]) => message)
}

it.each([
  ['result', `the field 'cents' of the transient value "bid" in its result`],
  ['event', `the field 'cents' of the transient value "bid" in its event`],
  ['value', 'the transient value "pin" in a public value'],
  ['key', `the field 'note' of the transient value "bid" in a public key`],
  ['readKey', 'the transient value "pin" in a public key'],
  ['argument', `a value of collection ${OWN} in its arguments`],
  ['read', `the field 'iban' of a value of collection ${OWN} in its result`],
])('warns once about the function %s, without the value', async (name, finding) => {
  const endorse = () => contract().newProposal(name, 'open sesame', options).endorse()
  expect(await warningsOf(() => endorse().then(endorse))).toEqual([
    `"${name}" of chaincode auction has ${finding}, which every member of the channel can read in the block`,
  ])
})

it('warns about a private key that only transient data has, unless it is random', async () => {
  const endorse = (name: string, argument: string, sent: object = transient) =>
    warningsOf(() =>
      contract()
        .newProposal(name, argument, { ...options, transient: { ...sent } })
        .endorse(),
    )
  expect(await endorse('privateKey', BID.note)).not.toContainEqual(expect.stringContaining('private key'))
  expect(await endorse('randomKey', '', { id: '3f2b8c1e-9a4d-4e7b-8c55-0d1f6a7b9e20' })).toEqual([])
  expect(await endorse('privateKey', '')).toEqual([
    expect.stringContaining(
      `the field 'note' of the transient value "bid" in a private key, which every member of the channel can guess`,
    ),
  ])
})

it('does not warn about trivial or public values, nor about calls that reach no block', async () => {
  const calls = async () => {
    await contract().newProposal('careful', BID.id, options).endorse()
    await contract().evaluate('query')
    await expect(contract().submit('refused', options)).rejects.toThrow(BID.note)
  }
  expect(await warningsOf(calls)).toEqual([])
})
