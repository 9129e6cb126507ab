import { utf8Bytes } from '@heddle/api/ledger'
import {
  ChaincodeData,
  ChaincodeDeploymentSpec,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChaincodeSpecType,
  CollectionConfigPackage,
} from '@heddle/api/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { setCapabilities } from '../../../sdk/src/channel-config/edit-config.ts'
import { admin1, plainChannel } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../test/support/channel/plain-identity.fixture.ts'
import {
  client,
  outsider,
  peer1,
  peer2,
  TestLedger,
  type TransactionOptions,
  transaction,
} from '../../test/support/validate/test-ledger.fixture.ts'
import { channelConfigFrom } from '../channel/config/load-config.ts'
import { parseSignaturePolicy } from '../channel/policy/policy-text.ts'

// Every expected code is that of a Fabric peer on a channel with application capability V1_4_2.

const ADMINS = "OR('Org1MSP.admin', 'Org2MSP.admin')"
const EITHER = "OR('Org1MSP.peer', 'Org2MSP.peer')"

interface Deployment {
  call?: string
  name?: string
  version?: string
  type?: number
  /** The instantiation policy. */
  policy?: string | undefined
  /** The `blockToLive` of each collection. */
  collections?: Record<string, number>
  /** The member policy of the collections. */
  members?: string
  args?: (args: Uint8Array[]) => Uint8Array[]
  data?: object
  writes?: { key: string; value: Uint8Array }[]
  elsewhere?: Record<string, object>
  options?: TransactionOptions
}

/** Builds a call of `lscc` as in Fabric 1.4, created by an administrator and endorsed by one peer. */
function deploy(deployment: Deployment = {}): Promise<Uint8Array> {
  const { call = 'deploy', name = 'cc', version = '1', type = ChaincodeSpecType.GOLANG, collections, writes = [] } = deployment
  const policy = 'policy' in deployment ? deployment.policy : ADMINS
  const definition = ChaincodeData.encode({
    name,
    version,
    escc: 'escc',
    vscc: 'vscc',
    policy: parseSignaturePolicy(EITHER),
    instantiationPolicy: policy === undefined ? undefined : parseSignaturePolicy(policy),
    ...deployment.data,
  })
  const spec = ChaincodeDeploymentSpec.encode({ chaincodeSpec: { type, chaincodeId: { name, version } } })
  const args = [utf8Bytes(call), utf8Bytes('trade'), spec, new Uint8Array(0), utf8Bytes('escc'), utf8Bytes('vscc')]
  const lsccWrites = [{ key: name, value: definition }, ...writes]
  if (collections !== undefined) {
    const members = { signaturePolicy: parseSignaturePolicy(deployment.members ?? "OR('Org1MSP.member')") }
    const config = Object.entries(collections).map(([collection, blockToLive]) => ({
      staticCollectionConfig: { name: collection, blockToLive, memberOrgsPolicy: members, maximumPeerCount: 1 },
    }))
    args.push(CollectionConfigPackage.encode({ config }))
    lsccWrites.push({ key: `${name}~collection`, value: args[6]! })
  }
  const input = ChaincodeInvocationSpec.encode({ chaincodeSpec: { input: { args: deployment.args?.(args) ?? args } } })
  return transaction(
    { lscc: { kv: { writes: lsccWrites } }, ...deployment.elsewhere },
    {
      chaincode: 'lscc',
      creator: admin1,
      endorsers: [peer1],
      proposal: ChaincodeProposalPayload.encode({ input }),
      ...deployment.options,
    },
  )
}

const put = { cc: { writes: { k: 'v' } } }
const call = (options: TransactionOptions = {}, plan: object = put) =>
  transaction(plan as typeof put, { endorsers: [peer1], ...options })

let ledger: TestLedger

function atCapability(name: string) {
  const channel = plainChannel()
  return channelConfigFrom(channel.channel, setCapabilities(channel.config, 'application', [name]), plainProvider)
}

beforeEach(() => {
  ledger = new TestLedger({ definitions: {}, config: atCapability('V1_4_2') })
})

