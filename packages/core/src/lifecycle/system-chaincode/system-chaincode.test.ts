import { gzipSync } from 'node:zlib'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Block } from '@heddle/api/ledger'
import { privateNamespace } from '@heddle/api/ledger'
import type { ProposalResponse } from '@heddle/api/model'
import {
  ApproveChaincodeDefinitionForMyOrgArgs,
  BlockchainInfo,
  ChannelQueryResponse,
  CheckCommitReadinessResult,
  CommitChaincodeDefinitionArgs,
  GetInstalledChaincodePackageArgs,
  GetInstalledChaincodePackageResult,
  HashedRWSet,
  InstallChaincodeArgs,
  InstallChaincodeResult,
  KVRWSet,
  ProcessedTransaction,
  QueryApprovedChaincodeDefinitionArgs,
  QueryApprovedChaincodeDefinitionResult,
  QueryApprovedChaincodeDefinitionsResult,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryChaincodeDefinitionsResult,
  QueryInstalledChaincodeArgs,
  QueryInstalledChaincodeResult,
  QueryInstalledChaincodesResult,
  sha256Hex,
  TxReadWriteSet,
} from '@heddle/api/model'
import type { StateWrite } from '@heddle/api/state-db'
import { noMetrics, silentLogger } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'
import {
  actionOf,
  fakeConfig,
  fakeMembership,
  fakeProvider,
  fakeSignature,
  identityBytes,
  NOW,
  object,
  signedProposal,
  type TestPeer,
  testPeer,
  vectorBlock,
} from '../../../test/support/endorse/endorsement.fixture.ts'
import { chaincodePackage, tar } from '../../../test/support/lifecycle/packages/package.fixture.ts'
import { Endorser } from '../../endorse/endorser.ts'
import type { EndorserChannel } from '../../endorse/endorser-channel.ts'
import { ConfigChaincode } from '../../node/peer/system-chaincode/config-chaincode.ts'
import { LedgerChaincode } from '../../node/peer/system-chaincode/ledger-chaincode.ts'
import { packageReferences } from '../packages/package-references.ts'
import { PackageRegistry } from '../packages/package-registry.ts'
import { PackageStore } from '../packages/package-store.ts'
import { LifecycleChaincode } from './lifecycle-chaincode.ts'

const admin = identityBytes('Org1MSP', 'user.admin')
const adminOf2 = identityBytes('Org2MSP', 'user.admin')

function lifecyclePeer(mspId = 'Org1MSP', packages = new PackageRegistry(new PackageStore(memoryDisk()))): TestPeer {
  return testPeer({
    mspId,
    systemChaincodes: [new LifecycleChaincode(mspId, packages)],
    localMembership: () => fakeMembership([mspId]),
  })
}

const call = (peer: TestPeer, name: string, args: Uint8Array, creator = admin): Promise<ProposalResponse> =>
  peer.invoke({ chaincode: '_lifecycle', args: [name, args], creator })

const install = (peer: TestPeer, bytes: Uint8Array, creator = admin): Promise<ProposalResponse> =>
  peer.invoke({
    channel: '',
    chaincode: '_lifecycle',
    args: ['InstallChaincode', InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes })],
    creator,
  })

const installed = async (peer: TestPeer, name: string, args: string | Uint8Array) =>
  (await peer.invoke({ channel: '', chaincode: '_lifecycle', args: [name, args], creator: admin })).response!

const definition = (more: Partial<Parameters<typeof CommitChaincodeDefinitionArgs.encode>[0]> = {}): Uint8Array =>
  CommitChaincodeDefinitionArgs.encode({ sequence: 1, name: 'cc', version: '1.0', ...more })

