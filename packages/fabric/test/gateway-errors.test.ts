// The statuses and phrases are those of Fabric's internal/pkg/gateway.
import { createPrivateKey, generateKeyPairSync, randomBytes } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { type ChaincodeStub, createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { type ConnectOptions, connect, type GatewayError, signers } from '@hyperledger/fabric-gateway'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const { ABORTED, FAILED_PRECONDITION, PERMISSION_DENIED, UNAVAILABLE, UNKNOWN } = grpc.status
const SEE_DETAILS = 'see attached details for more info'
const NO_PLAN = 'no combination of peers can be derived which satisfy the endorsement policy'
const GATEWAY_CALLS = 2
const transientData = { secret: '42' }
const held: (() => void)[] = []

const probe = defineChaincode({
  async write(stub, refusing = '') {
    if (refusing.includes(stub.getMspID())) throw new Error('not on this peer')
    await stub.putState('key', Buffer.from('value'))
  },
  quote: (stub) => stub.putPrivateData('prices', 'key', 'value'),
  differ: (stub) => stub.putState('key', Buffer.from(stub.getMspID())),
  hold: () => new Promise<void>((resolve) => held.push(resolve)),
})

/** In the given organizations, it returns a malformed response. That is a failure of the peer's chaincode, and not a refusal. */
const faulty = (stub: ChaincodeStub) =>
  stub.getFunctionAndParameters().fcn.includes(stub.getMspID()) ? { status: -1 } : stub.getMspID()

let network: Network
let services: FabricServices
let client: grpc.Client
beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: {
      probe: {
        chaincode: probe,
        endorsement: "AND('Org1MSP.peer','Org2MSP.peer')",
        collections: [{ name: 'prices', policy: "OR('Org1MSP.member')" }],
      },
      faulty: { chaincode: faulty },
    },
    limits: { concurrentGatewayCalls: GATEWAY_CALLS },
  })
  services = await serveFabric(network)
  client = new grpc.Client(services.address('peer0.org1')!, grpc.credentials.createInsecure())
})
afterAll(async () => {
  client.close()
  await services.stop()
  await network.stop()
})

function gateway(options: Partial<ConnectOptions> = {}) {
  const { mspId, certificate, privateKey } = network.organization('Org1').identity('client')
  const signer = signers.newPrivateKeySigner(createPrivateKey(privateKey))
  return connect({ client, identity: { mspId, credentials: Buffer.from(certificate) }, signer, ...options })
}
const contract = (name = 'probe', channel = 'main', options = {}) => gateway(options).getNetwork(channel).getContract(name)
const withOtherKey = () =>
  contract('probe', 'main', {
    signer: signers.newPrivateKeySigner(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey),
  })
const withForeignCertificate = () => {
  const credentials = Buffer.from(network.organization('Org2').identity('client').certificate)
  return contract('probe', 'main', { identity: { mspId: 'Org1MSP', credentials } })
}

/** Expects a status, the start of its message, and the start of the message of each organization's node. */
async function expectStatus(work: Promise<unknown>, code: number, message: string, details?: Record<string, string>) {
  const error = await work.then(
    () => expect.unreachable('the call succeeded'),
    (thrown: GatewayError) => thrown,
  )
  expect([error.code, error.cause.details.slice(0, message.length)]).toEqual([code, message])
  if (details === undefined) return
  const starts = Object.values(details)
  expect(error.details.map((each, i) => ({ ...each, message: each.message.slice(0, starts[i]?.length) }))).toEqual(
    Object.entries(details).map(([name, start]) => ({
      address: services.address(name === 'Orderer' ? 'orderer0.orderer' : `peer0.${name.toLowerCase()}`),
      mspId: `${name}MSP`,
      message: start,
    })),
  )
}

const REFUSAL = 'chaincode response 500, not on this peer'
const BAD_SIGNATURE = 'error validating proposal: access denied: channel [main] creator org [Org1MSP]'
const BAD_CREATOR = 'error validating proposal: access denied: channel [main] creator org unknown, creator is malformed'