describe('before capability V2_0, a chaincode is deployed', () => {
  it('by a creator that satisfies its instantiation policy, with the endorsement of any member', async () => {
    expect(await ledger.codes(deploy({ options: { creator: client } }))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
    expect(await ledger.codes(deploy({ options: { endorsers: [outsider] } }))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
    expect(await ledger.codes(deploy())).toEqual(['VALID'])
    expect(await ledger.codes(deploy())).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
    expect(await ledger.codes(call())).toEqual(['VALID'])
  })

  it.each<[string, Deployment]>([
    ['three arguments', { args: (args) => args.slice(0, 3) }],
    ['an empty argument for collections', { args: (args) => [...args, new Uint8Array(0)] }],
    ['metadata elsewhere', { elsewhere: { other: { metadata: { k: EITHER } } } }],
    ['its own first keys', { elsewhere: { cc: { writes: { k: 'v' } } } }],
    ['collections', { collections: { a: 0, b: 3 } }],
  ])('with %s', async (_, deployment) => {
    expect(await ledger.codes(deploy(deployment))).toEqual(['VALID'])
  })

  it.each<[string, Deployment]>([
    ['another function', { call: 'install' }],
    ['an upgrade of an undefined chaincode', { call: 'upgrade' }],
    ['a name with a dot', { name: 'a.b' }],
    ['the name of a system chaincode', { name: 'qscc' }],
    ['a version with a space', { version: '1 0' }],
    ['an unknown type', { type: 77 }],
    ['two arguments', { args: (args) => args.slice(0, 2) }],
    ['eight arguments', { args: (args) => [...args, new Uint8Array(0), new Uint8Array(1)] }],
    ['collections that it does not write', { args: (args) => [...args, utf8Bytes('x')] }],
    ['another name in its definition', { data: { name: 'other' } }],
    ['another version in its definition', { data: { version: '7' } }],
    ['no instantiation policy', { policy: undefined }],
    ['a second key', { writes: [{ key: 'other', value: utf8Bytes('x') }] }],
    ['writes elsewhere', { elsewhere: { other: { writes: { k: 'v' } } } }],
    ['a collection with an invalid name', { collections: { 'a b': 0 } }],
    [
      'a collection whose member policy is not an OR',
      { collections: { a: 0 }, members: "AND('Org1MSP.member', 'Org2MSP.member')" },
    ],
  ])('but not with %s', async (_, deployment) => {
    expect(await ledger.codes(deploy(deployment))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
  })
})

describe('before capability V2_0, an upgrade', () => {
  const upgrade = (version: string, more: Deployment = {}) => deploy({ call: 'upgrade', version, ...more })

  it('invalidates the calls in its block and the earlier upgrades', async () => {
    await ledger.add(deploy())
    const conflict = 'CHAINCODE_VERSION_CONFLICT'
    expect(await ledger.codes(call(), upgrade('2'), call(), upgrade('3'))).toEqual([conflict, conflict, conflict, 'VALID'])
    expect(await ledger.codes(call({ version: '2' }), call({ version: '3' }))).toEqual(['EXPIRED_CHAINCODE', 'VALID'])
    expect(await ledger.codes(upgrade('4', { type: ChaincodeSpecType.NODE }), call({ version: '3' }))).toEqual(['VALID', 'VALID'])
  })

  it('needs a new version, and must satisfy both the old and the new instantiation policy', async () => {
    await ledger.add(deploy())
    for (const refused of [upgrade('1'), upgrade('2', { policy: "OR('Org2MSP.admin')" })])
      expect(await ledger.codes(refused)).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
  })

  it('must retain the collections and their blockToLive', async () => {
    await ledger.add(deploy({ collections: { a: 3 } }))
    for (const collections of [{ b: 3 }, { a: 4 }])
      expect(await ledger.codes(upgrade('2', { collections }))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
    expect(await ledger.codes(upgrade('2', { collections: { b: 0, a: 3 } }))).toEqual(['VALID'])
  })
})

it('before capability V2_0, transactions get the legacy validation codes', async () => {
  await ledger.add(deploy())
  const to = (name: string) => call({}, { [name]: { writes: { k: 'v' } } })
  const codes = await ledger.codes(
    ...[call({ version: '0.9' }), call({ version: '' }), call({ chaincode: 'missing' }), to('lscc'), to('cscc'), to('qscc')],
    ...[to('_lifecycle'), call({ endorsers: [client] }), call({ chaincode: 'qscc' }, {}), call({ chaincode: 'vscc' }, {})],
  )
  expect(codes).toEqual([
    ...['EXPIRED_CHAINCODE', 'INVALID_OTHER_REASON', 'INVALID_OTHER_REASON', 'ILLEGAL_WRITESET', 'ILLEGAL_WRITESET', 'VALID'],
    ...['INVALID_OTHER_REASON', 'ENDORSEMENT_POLICY_FAILURE', 'VALID', 'ILLEGAL_WRITESET'],
  ])
})

it('from capability V2_0 on, legacy chaincodes still run, but lscc cannot deploy', async () => {
  await ledger.add(deploy())
  ledger.config = atCapability('V2_0')
  expect(await ledger.codes(call({ version: 'any' }), call({ endorsers: [client] }), deploy({ name: 'other' }))).toEqual([
    'VALID',
    'ENDORSEMENT_POLICY_FAILURE',
    'INVALID_CHAINCODE',
  ])
  expect(await ledger.codes(call({ endorsers: [peer2] }))).toEqual(['VALID'])
})