/** Commits the writes of a response to the states of all peers, as a block would. */
function apply(response: ProposalResponse, ...peers: TestPeer[]): void {
  expect(response.response).toMatchObject({ status: 200 })
  const writes: Omit<StateWrite, 'version'>[] = []
  for (const { namespace, rwset, collectionHashedRwset } of TxReadWriteSet.decode(actionOf(response).results).nsRwset) {
    for (const { key, value, isDelete } of KVRWSet.decode(rwset).writes) {
      writes.push({ namespace, key, value: isDelete ? undefined : value, metadata: undefined })
    }
    for (const { collectionName, hashedRwset } of collectionHashedRwset) {
      for (const { keyHash, valueHash } of HashedRWSet.decode(hashedRwset).hashedWrites) {
        const key = Buffer.from(keyHash).toString('hex')
        writes.push({ namespace: hashedNamespace(namespace, collectionName), key, value: valueHash, metadata: undefined })
      }
    }
  }
  for (const peer of peers) {
    // Only the endorser has the private values.
    const values = peer.distributed.splice(0).flatMap(({ namespace, collection, rwset }) =>
      KVRWSet.decode(rwset).writes.map(({ key, value }) => ({
        namespace: privateNamespace(namespace, collection),
        key,
        value,
        metadata: undefined,
      })),
    )
    peer.commit([...writes, ...values])
  }
}

