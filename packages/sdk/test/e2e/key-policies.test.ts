import { CombinedPrincipal, type MSPPrincipal, MSPRole, SerializedIdentity, SignaturePolicyEnvelope } from '@heddle/api/model'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const chaincode = defineChaincode({
  async assign(stub, key = '', ...policies) {
    for (const [index, policy] of policies.entries()) {
      await stub.putState(key + (index || ''), 'new')
      // The refusal does not depend on the chaincode's handling of errors.
      await stub.setStateValidationParameter(key + (index || ''), Buffer.from(policy, 'base64')).catch(() => {})
    }
  },
  async assignPrivate(stub, policy = '') {
    await stub.putPrivateData('deals', 'hidden-name', 'new')
    await stub.setPrivateDataValidationParameter('deals', 'hidden-name', Buffer.from(policy, 'base64'))
  },
  write: (stub, key = '') => stub.putState(key, 'changed'),
  writePrivate: (stub) => stub.putPrivateData('deals', 'hidden-name', 'changed'),
})

const base64 = (bytes: Uint8Array | string) => Buffer.from(bytes).toString('base64')
const policy = (text: string) => base64(SignaturePolicyEnvelope.encode(parseSignaturePolicy(text)))
const signedBy = (principal: MSPPrincipal, times = 1) => {
  const rules = Array.from({ length: times }, () => ({ signedBy: 0 }))
  return base64(SignaturePolicyEnvelope.encode({ identities: [principal], rule: { nOutOf: { n: 1, rules } } }))
}
const member = (mspIdentifier: string) => ({ principalClassification: 0, principal: MSPRole.encode({ mspIdentifier }) })
const combined = (...principals: MSPPrincipal[]) => ({
  principalClassification: 4,
  principal: CombinedPrincipal.encode({ principals }),
})
const identity = (principal: Uint8Array) => ({ principalClassification: 2, principal })

let network: Network
beforeAll(async () => {
  const collections = [{ name: 'deals', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }]
  network = await createNetwork({
    organizations: ['Org1', 'Org2', 'Org3', { name: 'Org4', peers: 0 }],
    chaincodes: {
      lots: { chaincode, collections, endorsement: "OR('Org1MSP.peer')" },
      most: { chaincode },
      stuck: { chaincode, endorsement: "AND('Org1MSP.peer', 'Org4MSP.peer')" },
    },
  })
})
afterAll(() => network.stop())

const contract = (name = 'lots') => network.gateway('Org1').contract(name)
const messageOf = (call: Promise<unknown>) =>
  call.then(
    () => 'it succeeded',
    (error: Error) => error.message,
  )
const ONLY_ORG1 = { endorsingOrganizations: ['Org1MSP'] }

describe('a new key-level policy', () => {
  it.each([
    ['text', base64("OR('Org2MSP.peer')"), 'cannot be used'],
    ['no rule', base64(SignaturePolicyEnvelope.encode({ version: 1 })), 'a rule of the policy is empty'],
    ["an organization's name", policy("AND('Org1MSP.peer', 'Org2.peer')"), "did you mean 'Org2MSP'?"],
    ['the organization of the orderers', policy("OR('OrdererMSP.member')"), '"OrdererMSP" is not the MSP ID of an application'],
    ['an administrator', policy("OR('Org1MSP.admin')"), 'no peer can sign as Org1MSP.admin'],
    ['too high a threshold', policy("OutOf(2, 'Org1MSP.peer')"), 'requires more of its rules'],
    ['a member of two organizations', signedBy(combined(member('Org1MSP'), member('Org2MSP'))), 'can never be satisfied'],
    ['a bad certificate', signedBy(identity(SerializedIdentity.encode({ mspid: 'Org1MSP' }))), 'can never be satisfied'],
    [
      'many rules for a principal with too many parts',
      signedBy(combined(...Array(5_000).fill(member('Org1MSP'))), 15_000),
      'never',
    ],
  ])('is refused with %s', async (_what, bytes, reason) => {
    const error = await contract()
      .submit('assign', 'refused', bytes)
      .catch((thrown) => thrown)
    expect(error).toMatchObject({ code: 'ENDORSE_REFUSED', data: { details: [{ code: 'ENDORSER_BAD_KEY_POLICY' }] } })
    expect(error.message).toContain('the new endorsement policy of key "refused" of lots')
    expect(error.message).toContain(reason)
  })

  it('is accepted if one alternative can be satisfied, and can be removed', async () => {
    await contract().submit('assign', 'open', policy("OR('Later.peer', 'Org2MSP.member')"))
    await contract().submit('assign', 'open', '')
    await contract().submit('write', 'open', ONLY_ORG1)
  })

  it('counts toward a limit only once for all keys that get it', async () => {
    const large = (name: string) =>
      base64(
        SignaturePolicyEnvelope.encode({ identities: [member('Org1MSP'), member(name.repeat(120_000))], rule: { signedBy: 0 } }),
      )
    await contract().submit('assign', 'same', ...'aaaaa'.split('').map(large))
    expect(await messageOf(contract().submit('assign', 'large', ...'abcde'.split('').map(large)))).toContain(
      '"large4" of lots is too large',
    )
  })

  it('is refused if it would make later writes to its key too expensive', async () => {
    await expect(contract().submit('assign', 'huge', signedBy(member('m'.repeat(200_000))))).rejects.toMatchObject({
      data: { largestPart: 'metadata' },
      message: expect.stringContaining('give each key a smaller endorsement policy'),
    })
  })

  it('is refused for a private key, without its name', async () => {
    expect(await messageOf(contract().submit('assignPrivate', policy("OR('Org2.peer')")))).toMatch(
      /^\S+ the new endorsement policy of a private key in collection deals of lots can never be satisfied/,
    )
  })
})

describe('missing endorsers', () => {
  it('are named if no peers can satisfy the policy of a chaincode or a key', async () => {
    expect(await messageOf(contract('stuck').submit('write', 'k'))).toMatch(
      /policy of stuck: it lacks endorsements from Org4MSP.peer$/,
    )
    await contract().submit('assign', 'far', policy("AND('Org2MSP.peer', 'Org4MSP.peer')"))
    expect(await messageOf(contract().submit('write', 'far'))).toMatch(
      /policy of key "far" of lots: it lacks endorsements from Org4MSP.peer$/,
    )
  })

  it('are named if the client chose too few', async () => {
    expect(await messageOf(contract('most').submit('write', 'k', ONLY_ORG1))).toMatch(
      /FAILURE: the endorsement policy of most is not satisfied: it lacks endorsements from 2 of \(Org2MSP.peer, Org3MSP.peer, Org4MSP.peer\)$/,
    )
    await contract().submit('assign', 'L1', policy("AND('Org1MSP.peer', 'Org2MSP.peer')"))
    expect(await (await contract().submitAsync('write', 'L1', ONLY_ORG1)).getStatus()).toMatchObject({
      status: 'ENDORSEMENT_POLICY_FAILURE',
      reason: 'the endorsement policy of key "L1" of lots is not satisfied: it lacks endorsements from Org2MSP.peer',
    })
  })

  it('are named for a private key, without its name', async () => {
    await contract().submit('assignPrivate', policy("OR('Org4MSP.peer')"))
    const expected =
      /policy of a private key in collection deals of lots( is not satisfied)?: it lacks endorsements from Org4MSP.peer$/
    expect(await messageOf(contract().submit('writePrivate'))).toMatch(expected)
    expect(await messageOf(contract().submit('writePrivate', ONLY_ORG1))).toMatch(expected)
  })
})
