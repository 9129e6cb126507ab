import { ChaincodeData, ChaincodeQueryResponse } from '@heddle/api/model'
import { expect, it } from 'vitest'
import { fakeConfig, fakeMembership, identityBytes, testPeer } from '../../../test/support/endorse/endorsement.fixture.ts'
import { LegacyChaincode } from './legacy-chaincode.ts'

/** More than one batch of a range query. */
const definitions = Array.from({ length: 101 }, (_, i) => ({ name: `cc${100 + i}`, version: '1', escc: 'escc', vscc: 'vscc' }))

async function ask(call: string, { acls = {}, channel = 'ch', user = 'user.reader' } = {}) {
  const peer = testPeer({
    systemChaincodes: [new LegacyChaincode()],
    config: fakeConfig(['Org1MSP'], acls),
    localMembership: () => fakeMembership(['Org1MSP']),
    otherChannels: [{ ...testPeer().channel, name: 'open' }],
  })
  peer.commit(
    definitions.map((each) => ({ namespace: 'lscc', key: each.name, value: ChaincodeData.encode(each), metadata: undefined })),
  )
  peer.put('lscc', { 'cc100~collection': 'collections' })
  return (await peer.invoke({ channel, chaincode: 'lscc', args: call.split(' '), creator: identityBytes('Org1MSP', user) }))
    .response!
}

it('returns the definitions of the legacy lifecycle', async () => {
  expect(ChaincodeQueryResponse.decode((await ask('getchaincodes')).payload).chaincodes).toMatchObject(definitions)
  expect(ChaincodeData.decode((await ask('GetChaincodeData ch cc100')).payload)).toMatchObject(definitions[0]!)
  expect(Buffer.from((await ask('getid ch cc100')).payload).toString()).toBe('cc100')
  expect(Buffer.from((await ask('GetCollectionsConfig cc100')).payload).toString()).toBe('collections')
  expect(await ask('GetInstalledChaincodes', { channel: '', user: 'user.admin' })).toMatchObject({ status: 200 })
})

it.each([
  ['getid ch other', {}, "could not find chaincode with name 'other'"],
  ['getccdata ch cc100~collection', {}, 'could not find chaincode'],
  ['getdepspec ch cc100', {}, 'invalid deployment spec'],
  ['getcollectionsconfig cc101', {}, 'collections config not defined for chaincode cc101'],
  ['getid ch', {}, 'invalid number of arguments to lscc: 2'],
  ['start', {}, 'invalid function to lscc: start'],
  ['deploy ch spec', {}, 'read-only'],
  ['GetInstalledChaincodes', {}, 'access denied'],
  ['getid ch cc100', { channel: '' }, 'access denied'],
  ['getid open cc100', { acls: { 'lscc/ChaincodeExists': '/Channel/Application/Nobody' } }, 'access denied'],
])('refuses %s with %j', async (call, options, message) => {
  expect(await ask(call, options)).toMatchObject({ status: 500, message: expect.stringContaining(message) })
})