describe('_lifecycle', () => {
  it('lets two organizations approve, check, commit and query a definition, after which its chaincode runs', async () => {
    const one = lifecyclePeer('Org1MSP')
    const two = lifecyclePeer('Org2MSP')
    apply(await call(one, 'ApproveChaincodeDefinitionForMyOrg', definition()), one, two)
    const readiness = await call(one, 'CheckCommitReadiness', definition())
    expect([...CheckCommitReadinessResult.decode(readiness.response!.payload).approvals]).toEqual([
      ['Org1MSP', true],
      ['Org2MSP', false],
    ])
    apply(await call(two, 'ApproveChaincodeDefinitionForMyOrg', definition(), adminOf2), one, two)
    const committed = await Promise.all([
      call(one, 'CommitChaincodeDefinition', definition()),
      call(two, 'CommitChaincodeDefinition', definition()),
    ])
    expect(actionOf(committed[0]!).results).toEqual(actionOf(committed[1]!).results)
    apply(committed[0]!, one, two)
    const queried = await call(one, 'QueryChaincodeDefinition', QueryChaincodeDefinitionArgs.encode({ name: 'cc' }))
    expect(QueryChaincodeDefinitionResult.decode(queried.response!.payload)).toMatchObject({
      sequence: 1,
      version: '1.0',
      endorsementPlugin: 'escc',
      validationPlugin: 'vscc',
      approvals: new Map([
        ['Org1MSP', true],
        ['Org2MSP', true],
      ]),
    })
    const all = await call(one, 'QueryChaincodeDefinitions', new Uint8Array(0))
    expect(QueryChaincodeDefinitionsResult.decode(all.response!.payload).chaincodeDefinitions).toMatchObject([
      { name: 'cc', sequence: 1 },
    ])
  })

  it('names the parameters in which an approval differs', async () => {
    const peer = lifecyclePeer()
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition()), peer)
    const { response } = await call(peer, 'CheckCommitReadiness', definition({ version: '2.0' }))
    const { mismatches } = CheckCommitReadinessResult.decode(response!.payload)
    expect(mismatches.get('Org1MSP')?.items).toEqual(['EndorsementInfo'])
    expect(mismatches.get('Org2MSP')?.items).toEqual(['ChaincodeParameters'])
  })

  it("returns the approval of the peer's organization", async () => {
    const peer = lifecyclePeer()
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition()), peer)
    const { response } = await call(
      peer,
      'QueryApprovedChaincodeDefinition',
      QueryApprovedChaincodeDefinitionArgs.encode({ name: 'cc' }),
    )
    expect(QueryApprovedChaincodeDefinitionResult.decode(response!.payload)).toMatchObject({
      sequence: 1,
      version: '1.0',
      source: { unavailable: {} },
    })
  })

  it('lets a peer use an approval that another peer of its organization endorsed', async () => {
    const one = lifecyclePeer()
    const other = lifecyclePeer()
    apply(await call(one, 'ApproveChaincodeDefinitionForMyOrg', definition()), one, other)
    const again = await call(other, 'ApproveChaincodeDefinitionForMyOrg', definition())
    expect(again.response?.message).toContain('with unchanged content')
    const changed = definition({ version: '1.1' })
    const results = await Promise.all([one, other].map((peer) => call(peer, 'ApproveChaincodeDefinitionForMyOrg', changed)))
    expect(actionOf(results[1]!).results).toEqual(actionOf(results[0]!).results)
    apply(results[0]!, one, other)
    apply(await call(other, 'CommitChaincodeDefinition', changed), one, other)
    for (const args of [{ name: 'cc' }, { name: 'cc', sequence: 1 }]) {
      const query = QueryApprovedChaincodeDefinitionArgs.encode(args)
      const { response } = await call(other, 'QueryApprovedChaincodeDefinition', query)
      expect(QueryApprovedChaincodeDefinitionResult.decode(response!.payload)).toMatchObject({ sequence: 1, version: '1.1' })
    }
  })

  it('lists the approvals that a peer knows, even if another peer endorsed one that was not committed', async () => {
    const one = lifecyclePeer()
    const other = lifecyclePeer()
    const two = lifecyclePeer('Org2MSP')
    apply(await call(one, 'ApproveChaincodeDefinitionForMyOrg', definition({ version: '1.1' })), one, other, two)
    apply(await call(two, 'ApproveChaincodeDefinitionForMyOrg', definition(), adminOf2), one, other, two)
    apply(await call(two, 'CommitChaincodeDefinition', definition()), one, other, two)
    const versions = async (peer: TestPeer): Promise<string[]> => {
      const { response } = await call(peer, 'QueryApprovedChaincodeDefinitions', new Uint8Array(0))
      const { approvedChaincodeDefinitions } = QueryApprovedChaincodeDefinitionsResult.decode(response!.payload)
      return approvedChaincodeDefinitions.map(({ version }) => version)
    }
    expect([await versions(one), await versions(other)]).toEqual([['1.1'], []])
  })

  it('reports that a peer has lost the private value of its approval', async () => {
    const one = lifecyclePeer()
    const bare = lifecyclePeer()
    apply(await call(one, 'ApproveChaincodeDefinitionForMyOrg', definition()), bare)
    const query = call(bare, 'QueryApprovedChaincodeDefinition', QueryApprovedChaincodeDefinitionArgs.encode({ name: 'cc' }))
    await expect(query).rejects.toMatchObject({ code: 'PRIVATE_DATA_UNAVAILABLE' })
  })

  it.each<[string, string, Uint8Array, string]>([
    [
      'a sequence of 0',
      'ApproveChaincodeDefinitionForMyOrg',
      definition({ sequence: 0 }),
      'first definable sequence number is 1',
    ],
    [
      'a sequence that skips one',
      'ApproveChaincodeDefinitionForMyOrg',
      definition({ sequence: 2 }),
      'next available sequence number 1',
    ],
    ['a commit that is not next', 'CommitChaincodeDefinition', definition({ sequence: 2 }), 'must be sequence 1'],
    [
      'a commit that this organization did not approve',
      'CommitChaincodeDefinition',
      definition(),
      'not agreed to by this org (Org1MSP)',
    ],
    ['a bad name', 'CommitChaincodeDefinition', definition({ name: '-cc' }), 'invalid chaincode name'],
    ["a system chaincode's name", 'CommitChaincodeDefinition', definition({ name: 'qscc' }), 'system chaincode'],
    ['a bad version', 'CommitChaincodeDefinition', definition({ version: 'a/b' }), 'invalid chaincode version'],
    ['bytes that do not parse', 'CommitChaincodeDefinition', new Uint8Array([0xff]), 'failed to invoke'],
    ['an unknown function', 'Nothing', definition(), 'no such function'],
    [
      'a collection with 65 certificates as members',
      'ApproveChaincodeDefinitionForMyOrg',
      definition({
        collections: {
          config: [
            {
              staticCollectionConfig: {
                name: 'c',
                memberOrgsPolicy: {
                  signaturePolicy: {
                    identities: Array.from({ length: 65 }, (_, i) => ({
                      principalClassification: 2,
                      principal: Uint8Array.of(i),
                    })),
                  },
                },
              },
            },
          ],
        },
      }),
      'more than 64 certificates',
    ],
    [
      'a collection without a member policy',
      'CommitChaincodeDefinition',
      definition({ collections: { config: [{ staticCollectionConfig: { name: 'c' } }] } }),
      'collection member policy is not set',
    ],
  ])('rejects %s', async (_name, called, args, message) => {
    const { response, endorsement } = await call(lifecyclePeer(), called, args)
    expect(response).toMatchObject({ status: 500, message: expect.stringContaining(message) })
    expect(endorsement).toBeUndefined()
  })

  it('rejects an approval that changes nothing', async () => {
    const peer = lifecyclePeer()
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition()), peer)
    const { response } = await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition())
    expect(response).toMatchObject({ status: 500, message: expect.stringContaining('unchanged content') })
  })

  it('returns 404 for a chaincode that is not defined', async () => {
    const { response } = await call(
      lifecyclePeer(),
      'QueryChaincodeDefinition',
      QueryChaincodeDefinitionArgs.encode({ name: 'none' }),
    )
    expect(response?.status).toBe(404)
  })

  it("lets only the peer's own administrators approve", async () => {
    for (const creator of [identityBytes('Org1MSP', 'user'), adminOf2]) {
      const { response } = await call(lifecyclePeer(), 'ApproveChaincodeDefinitionForMyOrg', definition(), creator)
      expect(response).toMatchObject({ status: 500, message: expect.stringContaining('ACL check') })
    }
  })

  it("does not accept an administrator that only the channel's MSP recognizes", async () => {
    // A member that may update the channel could have replaced the organization's CA with its own.
    const packages = new PackageRegistry(new PackageStore(memoryDisk()))
    const peer = testPeer({
      systemChaincodes: [new LifecycleChaincode('Org1MSP', packages)],
      localMembership: () => fakeMembership(['TheOrg1MSP']),
    })
    for (const name of ['InstallChaincode', 'QueryInstalledChaincodes', 'ApproveChaincodeDefinitionForMyOrg'])
      expect((await call(peer, name, definition())).response).toMatchObject({
        status: 500,
        message: expect.stringMatching(/ACL check/),
      })
  })

  it('runs the chaincode for an organization that approves after the commit', async () => {
    const peer = testPeer({ systemChaincodes: [new LifecycleChaincode('Org1MSP', new PackageRegistry())] })
    await peer.define(
      'cc',
      object(() => 'runs'),
      { approve: false },
    )
    await expect(peer.invoke({})).rejects.toMatchObject({ code: 'CHAINCODE_NOT_APPROVED' })
    const args = definition({ validationParameter: Buffer.from('policy') })
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', args), peer)
    expect(Buffer.from((await peer.invoke({})).response!.payload).toString()).toBe('runs')
  })

  it('installs packages without a channel, for administrators only', async () => {
    const peer = lifecyclePeer()
    const chaincodeInstallPackage = chaincodePackage('cc_1.0', 'ccaas', {})
    expect((await install(peer, chaincodeInstallPackage, identityBytes('Org1MSP', 'user'))).response?.status).toBe(500)
    expect((await install(peer, chaincodeInstallPackage, adminOf2).catch((error) => error)).code).toBe(
      'ENDORSER_IDENTITY_REFUSED',
    )
    const { packageId, label } = InstallChaincodeResult.decode((await install(peer, chaincodeInstallPackage)).response!.payload)
    expect([packageId, label]).toEqual([`cc_1.0:${sha256Hex(chaincodeInstallPackage)}`, 'cc_1.0'])
    const list = await installed(peer, 'QueryInstalledChaincodes', '')
    expect(QueryInstalledChaincodesResult.decode(list.payload).installedChaincodes).toMatchObject([{ packageId, label }])
    const one = await installed(peer, 'QueryInstalledChaincode', QueryInstalledChaincodeArgs.encode({ packageId }))
    expect(QueryInstalledChaincodeResult.decode(one.payload)).toMatchObject({ packageId, label })
    const args = GetInstalledChaincodePackageArgs.encode({ packageId })
    const got = await installed(peer, 'GetInstalledChaincodePackage', args)
    expect(GetInstalledChaincodePackageResult.decode(got.payload).chaincodeInstallPackage).toEqual(
      new Uint8Array(chaincodeInstallPackage),
    )
  })

  it.each<[string, Uint8Array, string]>([
    ['bytes that are not an archive', Buffer.from('garbage'), 'error reading as gzip stream'],
    ['a truncated archive', gzipSync(tar({ 'metadata.json': 'x'.repeat(2000) }).subarray(0, 1000)), 'unexpected EOF'],
    ['an archive whose checksum is wrong', gzipSync(Buffer.alloc(1024, 0x61)), 'invalid tar header'],
    ['a package without code', gzipSync(tar({ 'metadata.json': '{}' })), 'did not find a code package'],
    ['a package without metadata', gzipSync(tar({ 'code.tar.gz': '' })), 'missing metadata.json'],
    ['metadata that is not JSON', gzipSync(tar({ 'metadata.json': '{', 'code.tar.gz': '' })), 'as json'],
    ['metadata that is null', gzipSync(tar({ 'metadata.json': 'null', 'code.tar.gz': '' })), "invalid label ''"],
    ['a label with a slash', chaincodePackage('a/b', 'ccaas', {}), "invalid label 'a/b'"],
    ['a link in place of a file', gzipSync(tar({ 'code.tar.gz': '' }, '2')), 'is not a regular file'],
    ['a small archive that grows to 64 MiB', gzipSync(Buffer.alloc(64 << 20)), 'error reading as gzip stream'],
    ['a decompression bomb', bomb(), 'error reading as gzip stream'],
  ])('refuses to install %s', async (_name, bytes, message) => {
    const peer = lifecyclePeer()
    const { response } = await install(peer, bytes)
    expect(response).toMatchObject({ status: 500, message: expect.stringContaining(message) })
    expect(response?.message).toContain("failed to invoke backing implementation of 'InstallChaincode': could not parse as")
  })

  it('reports a package that is already installed, and one that is missing', async () => {
    const peer = lifecyclePeer()
    const bytes = chaincodePackage('cc', 'ccaas', {})
    // Concurrent installations must not overwrite each other.
    const both = await Promise.all([install(peer, bytes), install(peer, bytes)])
    expect(both.map(({ response }) => response?.status)).toEqual([200, 500])
    expect(both[1]?.response?.message).toContain(`chaincode already successfully installed (package ID 'cc:${sha256Hex(bytes)}')`)
    const args = QueryInstalledChaincodeArgs.encode({ packageId: 'no:thing' })
    expect(await installed(peer, 'QueryInstalledChaincode', args)).toMatchObject({
      status: 500,
      message: expect.stringContaining("chaincode install package 'no:thing' not found"),
    })
    const got = await installed(
      peer,
      'GetInstalledChaincodePackage',
      GetInstalledChaincodePackageArgs.encode({ packageId: 'x:y' }),
    )
    expect(got.status).toBe(500)
  })

  it('stores packages on disk, and lets a damaged one be installed again', async () => {
    const disk = memoryDisk()
    const good = chaincodePackage('good', 'ccaas', {})
    const bad = chaincodePackage('bad', 'ccaas', {})
    const first = lifecyclePeer('Org1MSP', new PackageRegistry(new PackageStore(disk)))
    for (const bytes of [good, bad]) expect((await install(first, bytes)).response?.status).toBe(200)
    const file = await disk.open(`chaincodes/${sha256Hex(bad)}.tar.gz`)
    await file.truncate(file.size - 1)
    await file.close()
    const registry = new PackageRegistry(new PackageStore(disk))
    await registry.open(() => {}, silentLogger)
    expect(registry.list().map(({ label }) => label)).toEqual(['good'])
    const again = lifecyclePeer('Org1MSP', registry)
    expect((await install(again, good)).response?.status).toBe(500)
    expect((await install(again, bad)).response?.status).toBe(200)
  })

  it('lists the chaincodes that use a package', async () => {
    const packages = new PackageRegistry(new PackageStore(memoryDisk()))
    const peer: TestPeer = testPeer({
      systemChaincodes: [new LifecycleChaincode('Org1MSP', packages, () => packageReferences([peer.channel], 'Org1MSP'))],
      localMembership: () => fakeMembership(['Org1MSP']),
    })
    const { response } = await install(peer, chaincodePackage('cc', 'ccaas', {}))
    const { packageId } = InstallChaincodeResult.decode(response!.payload)
    const source = { localPackage: { packageId } }
    const approval = ApproveChaincodeDefinitionForMyOrgArgs.encode({ sequence: 1, name: 'cc', version: '1.0', source })
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', approval), peer)
    const query = async () => {
      const { payload } = await installed(peer, 'QueryInstalledChaincode', QueryInstalledChaincodeArgs.encode({ packageId }))
      return QueryInstalledChaincodeResult.decode(payload).references
    }
    expect([...(await query())]).toEqual([])
    apply(await call(peer, 'CommitChaincodeDefinition', definition()), peer)
    expect([...(await query())]).toEqual([['ch', { chaincodes: [{ name: 'cc', version: '1.0' }] }]])
  })

  it("returns all approvals of the peer's organization, except those whose transaction never committed", async () => {
    const peer = lifecyclePeer()
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition()), peer)
    apply(await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition({ name: 'b', version: '2' })), peer)
    await call(peer, 'ApproveChaincodeDefinitionForMyOrg', definition({ name: 'lost' }))
    const { response } = await call(peer, 'QueryApprovedChaincodeDefinitions', new Uint8Array(0))
    const found = QueryApprovedChaincodeDefinitionsResult.decode(response!.payload).approvedChaincodeDefinitions
    expect(found).toMatchObject([
      { name: 'b', sequence: 1, version: '2', source: { unavailable: {} } },
      { name: 'cc', sequence: 1, version: '1.0' },
    ])
  })
})