describe('Evaluate', () => {
  const RETURNED = 'evaluate call to endorser returned error: '

  it('reports a refusal by the chaincode, and does not fail over', () =>
    expectStatus(contract().evaluateTransaction('write', 'Org1MSP'), UNKNOWN, RETURNED + REFUSAL, { Org1: REFUSAL }))

  it('reports a bad signature and a bad creator', async () => {
    await expectStatus(withOtherKey().evaluateTransaction('write'), FAILED_PRECONDITION, RETURNED + BAD_SIGNATURE, {
      Org1: BAD_SIGNATURE,
    })
    await expectStatus(withForeignCertificate().evaluateTransaction('write'), FAILED_PRECONDITION, RETURNED + BAD_CREATOR, {
      Org1: BAD_CREATOR,
    })
  })

  it('fails over when a peer cannot run the chaincode, but not with transient data', async () => {
    expect(Buffer.from(await contract('faulty').evaluateTransaction('Org1MSP')).toString()).toBe('Org2MSP')
    const message = `failed to evaluate transaction, ${SEE_DETAILS}`
    const detail = 'error in simulation: '
    await expectStatus(contract('faulty').evaluateTransaction('Org1MSP Org2MSP'), ABORTED, message, {
      Org1: detail,
      Org2: detail,
    })
    await expectStatus(contract('faulty').evaluate('Org1MSP', { transientData }), ABORTED, message, {
      Org1: detail,
    })
  })

  it('reports an unknown chaincode, channel or organization', async () => {
    const noPeers = (name: string) => `no peers available to evaluate chaincode ${name} in channel main`
    await expectStatus(contract('absent').evaluateTransaction('any'), FAILED_PRECONDITION, noPeers('absent'))
    await expectStatus(
      contract().evaluate('write', { endorsingOrganizations: ['Org9MSP'] }),
      FAILED_PRECONDITION,
      noPeers('probe'),
    )
    await expectStatus(
      contract('absent').evaluate('any', { transientData }),
      FAILED_PRECONDITION,
      `no endorsers found in the gateway's organization; retry specifying target organization(s) to protect transient data: ${noPeers('absent')}`,
    )
    await expectStatus(
      contract('probe', 'absent').evaluateTransaction('any'),
      UNAVAILABLE,
      'failed to get config for channel [absent]',
    )
  })

  it('rejects calls over the configured concurrency limit', async () => {
    const holding = Array.from({ length: GATEWAY_CALLS }, () => contract().evaluateTransaction('hold'))
    await expect.poll(() => held.length).toBe(GATEWAY_CALLS)
    const message = `too many requests for /gateway.Gateway, exceeding concurrency limit (${GATEWAY_CALLS})`
    await expectStatus(contract().evaluateTransaction('write'), UNKNOWN, message)
    for (const release of held) release()
    await Promise.all(holding)
  })
})

