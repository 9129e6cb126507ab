import { randomBytes, sign } from 'node:crypto'
import { toLowS } from '@heddle/api/internal/model/der-signature'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeProposalPayload,
  ChannelHeader,
  type Endorsement,
  Envelope,
  encodeTransactionPayload,
  Header,
  ProposalResponsePayload,
  proposalHash,
  SerializedIdentity,
  SignatureHeader,
} from '@heddle/api/model'
import { encodeReceipt, ReceiptFile } from '@heddle/client/internal/gateway/receipt-file'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { type ReceiptTrust, receiptTrust, verifyReceipt } from '@heddle/sdk/admin'
import { afterAll, beforeAll, expect, it } from 'vitest'

const BOTH = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
const SECRET = 'a secret that no receipt has'
const DAY_MS = 86_400_000

const bank = defineChaincode({
  async pay(stub, key = '', amount = '') {
    await stub.getState(key)
    await stub.putState(key, amount)
    return 'paid'
  },
  balance: (stub, key = '') => stub.getState(key),
  announce: (stub) => stub.setEvent('paid', 'x'),
  keep: (stub) => stub.putPrivateData('_implicit_org_Org1MSP', 'key', 'value'),
  hide: (stub) => stub.putPrivateData('secrets', 'key', 'value'),
})
const marking = { invoke: async () => ({ status: 200, message: 'evaluate only', payload: Buffer.from(SECRET) }) }

let network: Network
let trust: ReceiptTrust
let paid: Uint8Array
let read: Uint8Array
const channel = (name = 'main') => network.gateway('Org1').channel(name)
const contract = () => channel().contract('bank')
const refusal = (reason: string) => expect.objectContaining({ code: 'VERIFY_RECEIPT_REFUSED', data: { reason } })
const bytes = (text: string) => Uint8Array.from(Buffer.from(text))

beforeAll(async () => {
  const collections = [{ name: 'secrets', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }]
  network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
    channels: { main: {}, other: {} },
    chaincodes: { bank: { chaincode: bank, collections }, copy: { chaincode: bank }, marking: { chaincode: marking } },
    log: { level: 'silent' },
  })
  trust = await receiptTrust((await network.channel('main').block(0))!.encode(), { chaincodes: ['bank'] })
  const submitted = await contract().submitAsync('pay', 'ann', '5', { transient: { pin: SECRET } })
  // The other organization's peer need not have the block yet.
  paid = await channel().receipt(submitted.getTransactionId(), BOTH)
  read = await contract()
    .newProposal('balance', 'ann', { ...BOTH, transient: { pin: SECRET } })
    .receipt()
})
afterAll(() => network.stop())

function partsOf(receipt: Uint8Array) {
  const view = new EnvelopeView(Envelope.encode({ payload: ReceiptFile.decode(receipt).payload }))
  const { proposalResponsePayload: statement, endorsements, chaincodeProposalPayload } = view.transaction.actions[0]!
  return {
    channelHeader: ChannelHeader.encode(view.channelHeader),
    signatureHeader: SignatureHeader.encode({ creator: view.creator, nonce: view.nonce }),
    input: ChaincodeProposalPayload.decode(chaincodeProposalPayload).input,
    statement,
    endorsements: [...endorsements],
  }
}

function forged(receipt: Uint8Array, change: Partial<ReturnType<typeof partsOf>>): Uint8Array {
  const { channelHeader, signatureHeader, input, statement, endorsements } = { ...partsOf(receipt), ...change }
  const header = Header.encode({ channelHeader, signatureHeader })
  return encodeReceipt(encodeTransactionPayload({ header, signatureHeader, input }, statement, endorsements))
}

async function endorsementBy(organization: string, name: string, statement = partsOf(paid).statement): Promise<Endorsement> {
  const { identity: endorser, signer } = network.organization(organization).identity(name)
  return { endorser, signature: await signer!.sign(Buffer.concat([statement, endorser])) }
}

it('says who called what, with which result, and who vouches for it', async () => {
  expect(await verifyReceipt(paid, JSON.parse(JSON.stringify(trust)))).toMatchObject({
    kind: 'transaction',
    hasTakenEffect: true,
    status: 'VALID',
    chaincode: 'bank',
    caller: { mspId: 'Org1MSP', subject: expect.stringContaining('OU=client') },
    function: 'pay',
    args: [bytes('ann'), bytes('5')],
    result: bytes('paid'),
    endorsers: [{ mspId: 'Org1MSP' }, { mspId: 'Org2MSP' }],
  })
  expect(await verifyReceipt(read, trust)).toMatchObject({
    kind: 'read',
    hasTakenEffect: false,
    status: undefined,
    result: bytes('5'),
  })
  expect(paid.length).toBeLessThan(10_000)
  for (const receipt of [paid, read]) expect(Buffer.from(receipt).includes(SECRET)).toBe(false)
})

it('never reports an invalid transaction as having taken effect', async () => {
  const loser = await contract().newProposal('pay', 'bob', '1', { avoidConflicts: false }).endorse()
  await contract().submit('pay', 'bob', '2')
  await (await loser.submit()).getStatus()
  const receipt = await channel().receipt(loser.getTransactionId(), BOTH)
  expect(await verifyReceipt(receipt, trust)).toMatchObject({ hasTakenEffect: false, status: 'MVCC_READ_CONFLICT' })
})

