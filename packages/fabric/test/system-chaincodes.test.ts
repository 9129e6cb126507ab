import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { common, peer } from '@hyperledger/fabric-protos'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { DeliverDissemination } from '../../core/src/deliver/peer/deliver-dissemination.ts'
import { chaincodePackage, tar } from '../../core/test/support/lifecycle/packages/package.fixture.ts'
import { FABRIC_SNAPSHOT } from '../../sdk/test/support/network/snapshot.fixture.ts'
import { ChaincodeProcess } from './chaincode/chaincode-process.ts'
import { renamedGenesis } from './genesis.fixture.ts'
import { deployInstalled, installPackage } from './lifecycle.fixture.ts'
import { type Invocation, memberOf, ProtosClient, type SigningIdentity } from './protos-client.fixture.ts'

const { lifecycle } = peer

const asset = defineChaincode({
  put: (stub, key = '', value = '') => stub.putState(key, Buffer.from(value)),
  get: (stub, key = '') => stub.getState(key),
})

let network: Network
let services: FabricServices
const clients = new Map<string, ProtosClient>()

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    externalChaincode: '../src/chaincode/plugin.ts',
    chaincodes: { asset: { chaincode: asset } },
  })
  services = await serveFabric(network)
  await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
})
afterAll(async () => {
  for (const client of clients.values()) client.close()
  await services.stop()
  await network.stop()
})

function at(node: string): ProtosClient {
  const client = clients.get(node) ?? new ProtosClient(services.address(node)!)
  clients.set(node, client)
  return client
}

const admin = (organization = 'Org1'): SigningIdentity => memberOf(network, organization, 'admin')
const member = (organization = 'Org1'): SigningIdentity => memberOf(network, organization)

async function ask(invocation: Omit<Invocation, 'as'> & { as?: SigningIdentity }, node = 'peer0.org1'): Promise<peer.Response> {
  return (await at(node).processProposal({ as: member(), ...invocation })).getResponse()!
}

async function payloadOf(invocation: Omit<Invocation, 'as'> & { as?: SigningIdentity }, node?: string): Promise<Uint8Array> {
  const response = await ask(invocation, node)
  expect([response.getStatus(), response.getMessage()]).toEqual([200, ''])
  return response.getPayload_asU8()
}

const block = (number: number) => network.peer('peer0.org1').block('main', number)

it('lscc lists no chaincodes of the current lifecycle, so that Hyperledger Explorer goes on to _lifecycle', async () => {
  expect(await payloadOf({ channel: 'main', chaincode: 'lscc', args: ['GetChaincodes'] })).toHaveLength(0)
})

describe('qscc over protos.Endorser without a channel, as the Fabric CLI calls it', () => {
  const qscc = (...args: (string | Uint8Array)[]) => payloadOf({ chaincode: 'qscc', args })

  it('GetChainInfo', async () => {
    const info = common.BlockchainInfo.deserializeBinary(await qscc('GetChainInfo', 'main'))
    const { height } = network.channel('main')
    expect(info.getHeight()).toBe(height)
    expect(Buffer.from(info.getCurrentblockhash_asU8())).toEqual(Buffer.from((await block(height - 1))!.hash()))
  })

  it('GetBlockByNumber, GetBlockByHash, GetBlockByTxID, GetTransactionByID', async () => {
    const last = (await block(network.channel('main').height - 1))!
    const { txId } = last.envelope(0)
    const expected = Buffer.from(last.encode())
    expect(Buffer.from(await qscc('GetBlockByNumber', 'main', String(last.number)))).toEqual(expected)
    expect(Buffer.from(await qscc('GetBlockByHash', 'main', last.hash()))).toEqual(expected)
    expect(Buffer.from(await qscc('GetBlockByTxID', 'main', txId))).toEqual(expected)
    const processed = peer.ProcessedTransaction.deserializeBinary(await qscc('GetTransactionByID', 'main', txId))
    expect(processed.getValidationcode()).toBe(0)
    expect(Buffer.from(processed.getTransactionenvelope()!.getPayload_asU8())).toEqual(Buffer.from(last.envelope(0).payload))
  })

  it('is endorsed on a channel, and the gateway evaluates it', async () => {
    const response = await at('peer0.org1').processProposal({
      channel: 'main',
      chaincode: 'qscc',
      args: ['GetChainInfo', 'main'],
      as: member(),
    })
    expect(response.getEndorsement()?.getSignature_asU8().length).toBeGreaterThan(60)
    const evaluated = await network.gateway('Org1').channel('main').contract('qscc').evaluate('GetChainInfo', 'main')
    expect(common.BlockchainInfo.deserializeBinary(evaluated).getHeight()).toBe(network.channel('main').height)
  })

  it("reports errors with Fabric's messages", async () => {
    const messageOf = async (...args: string[]) => (await ask({ chaincode: 'qscc', args })).getMessage()
    expect(await messageOf('GetBlockByNumber', 'main', '99')).toBe(
      'Failed to get block number 99, error no such block number [99] in index',
    )
    expect(await messageOf('GetTransactionByID', 'main', 'x')).toContain('no such transaction ID [x] in index')
    expect(await messageOf('GetChainInfo', 'other')).toBe('Invalid chain ID, other')
    expect(await messageOf('Nothing', 'main')).toBe('Requested function Nothing not found.')
  })
})

