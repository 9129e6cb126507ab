import { hashedKey, hashedNamespace } from '@heddle/api/internal/model/namespace'
import { KVMetadataWrite, SignaturePolicyEnvelope } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { object, signedProposal, type TestPeer, testPeer } from '../../test/support/endorse/endorsement.fixture.ts'
import { parseSignaturePolicy } from '../channel/policy/policy-text.ts'
import { interestOf } from './interest.ts'

interface Stub {
  getArgs(): string[]
  getState(key: string): Promise<Uint8Array>
  putState(key: string, value: Uint8Array): Promise<void>
  getPrivateData(collection: string, key: string): Promise<Uint8Array>
  putPrivateData(collection: string, key: string, value: string): Promise<void>
  getPrivateDataHash(collection: string, key: string): Promise<Uint8Array>
  invokeChaincode(name: string, args: string[], channel: string): Promise<unknown>
}

const OWN = '_implicit_org_Org1MSP'
const policy = parseSignaturePolicy("AND('Org1MSP.peer','Org2MSP.peer')")

/** A chaincode that executes its arguments as steps. */
const steps = object(async (stub: Stub) => {
  for (const step of stub.getArgs()) {
    const [verb, what = ''] = step.split(' ')
    if (verb === 'put') await stub.putState(what, Buffer.from('1'))
    if (verb === 'get') await stub.getState(what)
    if (verb === 'hash') await stub.getPrivateDataHash(OWN, what)
    if (verb === 'pvtget') await stub.getPrivateData(OWN, what)
    if (verb === 'pvtput') await stub.putPrivateData(OWN, what, '1')
    if (verb === 'call') await stub.invokeChaincode('other', ['get x'], '')
    if (verb === 'fail') throw new Error('no')
  }
})

async function peerWithPolicy(): Promise<TestPeer> {
  const peer = testPeer()
  await peer.define('cc', steps)
  await peer.define('other', steps)
  const metadata = KVMetadataWrite.encode({
    entries: [{ name: 'VALIDATION_PARAMETER', value: SignaturePolicyEnvelope.encode(policy) }],
  })
  const garbage = KVMetadataWrite.encode({ entries: [{ name: 'VALIDATION_PARAMETER', value: Uint8Array.of(0xff) }] })
  const removed = KVMetadataWrite.encode({ entries: [{ name: 'VALIDATION_PARAMETER' }] })
  const value = Buffer.from('0')
  peer.commit([
    { namespace: 'cc', key: 'guarded', value, metadata },
    { namespace: hashedNamespace('cc', OWN), key: hashedKey('guarded'), value, metadata },
    { namespace: 'cc', key: 'released', value, metadata: removed },
    { namespace: 'cc', key: 'malformed', value, metadata: garbage },
  ])
  return peer
}

const plain = { name: 'cc', collectionNames: [], keyPolicies: [], disregardNamespacePolicy: false, noPrivateReads: false }

describe('the chaincode interest of a transaction', () => {
  it.each<[string, string[], object[]]>([
    ['a write needs the chaincode’s policy', ['put a'], [plain]],
    ['a read needs it too', ['get a'], [plain]],
    [
      'a write to a key with a policy needs only that policy',
      ['put guarded'],
      [{ ...plain, keyPolicies: [policy], disregardNamespacePolicy: true }],
    ],
    ['writes of both kinds need both policies', ['put guarded', 'put a'], [{ ...plain, keyPolicies: [policy] }]],
    ['a read of a key with a policy does not count', ['get guarded', 'put a'], [plain]],
    ['a key whose policy was removed needs the chaincode’s', ['put released'], [plain]],
    ['a malformed key-level policy is ignored', ['put malformed'], [plain]],
    ['a chaincode that is called counts', ['put a', 'call'], [plain, { ...plain, name: 'other' }]],
    [
      'a read of a private value needs the members of its collection',
      ['pvtget k'],
      [plain, { ...plain, collectionNames: [OWN] }],
    ],
    ['a read of its hash does not', ['hash k'], [plain]],
    ['a private write needs only its collection', ['pvtput k'], [{ ...plain, collectionNames: [OWN], noPrivateReads: true }]],
    ['a private read and write need only the members', ['pvtget k', 'pvtput k'], [{ ...plain, collectionNames: [OWN] }]],
    [
      'a write to a private key with a policy needs only that policy',
      ['pvtput guarded'],
      [{ ...plain, keyPolicies: [policy], disregardNamespacePolicy: true }],
    ],
  ])('%s', async (_name, args, expected) => {
    const peer = await peerWithPolicy()
    const { interest } = await peer.endorser.processProposal(signedProposal({ args }), { interest: true })
    expect(interest?.chaincodes).toMatchObject(expected)
    expect(interest?.chaincodes).toHaveLength(expected.length)
  })

  it('is returned on request, for endorsed responses and chaincode errors', async () => {
    const peer = await peerWithPolicy()
    expect((await peer.endorser.processProposal(signedProposal({ args: ['put a'] }))).interest).toBeUndefined()
    const failed = await peer.endorser.processProposal(signedProposal({ args: ['put a', 'fail'] }), { interest: true })
    expect(failed.response?.status).toBe(500)
    expect(failed.interest?.chaincodes).toMatchObject([plain])
    const evaluated = await peer.endorser.processProposal(signedProposal({ args: ['put a'] }), { evaluate: true, interest: true })
    expect(evaluated.interest).toBeUndefined()
  })
})

it('leaves no unhandled rejection when one read rejects and the next one throws', async () => {
  const read = (_namespace: string, key: string) => {
    if (key === 'a') return Promise.reject(new Error('rejected'))
    throw new Error('thrown')
  }
  expect(() => interestOf([{ namespace: 'cc', written: ['a', 'b'], collections: [] }], () => false, read)).toThrow('thrown')
  await new Promise(setImmediate)
})