/** Returns a few kilobytes that unpack to more than a peer accepts. */
function bomb(): Uint8Array {
  return gzipSync(Buffer.alloc(300 * 1024 * 1024), { level: 1 })
}

describe('qscc and cscc', () => {
  const blocks = [vectorBlock(0), vectorBlock(1), vectorBlock(2)]
  const channel: EndorserChannel = {
    name: 'ch1',
    config: { ...fakeConfig(['Org1MSP']), configBytes: Buffer.from('config') },
    view: () => new MemoryStateDB().snapshot(),
    distribute: async () => {},
    hasTransaction: () => false,
    chaincode: () => undefined,
    lastConfigBlock: () => 0,
    blocks: {
      height: blocks.length,
      get: (number) => blocks[number],
      envelope: async ({ blockNumber, txNumber }) => blocks[blockNumber]?.data[txNumber],
      byHash: (hash) => blocks.find((block) => Buffer.compare(block.hash(), hash) === 0),
      transaction: (txId) => {
        const blockNumber = blocks.findIndex((block) => block.envelope(0).txId === txId)
        return blockNumber < 0 ? undefined : { blockNumber, txNumber: 0, code: 0 }
      },
    },
  }
  const joined: Block[] = []
  const find = (name: string) => (name === 'ch1' ? channel : undefined)
  const signer = {
    mspId: 'Org1MSP',
    identity: identityBytes('Org1MSP', 'peer0'),
    sign: (message: Uint8Array) => fakeSignature(message, identityBytes('Org1MSP')),
  }
  const endorser = new Endorser(
    signer,
    fakeProvider,
    { clock: new ManualClock(NOW), metrics: noMetrics },
    {
      channel: find,
      localMembership: () => fakeMembership(['Org1MSP']),
      systemChaincodes: [
        new LedgerChaincode(find),
        new ConfigChaincode({
          all: () => [channel],
          join: async (genesis) => void joined.push(genesis),
          startJoinBySnapshot: async () => {},
          joiningBy: () => undefined,
        }),
      ],
    },
  )
  const query = async (chaincode: string, args: (string | Uint8Array)[], on = 'ch1') =>
    (await endorser.processProposal(signedProposal({ channel: on, chaincode, args }))).response!

  it('return the height and hashes of the chain', async () => {
    const info = BlockchainInfo.decode((await query('qscc', ['GetChainInfo', 'ch1'])).payload)
    expect(info).toMatchObject({ height: 3, currentBlockHash: blocks[2]!.hash(), previousBlockHash: blocks[1]!.hash() })
  })

  it('return blocks by number, hash and transaction ID, and transactions with their validation code', async () => {
    const { txId } = blocks[1]!.envelope(0)
    expect((await query('qscc', ['GetBlockByNumber', 'ch1', '1'])).payload).toEqual(blocks[1]!.encode())
    expect((await query('qscc', ['GetBlockByHash', 'ch1', blocks[1]!.hash()])).payload).toEqual(blocks[1]!.encode())
    expect((await query('qscc', ['GetBlockByTxID', 'ch1', txId])).payload).toEqual(blocks[1]!.encode())
    const processed = ProcessedTransaction.decode((await query('qscc', ['GetTransactionByID', 'ch1', txId])).payload)
    expect([processed.validationCode, processed.transactionEnvelope?.payload]).toEqual([0, blocks[1]!.envelope(0).payload])
  })

  it('reject missing entries, another channel and bad arguments', async () => {
    for (const args of [
      ['GetBlockByNumber', 'ch1', '3'],
      ['GetBlockByNumber', 'ch1', '-1'],
      ['GetBlockByNumber', 'ch1'],
      ['GetBlockByNumber', 'ch1', 'one'],
      ['GetBlockByHash', 'ch1', 'none'],
      ['GetBlockByTxID', 'ch1', 'none'],
      ['GetTransactionByID', 'ch1', 'none'],
      ['GetChainInfo', 'other'],
      ['GetChainInfo'],
      ['Nothing', 'ch1', ''],
      [],
    ]) {
      expect((await query('qscc', args)).status).toBe(500)
    }
  })

  it('serve readers of the queried channel when the proposal names no channel, as from Fabric’s CLI', async () => {
    expect((await query('qscc', ['GetChainInfo', 'ch1'], '')).status).toBe(200)
    expect((await query('cscc', ['GetConfigBlock', 'ch1'], '')).payload).toEqual(blocks[0]!.encode())
    expect((await query('cscc', ['GetChannelConfig', 'ch1'], '')).payload).toEqual(Buffer.from('config'))
    const outsider = identityBytes('Org2MSP', 'client')
    for (const creator of [outsider]) {
      const answer = endorser.processProposal(
        signedProposal({ channel: '', chaincode: 'qscc', args: ['GetChainInfo', 'ch1'], creator }),
      )
      await expect(answer).rejects.toMatchObject({ code: 'ENDORSER_IDENTITY_REFUSED' })
    }
  })

  it('join a channel only for an administrator of the organization', async () => {
    const join = async (creator: Uint8Array, block: Uint8Array) =>
      (
        await endorser.processProposal(
          signedProposal({ channel: '', chaincode: 'cscc', args: ['JoinChain', block], creator, type: 1 }),
        )
      ).response!
    const genesis = blocks[0]!.encode()
    expect(await join(identityBytes('Org1MSP', 'user'), genesis)).toMatchObject({
      status: 500,
      message: expect.stringContaining(`access denied for [JoinChain][${blocks[0]!.envelope(0).channelId}]`),
    })
    for (const bad of [Buffer.from('garbage'), new Uint8Array(0), Buffer.from([0x12, 0x00])])
      expect((await join(admin, bad)).status).toBe(500)
    expect(joined).toEqual([])
    expect((await join(admin, genesis)).status).toBe(200)
    expect(joined.map((block) => block.encode())).toEqual([genesis])
  })

  it("list a peer's channels, and a channel's last config block", async () => {
    const { payload } = await query('cscc', ['GetChannels'], '')
    expect(ChannelQueryResponse.decode(payload).channels).toEqual([{ channelId: 'ch1' }])
    expect((await query('cscc', ['GetConfigBlock', 'ch1'])).payload).toEqual(blocks[0]!.encode())
    expect((await query('cscc', ['GetConfigBlock', 'other'])).status).toBe(500)
  })
})