it("lets a channel's ACLs override the default policy of a resource", async () => {
  const channel = network.channel('main')
  const statusOf = async (organization: string): Promise<string> => {
    const args = ['GetChainInfo', 'main']
    const response = await ask({ chaincode: 'qscc', args, as: member(organization) }, `peer0.${organization.toLowerCase()}`)
    return `${response.getStatus()} ${response.getMessage().slice(0, 38)}`
  }
  await channel.setAcls({ 'qscc/GetChainInfo': '/Channel/Application/Org2/Readers' })
  expect([await statusOf('Org1'), await statusOf('Org2')]).toEqual(['500 access denied for [GetChainInfo][main]', '200 '])
  await channel.setAcls({ 'qscc/GetChainInfo': '/Channel/Application/Readers' })
  expect([await statusOf('Org1'), await statusOf('Org2')]).toEqual(['200 ', '200 '])
})

describe('cscc over protos.Endorser', () => {
  it('GetChannels, GetConfigBlock, GetChannelConfig', async () => {
    const channels = await payloadOf({ chaincode: 'cscc', args: ['GetChannels'] })
    const names = peer.ChannelQueryResponse.deserializeBinary(channels).getChannelsList()
    expect(names.map((each) => each.getChannelId())).toContain('main')
    const config = await payloadOf({ chaincode: 'cscc', args: ['GetConfigBlock', 'main'] })
    expect(common.Block.deserializeBinary(config).getHeader()?.getNumber()).toBe(await lastConfigBlock())
    const tree = await payloadOf({ chaincode: 'cscc', args: ['GetChannelConfig', 'main'] })
    expect(common.Config.deserializeBinary(tree).getChannelGroup()?.getGroupsMap().has('Application')).toBe(true)
  })

  it('JoinChain permanently joins a channel that is not in the network config', async () => {
    const genesis = await genesisOf('second')
    const join = (as: SigningIdentity, bytes: Uint8Array) =>
      ask({ chaincode: 'cscc', args: ['JoinChain', bytes], as, type: common.HeaderType.CONFIG })
    expect((await join(member(), genesis)).getMessage()).toContain('access denied for [JoinChain][second]')
    expect((await join(admin(), genesis)).getStatus()).toBe(200)
    const again = await join(admin(), genesis)
    expect([again.getStatus(), again.getMessage()]).toEqual([
      500,
      'cannot create ledger from genesis block: ledger [second] already exists with state [ACTIVE]',
    ])
    const height = async () => {
      const info = await payloadOf({ chaincode: 'qscc', args: ['GetChainInfo', 'second'] })
      return common.BlockchainInfo.deserializeBinary(info).getHeight()
    }
    expect(await height()).toBe(1)
    await network.peer('peer0.org1').stop()
    await network.peer('peer0.org1').start()
    expect(await height()).toBe(1)
  })

  it('a failed JoinChain leaves no trace: the peer starts as before and can join again', async () => {
    const genesis = await genesisOf('third')
    const join = () => ask({ chaincode: 'cscc', args: ['JoinChain', genesis], as: admin(), type: common.HeaderType.CONFIG })
    const failing = vi.spyOn(DeliverDissemination.prototype, 'join').mockRejectedValueOnce(new Error('no room'))
    expect((await join()).getMessage()).toContain('no room')
    failing.mockRestore()
    await network.peer('peer0.org1').stop()
    await network.peer('peer0.org1').start()
    expect(network.peer('peer0.org1').api.channels).not.toContain('third')
    vi.spyOn(DeliverDissemination.prototype, 'join').mockRejectedValueOnce(new Error('no room'))
    expect((await join()).getMessage()).toContain('no room')
    vi.restoreAllMocks()
    expect((await join()).getStatus()).toBe(200)
  })

  it.each<[string, () => Promise<Uint8Array>, string]>([
    ['malformed bytes', async () => Buffer.from('garbage'), 'Failed to reconstruct the genesis block'],
    ['a block of transactions', async () => (await block(1))!.encode(), 'failed because of validation of configuration block'],
    ['a different genesis block for an existing channel', () => genesisOf('main', 1), 'already exists'],
    ['an invalid channel name', () => genesisOf('../x'), 'failed because of validation of configuration block'],
  ])('JoinChain rejects %s', async (_name, bytes, message) => {
    const response = await ask({ chaincode: 'cscc', args: ['JoinChain', await bytes()], as: admin() })
    expect([response.getStatus(), response.getMessage()]).toEqual([500, expect.stringContaining(message)])
  })

  it("JoinChainBySnapshot joins by Fabric's snapshot, for an administrator, and reports an early failure", async () => {
    const join = async (folder: string, as = admin()) =>
      (await ask({ chaincode: 'cscc', args: ['JoinChainBySnapshot', folder], as })).getMessage()
    expect(await join(FABRIC_SNAPSHOT, member())).toContain('access denied')
    expect(await join(FABRIC_SNAPSHOT)).toBe('')
    await vi.waitFor(async () => {
      const status = await payloadOf({ chaincode: 'cscc', args: ['JoinBySnapshotStatus'], as: admin() })
      expect(peer.JoinBySnapshotStatus.deserializeBinary(status).getInProgress()).toBe(false)
    }, 30_000)
    expect(network.peer('peer0.org1').height('ch1')).toBe(38)
    expect(await join(FABRIC_SNAPSHOT)).toContain('already exists')
  })
})