it('refuses a flipped bit in any byte, and added or missing bytes', { timeout: 0 }, async () => {
  const changed = Array.from(read, (byte, i) => read.with(i, byte ^ (1 << (i % 8))))
  const sampled = Array.from({ length: 300 }, (_, i) => Math.floor((i * paid.length) / 300)).map((at) =>
    paid.with(at, paid[at]! ^ 1),
  )
  for (const receipt of [
    ...changed,
    ...sampled,
    Buffer.concat([read, Buffer.of(0x18, 1)]),
    read.subarray(0, -1),
    new Uint8Array(0),
  ])
    await expect(verifyReceipt(receipt, trust)).rejects.toMatchObject({ code: 'VERIFY_RECEIPT_REFUSED' })
})

it('refuses another channel or chaincode, also by way of qscc', async () => {
  await expect(
    verifyReceipt(await channel('other').contract('bank').newProposal('balance', 'a').receipt(), trust),
  ).rejects.toEqual(refusal('channel'))
  const elsewhere = await (await channel('other').contract('bank').submitAsync('pay', 'a', '1')).getStatus()
  await network.channel('other').synchronize()
  const qscc = (...args: [string, string, string]) =>
    channel()
      .contract('qscc')
      .newProposal(...args, BOTH)
      .receipt()
  await expect(verifyReceipt(await qscc('GetTransactionByID', 'other', elsewhere.transactionId), trust)).rejects.toEqual(
    refusal('channel'),
  )
  await expect(verifyReceipt(await qscc('GetBlockByNumber', 'main', '0'), trust)).rejects.toEqual(refusal('chaincode'))
  const copied = await channel().contract('copy').submitAsync('pay', 'a', '1')
  await expect(verifyReceipt(await channel().receipt(copied.getTransactionId(), BOTH), trust)).rejects.toEqual(
    refusal('chaincode'),
  )
})

it('refuses the endorsed answer to another call', async () => {
  const other = partsOf(await contract().newProposal('balance', 'nobody').receipt())
  await expect(verifyReceipt(forged(read, { input: other.input }), trust)).rejects.toEqual(refusal('altered'))
})

it.each(['pay', 'balance'])('refuses a call of %s to whose header a field has moved after its endorsement', async (name) => {
  // The result has to come from the channel that commits it, because it reads the version of the chaincode's definition.
  const honest = partsOf(await contract().newProposal(name, 'moved').receipt())
  const { signatureHeader, input } = honest
  const elsewhere = ChannelHeader.encode({ ...ChannelHeader.decode(honest.channelHeader), channelId: 'other' })
  const channelHeader = Buffer.concat([elsewhere, ChannelHeader.encode({ channelId: 'main' })])
  // Heddle's peers refuse such a proposal, so this signs as Fabric's would.
  const statement = ProposalResponsePayload.encode({
    ...ProposalResponsePayload.decode(honest.statement),
    proposalHash: proposalHash(channelHeader, signatureHeader, ChaincodeProposalPayload.encode({ input })),
  })
  const endorsements = await Promise.all(
    ['Org1', 'Org2'].map((owner) => endorsementBy(owner, `peer0.${owner.toLowerCase()}`, statement)),
  )
  let receipt = forged(paid, { ...honest, channelHeader, statement, endorsements })
  if (name === 'pay') {
    const { payload } = ReceiptFile.decode(receipt)
    const call = { channel: 'main', transactionId: ChannelHeader.decode(channelHeader).txId }
    const signature = await network.gateway('Org1').identity.signer!.sign(payload)
    await network.peer('peer0.org1').host.gateway.submit({ ...call, payload, signature }, undefined)
    await contract().submit('pay', 'after it', '1')
    receipt = await channel().receipt(call.transactionId, BOTH)
  }
  await expect(verifyReceipt(receipt, trust)).rejects.toThrow('can be read in more than one way')
})

it('refuses a valid transaction whose result is the word of one organization, unless the trust file accepts that', async () => {
  const submitted = await contract().submitAsync('keep', { endorsingOrganizations: ['Org1MSP'] })
  expect((await submitted.getStatus()).status).toBe('VALID')
  const receipt = await channel().receipt(submitted.getTransactionId(), BOTH)
  const { executionPolicy: _, ...handwritten } = trust
  for (const file of [trust, handwritten]) await expect(verifyReceipt(receipt, file)).rejects.toEqual(refusal('execution'))
  const lenient = { ...trust, executionPolicy: "OR('Org1MSP.peer', 'Org2MSP.peer')" }
  expect(await verifyReceipt(receipt, lenient)).toMatchObject({ hasTakenEffect: true, executors: [{ mspId: 'Org1MSP' }] })
})