describe('Endorse', () => {
  const FIRST = `failed to endorse transaction, ${SEE_DETAILS}`
  const OTHERS = `failed to collect enough transaction endorsements, ${SEE_DETAILS}`

  it('distinguishes a refusal by the first endorser from one by another', async () => {
    await expectStatus(contract().submitTransaction('write', 'Org1MSP Org2MSP'), ABORTED, FIRST, { Org1: REFUSAL })
    await expectStatus(contract().submitTransaction('write', 'Org2MSP'), ABORTED, OTHERS, { Org2: REFUSAL })
    const named = { arguments: ['Org1MSP'], endorsingOrganizations: ['Org1MSP'] }
    await expectStatus(contract().submit('write', named), ABORTED, OTHERS, { Org1: REFUSAL })
  })

  it('reports a needed peer that is overloaded as unavailable', async () => {
    const limits = { concurrentEndorsements: 1 }
    await using small = await createNetwork({
      organizations: ['Org1', 'Org2'],
      chaincodes: { probe: { chaincode: probe } },
      limits,
    })
    await using served = await serveFabric(small)
    const to = new grpc.Client(served.address('peer0.org1')!, grpc.credentials.createInsecure())
    const { mspId, certificate, privateKey } = small.organization('Org1').identity('client')
    const signer = signers.newPrivateKeySigner(createPrivateKey(privateKey))
    const busy = contract('probe', 'main', { client: to, identity: { mspId, credentials: Buffer.from(certificate) }, signer })
    held.length = 0
    const holding = small.gateway('Org2').contract('probe').evaluate('hold')
    await expect.poll(() => held.length).toBe(1)
    await expectStatus(busy.submitTransaction('write'), UNAVAILABLE, OTHERS)
    held[0]!()
    await holding
    await busy.submitTransaction('write')
    to.close()
  })

  it('reports results that differ, and explains the difference', () =>
    expectStatus(contract().submitTransaction('differ'), ABORTED, OTHERS, {
      Org2: 'ProposalResponsePayloads do not match: endorsers of',
    }))

  it('reports a bad signature and a duplicate transaction', async () => {
    await expectStatus(withOtherKey().submitTransaction('write'), ABORTED, FIRST, { Org1: BAD_SIGNATURE })
    const proposal = contract().newProposal('write')
    await (await (await proposal.endorse()).submit()).getStatus()
    const duplicate = `duplicate transaction found [${proposal.getTransactionId()}]. Creator [0a074f7267314d5350`
    await expectStatus(proposal.endorse(), ABORTED, FIRST, { Org1: duplicate })
  })

  it.each([
    ['absent', 'main'],
    ['probe', 'absent'],
  ])('reports the unknown chaincode %s on %s', async (name, channel) => {
    const unknown = contract(name, channel)
    const noMetadata = `${NO_PLAN}: No metadata was found for chaincode ${name} in channel ${channel}`
    await expectStatus(unknown.submitTransaction('any'), FAILED_PRECONDITION, noMetadata)
    await expectStatus(
      unknown.submit('any', { transientData }),
      FAILED_PRECONDITION,
      "no endorsers found in the gateway's organization; retry specifying endorsing organization(s) to protect transient data",
    )
    const named = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
    await expectStatus(
      unknown.submit('any', named),
      UNAVAILABLE,
      'failed to find any endorsing peers for org(s): Org1MSP, Org2MSP',
    )
  })

  it('protects transient data from a needed organization that is not a member of the collection', () =>
    expectStatus(
      contract().submit('quote', { transientData }),
      FAILED_PRECONDITION,
      'requires endorsement from organisation(s) that are not in the distribution policy of the private data collection(s): [prices]',
    ))

  it('lists the named organizations that have no peer', () =>
    expectStatus(
      contract().submit('write', { endorsingOrganizations: ['Org8MSP', 'Org1MSP', 'Org9MSP'] }),
      UNAVAILABLE,
      'failed to find any endorsing peers for org(s): Org8MSP, Org9MSP',
    ))

  it('reports that the live peers cannot satisfy the policy, and names the missing one', async () => {
    await network.peer('peer0.org2').stop()
    const failing = contract().submitTransaction('write')
    await expectStatus(failing, FAILED_PRECONDITION, `${NO_PLAN}: no peer combination can satisfy the endorsement policy`)
    await expect(failing).rejects.toThrow('without peer0.org2')
    await network.peer('peer0.org2').start()
  })
})

describe('CommitStatus and ChaincodeEvents', () => {
  const DENIED = 'failed evaluating policy on signed data during check policy'

  it('deny a request with a bad signature', async () => {
    const commit = await (await contract().newProposal('write').endorse()).submit()
    await expectStatus(gateway().newSignedCommit(commit.getBytes(), randomBytes(70)).getStatus(), PERMISSION_DENIED, DENIED)
  })

  it('deny a request for an unknown channel', async () => {
    const events = await gateway().getNetwork('absent').getChaincodeEvents('probe')
    await expectStatus(events[Symbol.asyncIterator]().next(), PERMISSION_DENIED, DENIED)
  })
})

describe('Submit', () => {
  it("reports the orderer's rejection with its status", async () => {
    const transaction = await contract().newProposal('write').endorse()
    const forged = gateway().newSignedTransaction(transaction.getBytes(), randomBytes(70))
    const message = 'received unsuccessful response from orderer: status=FORBIDDEN, info='
    await expectStatus(forged.submit(), ABORTED, message, { Orderer: '' })
  })

  it('reports that no orderer is running', async () => {
    const transaction = await contract().newProposal('write').endorse()
    await network.orderer('orderer0.orderer').stop()
    await expectStatus(transaction.submit(), UNAVAILABLE, 'no orderers could successfully process transaction')
  })
})