async function lastConfigBlock(): Promise<number> {
  for (let number = network.channel('main').height - 1; ; number--)
    if ((await block(number))!.envelope(0).type === common.HeaderType.CONFIG) return number
}

const genesisOf = async (channel: string, version?: number): Promise<Uint8Array> =>
  renamedGenesis((await block(0))!.encode(), channel, version)

describe('_lifecycle over protos.Endorser', () => {
  it('installs a chaincode-as-a-service package on two peers, and its server endorses', async () => {
    const [port] = await freePorts(1)
    const address = `127.0.0.1:${port}`
    const bytes = chaincodePackage('specimen_1', 'ccaas', {
      'connection.json': JSON.stringify({ address, dial_timeout: '10s', tls_required: false }),
    })
    const packageId = `specimen_1:${createHash('sha256').update(bytes).digest('hex')}`
    let process: ChaincodeProcess | undefined
    try {
      for (const organization of ['Org1', 'Org2']) {
        const node = `peer0.${organization.toLowerCase()}`
        expect(await installPackage(at(node), admin(organization), bytes)).toBe(packageId)
        // An installed package survives a restart of the peer.
        await network.peer(node).stop()
        await network.peer(node).start()
      }
      await deployInstalled(network, packageId, 'specimen', ['Org1', 'Org2'])
      // Status knows before the first call that the server is not running yet.
      const chaincodes = async () => (await network.peer('peer0.org1').host.status('main')).chaincodes
      await expect.poll(chaincodes).toContainEqual({ name: 'specimen', canCommit: false, collections: [] })
      process = await ChaincodeProcess.start({ ID: packageId, ADDRESS: address })
      const query = new lifecycle.QueryInstalledChaincodeArgs()
      query.setPackageId(packageId)
      const found = await payloadOf({
        chaincode: '_lifecycle',
        args: ['QueryInstalledChaincode', query.serializeBinary()],
        as: admin(),
      })
      const references = lifecycle.QueryInstalledChaincodeResult.deserializeBinary(found).getReferencesMap().get('main')
      expect(references?.getChaincodesList().map((each: { getName(): string }) => each.getName())).toEqual(['specimen'])
      const specimen = network.gateway('Org1').channel('main').contract('specimen')
      await specimen.submit('put', 'k', 'v')
      expect(Buffer.from(await specimen.evaluate('get', 'k')).toString()).toBe('v')
    } finally {
      await process?.stop()
    }
  })

  it.each<[string, Uint8Array, string]>([
    [
      'a server without an address',
      chaincodePackage('a', 'ccaas', { 'connection.json': '{}' }),
      'chaincode address not provided',
    ],
    ['a server without a connection.json', chaincodePackage('b', 'ccaas', {}), 'its code contains no connection.json'],
    [
      'a malformed address',
      chaincodePackage('c', 'ccaas', { 'connection.json': '{"address":"x"}' }),
      'is not a host:port address',
    ],
    [
      'TLS without a root certificate',
      chaincodePackage('d', 'ccaas', { 'connection.json': '{"address":"x:1","tls_required":true}' }),
      'chaincode tls root cert not provided',
    ],
    ['an unsupported type', chaincodePackage('e', 'car', {}), "packages of type 'car'"],
    ['a module that escapes its folder', chaincodePackage('f', 'node', { 'src/../../x': '' }), 'leads outside its folder'],
    [
      'a module on a peer without a disk',
      chaincodePackage('g', 'node', { 'src/package.json': '{}', 'src/index.js': '' }),
      'has no data folder',
    ],
    [
      'code that is not an archive',
      gzipSync(tar({ 'metadata.json': '{"type":"ccaas","label":"h"}', 'code.tar.gz': 'x' })),
      'gzip',
    ],
  ])('refuses to install %s', async (_name, bytes, message) => {
    const args = new lifecycle.InstallChaincodeArgs()
    args.setChaincodeInstallPackage(bytes)
    const response = await ask({
      chaincode: '_lifecycle',
      args: ['InstallChaincode', args.serializeBinary()],
      as: admin(),
    })
    expect([response.getStatus(), response.getMessage()]).toEqual([500, expect.stringContaining(message)])
    expect(response.getMessage()).toContain("failed to invoke backing implementation of 'InstallChaincode'")
  })
})