it('refuses a call of init that names another function', async () => {
  await network
    .channel('main')
    .deploy('fresh', { chaincode: { ...marking, init: async () => ({ status: 200 }) }, initRequired: true })
  const submitted = await channel().contract('fresh').submitAsync('pay', 'ann', '1000000', { isInit: true })
  const receipt = await channel().receipt(submitted.getTransactionId(), BOTH)
  await expect(verifyReceipt(receipt, { ...trust, chaincodes: ['fresh'] })).rejects.toEqual(refusal('init'))
})

it('refuses a read that writes or sets an event, and makes no receipt of one that is "evaluate only"', async () => {
  for (const name of ['pay', 'announce', 'hide'])
    await expect(verifyReceipt(await contract().newProposal(name, 'eve', '9', BOTH).receipt(), trust)).rejects.toEqual(
      refusal('not-a-read'),
    )
  await expect(channel().contract('marking').newProposal('get').receipt()).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
})

it('counts only one valid peer of each organization', async () => {
  const [own, other] = partsOf(paid).endorsements as [Endorsement, Endorsement]
  const verify = (endorsements: Endorsement[], file = trust) => verifyReceipt(forged(paid, { endorsements }), file)
  const anyTwo = { ...trust, policy: "OutOf(2, 'Org1MSP.member', 'Org1MSP.member', 'Org2MSP.member')" }
  await expect(verify([])).rejects.toEqual(refusal('policy'))
  await expect(verify([own])).rejects.toEqual(refusal('policy'))
  await expect(verify([own, own], anyTwo)).rejects.toEqual(refusal('repeated'))
  const peers = [await endorsementBy('Org1', 'peer0.org1'), await endorsementBy('Org1', 'peer1.org1')]
  await expect(verify(peers, anyTwo)).rejects.toEqual(refusal('repeated'))
  for (const name of ['client', 'admin'])
    await expect(verify([own, await endorsementBy('Org2', name)], anyTwo)).rejects.toEqual(refusal('not-a-peer'))
  await expect(
    verify([own, other], {
      ...trust,
      policy: "OR('Org1MSP.peer')",
      executionPolicy: "OR('Org1MSP.peer')",
      members: trust.members.slice(0, 1),
    }),
  ).rejects.toEqual(refusal('endorser'))
})

it('counts no executor whose certificate has expired', async () => {
  const { certificate, privateKey } = network
    .organization('Org2')
    .authority.issue({ enrollmentId: 'old', role: 'peer' }, { lifetime: DAY_MS })
  const endorser = SerializedIdentity.encode({ mspid: 'Org2MSP', idBytes: Buffer.from(certificate) })
  const proposal = contract().newProposal('keep', { endorsingOrganizations: ['Org1MSP'] })
  const own = await proposal.receipt()
  const { statement, endorsements } = partsOf(own)
  const signature = toLowS(sign('sha256', Buffer.concat([statement, endorser]), privateKey!))
  const { payload } = ReceiptFile.decode(forged(own, { endorsements: [...endorsements, { endorser, signature }] }))
  const call = { channel: 'main', transactionId: proposal.getTransactionId(), payload }
  const signed = { ...call, signature: await network.gateway('Org1').identity.signer!.sign(payload) }
  await network.peer('peer0.org1').host.gateway.submit(signed, undefined)
  const receipt = await channel().receipt(call.transactionId, BOTH)
  expect((await verifyReceipt(receipt, trust)).executors).toHaveLength(2)
  const at = new Date(Date.now() + 2 * DAY_MS)
  await expect(verifyReceipt(receipt, trust, { at })).rejects.toThrow(/only that of Org1MSP.*expired/)
  expect((await verifyReceipt(receipt, trust, { at, committedBy: new Date() })).executors).toHaveLength(2)
})

it('judges expiry at a given time, and a revocation at any time', async () => {
  for (const date of ['2100-01-01', '2001-01-01'])
    await expect(verifyReceipt(paid, trust, { at: new Date(date) })).rejects.toEqual(refusal('expired'))
  const { authority } = network.organization('Org2')
  authority.revoke(network.organization('Org2').identity('peer0.org2').certificate)
  const members = trust.members.map((each) =>
    each.mspId === 'Org2MSP' ? { ...each, revocationLists: [authority.revocationList()] } : each,
  )
  await expect(verifyReceipt(paid, { ...trust, members }, { at: new Date(Date.now() - 1) })).rejects.toEqual(refusal('revoked'))
})

it('refuses a trust file that is malformed or requires nothing', async () => {
  const [first] = trust.members
  for (const change of [
    { policy: "OutOf(0, 'Org1MSP.peer')" },
    { executionPolicy: "OutOf(0, 'Org1MSP.peer')" },
    { policy: "OR('Org9MSP.peer')" },
    { chaincodes: [] },
    { members: [{ ...first, revocations: [] }] },
    { members: [{ ...first, roots: ['x'] }] },
  ])
    await expect(verifyReceipt(paid, { ...trust, ...change } as never)).rejects.toMatchObject({ code: 'VERIFY_BAD_TRUST' })
})

it('says so if no peer has the transaction, or if no organizations are named', async () => {
  const id = randomBytes(32).toString('hex')
  await expect(channel().receipt(id, BOTH)).rejects.toThrow('no such transaction ID')
  await expect(channel().receipt(id, undefined as never)).rejects.toThrow('endorsingOrganizations')
})
