import { cp, mkdtemp, readdir, readFile, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { definePlugin } from '@heddle/api/chaincode-runtime'
import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'
import { type Logger, silentLogger } from '@heddle/api/utilities'
import { InlineRuntime } from '@heddle/chaincode-node/internal/runtimes/inline/inline-runtime'
import { connect } from '@heddle/client'
import {
  createNetwork,
  defineChaincode,
  type Network,
  type NetworkOptions,
  prepareNetwork,
  startNetwork,
  systemClock,
} from '@heddle/sdk'
import { hostOf, readMspFolder } from '@heddle/sdk/host'
import type { UserIdentity } from '@heddle/sdk/types'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { MIN_REDIAL_MS } from '../../../client/src/grpc/limits.ts'
import { freeAddresses, startServing } from '../../../fabric/test/processes.fixture.ts'
import { resolveConfig } from '../../src/config/resolve-config.ts'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'
import { snapshotFolder } from '../support/network/snapshot-folder.fixture.ts'

let folder: string
const running: Network[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-processes-'))
})
afterEach(async () => {
  for (const network of running.splice(0).reverse()) await network.stop()
  await rm(folder, { recursive: true })
})

const NODES = ['orderer0.orderer', 'peer0.org1', 'peer0.org2']

async function definition(options: Partial<NetworkOptions> = {}) {
  return {
    organizations: ['Org1', 'Org2'],
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    storage: { folder },
    ...(await freeAddresses(NODES)),
    ...options,
  }
}

async function start(config: ReturnType<typeof resolveConfig>, only?: readonly string[]): Promise<Network> {
  const network = await startServing(config, only === undefined ? {} : { only })
  running.push(network)
  return network
}

/** Returns an envelope that an orderer accepts. Orderers do not inspect the transaction inside. */
async function envelopeOf(channel: string, sender: UserIdentity): Promise<EnvelopeView> {
  const nonce = new Uint8Array(24)
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId: channel, txId: 'a' }),
      signatureHeader: SignatureHeader.encode({ creator: sender.identity, nonce }),
    },
    data: Buffer.from('anything'),
  })
  return new EnvelopeView(Envelope.encode({ payload, signature: await sender.signer!.sign(payload) }))
}

describe('a network whose nodes have addresses', () => {
  it('runs over TCP within one process', async () => {
    const network = await createNetwork(await definition())
    running.push(network)
    const contract = network.gateway('Org1').channel('main').contract('asset')
    await contract.submit('put', 'a', '1')
    await network.channel('main').synchronize()
    expect(text(await network.gateway('Org2').channel('main').contract('asset').evaluate('get', 'a'))).toBe('1')
  })

  it('runs with each node started separately', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    await start(config, ['orderer0.orderer'])
    const one = await start(config, ['peer0.org1'])
    const two = await start(config, ['peer0.org2'])
    expect([one.peers.length, one.orderers.length, two.peers[0]!.name]).toEqual([1, 0, 'peer0.org2'])
    await one.peer('peer0.org1').reach('main', 1)
  })

  it("asks the orderer's process whether a listener has seen blocks that the channel lacks", async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    await start(config, ['orderer0.orderer'])
    await start(config, ['peer0.org1'])
    const channel = (await start(config, [])).gateway('Org1').channel('main')
    const blocks = channel.blockEvents({ after: `9::::${'0'.repeat(64)}` })[Symbol.asyncIterator]()
    await expect(blocks.next()).rejects.toThrow('the channel ends at block 0')
  })

  it('deploys chaincode when an organization has no peer here, and approves on its own or is not needed', async () => {
    const given = await definition({
      organizations: ['Org1', { name: 'Org2', peers: 0 }],
      channels: { main: { policies: { LifecycleEndorsement: 'ANY Endorsement' } } },
      chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer')" } },
      ...(await freeAddresses(NODES.slice(0, 2))),
    })
    const config = resolveConfig(given, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    await start(config, ['orderer0.orderer'])
    await start(config, ['peer0.org1'])
    const operator = await start(config, [])
    await operator.deploy()
    const contract = operator.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  })

  it("asks an idle peer of the organization when the chaincode refuses on the gateway's", async () => {
    const addresses = await freeAddresses([...NODES.slice(0, 2), 'peer1.org1'])
    const given = await definition({ organizations: [{ name: 'Org1', peers: 2 }], ...addresses })
    const config = (answer: () => Promise<string>) => {
      const chaincode = defineChaincode({ put: (stub) => stub.putState('k', 'v'), answer })
      return resolveConfig({ ...given, chaincodes: { store: { chaincode } } }, { from: 'code', base: import.meta.url })
    }
    const [lacking, having] = [config(() => Promise.reject(new Error('no value'))), config(async () => 'value')]
    await prepareNetwork(having)
    const first = await start(lacking, ['orderer0.orderer', 'peer0.org1'])
    const second = await start(having, ['peer1.org1'])
    const operator = await start(having, [])
    await operator.deploy()
    const store = first.gateway(operator.organization('Org1').identity('admin')).contract('store')
    for (let round = 0; round < 2; round++) {
      await store.submit('put')
      await second.peer('peer1.org1').reach('main', first.status().peers[0]!.channels[0]!.height)
      expect(text(await store.submit('answer'))).toBe('value')
    }
  })

  it("holds a remote client's proposal, unless the call turns that off or its deadline is near", async () => {
    const chaincode = defineChaincode({ add: async (stub) => stub.putState('k', `${await stub.getState('k')}+`) })
    const given = await definition({ chaincodes: { counter: { chaincode } }, limits: { holdLease: 600_000 } })
    const config = resolveConfig(given, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    await start(config, NODES)
    const client = await start(config, [])
    await client.deploy()
    const contract = client.gateway('Org1').contract('counter')
    await Promise.all([contract.submit('add'), contract.submit('add')])
    await contract.newProposal('add').endorse()
    // A peer that did not know the timeout would wait for 11 s.
    const held = client
      .gateway('Org1', { timeouts: { endorse: 8_000 } })
      .contract('counter')
      .newProposal('add')
      .endorse()
    const unheld = contract.newProposal('add', { avoidConflicts: false }).endorse()
    expect(await Promise.race([held, unheld])).toBe(await unheld)
    await held
  })

  it("serves each process's metrics and health on the port configured for its node", async () => {
    const given = await definition({ operations: { port: 0 } })
    const nodes = { ...given.nodes, 'peer0.org1': { address: String(given.nodes['peer0.org1']), operations: 0 } }
    const config = resolveConfig({ ...given, nodes }, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const orderer = await start(config, ['orderer0.orderer'])
    const peer = await start(config, ['peer0.org1'])
    await peer.peer('peer0.org1').reach('main', 1)
    expect(hostOf(orderer).operationsPort).toBeUndefined()
    const metrics = async () => (await fetch(`http://127.0.0.1:${hostOf(peer).operationsPort}/metrics`)).text()
    // The metrics appear once the nodes have connected.
    while (!(await metrics()).includes('heddle_transport_received_bytes_total{node="peer0.org1"}'))
      await new Promise((resolve) => setImmediate(resolve))
    const health = await fetch(`http://127.0.0.1:${hostOf(peer).operationsPort}/readyz`)
    expect(health.status).toBe(200)
  })

  it('rejects missing or contradictory configuration', async () => {
    const given = await definition()
    const resolve = (more: object) => resolveConfig({ ...given, ...more }, { from: 'code', base: import.meta.url })
    const config = resolve({})
    await expect(startNetwork(config, { only: ['peer0.org1'] })).rejects.toMatchObject({ code: 'NETWORK_NOT_PREPARED' })
    await expect(startNetwork(config, { only: ['peer0.org3'] })).rejects.toMatchObject({ code: 'NETWORK_UNKNOWN_NAME' })
    await expect(startNetwork(resolve({ nodes: {} }), { only: ['peer0.org1'] })).rejects.toMatchObject({
      code: 'CONFIG_CONTRADICTION',
    })
    await expect(prepareNetwork(resolve({ storage: 'memory' }))).rejects.toMatchObject({ code: 'NETWORK_NOT_PREPARED' })
    const { 'peer0.org2': _left, ...some } = given.nodes
    for (const nodes of [
      some,
      { ...given.nodes, 'peer9.org1': '127.0.0.1:1' },
      { ...given.nodes, 'peer0.org1': given.nodes['peer0.org2'] },
      { ...given.nodes, 'peer0.org1': '127.0.0.1:70000' },
    ])
      expect(() => resolve({ nodes })).toThrow(expect.objectContaining({ code: 'CONFIG_CONTRADICTION' }))
    expect(() => resolve({ nodes: { ...given.nodes, 'peer0.org1': 'nowhere' } })).toThrow(
      expect.objectContaining({ code: 'CONFIG_INVALID' }),
    )
    await prepareNetwork(config)
    const [own, other] = ['peer0.org1', 'peer0.org2'].map((name) => join(folder, 'nodes', name, 'msp'))
    await cp(own!, `${own}-away`, { recursive: true })
    await rm(own!, { recursive: true })
    await cp(other!, own!, { recursive: true })
    await expect(startNetwork(config, { only: ['peer0.org1'] })).rejects.toMatchObject({
      code: 'NETWORK_NOT_PREPARED',
      message: expect.stringContaining('has the certificate of peer0.org2'),
    })
    await rm(own!, { recursive: true })
    await cp(`${own}-away`, own!, { recursive: true })
    await rm(join(folder, 'nodes', 'peer0.org1', 'msp', 'keystore'), { recursive: true })
    await expect(startNetwork(config, { only: ['peer0.org1'] })).rejects.toMatchObject({ code: 'NETWORK_NOT_PREPARED' })
    const node = await start(config, ['peer0.org2'])
    expect(() => node.organization('Org2').authority).toThrow(expect.objectContaining({ code: 'NETWORK_NOT_HERE' }))
    await expect(startNetwork(config, { only: ['peer0.org2'] })).rejects.toMatchObject({ code: 'DISK_LOCKED' })
  })

  it('never regenerates keys or a channel when part of the data folder is lost', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const identities = join(folder, 'organizations')
    const members = join(identities, 'peerOrganizations', 'org1', 'members.json')
    await rename(members, `${members}-away`)
    await expect(startNetwork(config, { only: [] })).rejects.toMatchObject({
      code: 'NETWORK_DATA_CORRUPT',
      message: expect.stringContaining('members.json is missing'),
    })
    await rename(`${members}-away`, members)

    // This happens when the CAs are restored from a backup, or the folder is copied from a node's machine.
    const handedOut = join(folder, 'public', 'channels', 'main.block')
    const genesis = await readFile(handedOut)
    await rm(join(folder, 'channels'), { recursive: true })
    await prepareNetwork(config)
    expect(Buffer.compare(await readFile(handedOut), genesis)).toBe(0)
    for (const part of ['channels', 'organizations']) await rm(join(folder, part), { recursive: true })
    await expect(prepareNetwork(config)).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT' })
    expect(await readdir(folder)).not.toContain('organizations')
  })

  it("returns a retryable error until the channel's chaincodes are loaded", async () => {
    const loading = Promise.withResolvers<void>()
    const gate = Promise.withResolvers<void>()
    class Slow extends InlineRuntime {
      override async load(...args: Parameters<InlineRuntime['load']>) {
        loading.resolve()
        await gate.promise
        return super.load(...args)
      }
    }
    const given = await definition()
    const configOf = (options: object) => resolveConfig({ ...given, ...options }, { from: 'code', base: import.meta.url })
    const config = configOf({})
    await prepareNetwork(config)
    const nodes = await Promise.all(NODES.map((name) => start(config, [name])))
    const client = await start(config, [])
    await client.deploy()
    const contract = client.gateway('Org1').channel('main').contract('asset')
    await contract.submit('put', 'a', '1')
    await nodes[1]!.stop()
    const slow = definePlugin({
      name: 'slow',
      provides: 'chaincodeRuntime',
      capabilities: { isolated: false },
      create: ({ mspId }) => new Slow(mspId),
    })
    const starting = start(configOf({ chaincodeRuntime: { use: slow } }), ['peer0.org1'])
    await loading.promise
    const own = { endorsingOrganizations: ['Org1MSP'] }
    await expect(contract.evaluate('get', 'a', own)).rejects.toMatchObject({ duty: 'retry' })
    gate.resolve()
    // After a refused connection, the client does not dial again for this long, and the peer may start sooner.
    await Promise.all([starting, setTimeout(MIN_REDIAL_MS)])
    expect(text(await contract.evaluate('get', 'a', own))).toBe('1')
  })

  it('starts a peer that missed a channel update with the updated configuration', async () => {
    const given = await definition({ log: { level: 'error' } })
    const whole = await start(resolveConfig(given, { from: 'code', base: import.meta.url }))
    await whole.peer('peer0.org2').stop()
    const { blockNumber } = await whole.channel('main').setBatchTimeout(555)
    await whole.stop()
    const channels = { main: { batch: { timeout: 555 } } }
    const config = resolveConfig({ ...given, channels }, { from: 'code', base: import.meta.url })
    const late = await start(config, ['peer0.org2'])
    await expect(late.channel('main').setBatchTimeout(600)).rejects.toMatchObject({
      code: 'NETWORK_NOT_HERE',
      message: expect.stringContaining('heddle channel update'),
    })
    expect(late.channel('main').config.ordering.batchTimeout).toBe(2000)
    await start(config, ['orderer0.orderer'])
    await late.peer('peer0.org2').reach('main', blockNumber + 1)
    expect(late.channel('main').config.ordering.batchTimeout).toBe(555)
  })

  it('renews expired node certificates for the same keys when it is prepared again', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config, { clock: { ...systemClock, now: () => Date.now() - 400 * 24 * 3600 * 1000 } })
    const own = () => Promise.all(NODES.map((name) => readMspFolder(join(folder, 'nodes', name, 'msp'), 'any')))
    const before = await own()
    await prepareNetwork(config)
    const after = await own()
    expect(after.map(({ privateKey }) => privateKey)).toEqual(before.map(({ privateKey }) => privateKey))
    for (const name of NODES) await start(config, [name])
    const operator = await start(config, [])
    await operator.deploy()
    await operator.gateway('Org1').contract('asset').submit('put', 'a', '1')
    // Certificates that are far from expiry stay unchanged.
    await prepareNetwork(config)
    expect(await own()).toEqual(after)
  })

  it('serves deployment, transactions and events to a client that runs no node', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    for (const name of NODES) await start(config, [name])
    const client = await start(config, [])
    await client.deploy()
    await client.deploy()
    const channel = client.gateway('Org1').channel('main')
    const contract = channel.contract('asset')
    await contract.submit('put', 'a', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
    // The genesis config, two approvals, one definition and the put. The approvals may share a block.
    const peer = running.flatMap((network) => network.peers).find(({ name }) => name === 'peer0.org1')!
    let transactions = 0
    for await (const { data } of peer.blocks('main')) transactions += data.length
    expect(transactions).toBe(5)
    await expect(contract.submit('nothing')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  })

  it('does not fork the chain by submitting to an orderer that has started from an old copy while the peers were down', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const [orderer] = await Promise.all(NODES.map((name) => start(config, [name])))
    const client = await start(config, [])
    await client.deploy()
    const contract = client.gateway('Org1').channel('main').contract('asset')
    await orderer!.stop()
    const [data, copy] = ['nodes/orderer0.orderer', 'copy'].map((path) => join(folder, path))
    await snapshotFolder(data!, copy!)
    const again = await start(config, ['orderer0.orderer'])
    for (const key of ['a', 'b', 'c']) await contract.submit('put', key, '1')
    // A peer that lacks these blocks would accept different ones from the restored orderer.
    const peers = running.flatMap((network) => network.peers)
    await Promise.all(peers.map((peer) => peer.reach('main', Math.max(...peers.map((each) => each.height('main'))))))
    await again.stop()
    await rm(data!, { recursive: true })
    await snapshotFolder(copy!, data!)
    // A running peer would give the orderer its blocks back.
    for (const each of peers) await each.stop()
    const old = await start(config, ['orderer0.orderer'])
    await expect.poll(() => old.orderers[0]!.status().channels[0]!.notReadyReason).toBeUndefined()
    for (const each of peers) await each.start()
    const transaction = await contract.newProposal('put', 'd', '1').endorse()
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  })

  it('hides a restart of the only orderer from a client that submits during or after it', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const [orderer] = await Promise.all(NODES.map((name) => start(config, [name])))
    const client = await start(config, [])
    await client.deploy()
    const contract = client.gateway('Org1').channel('main').contract('asset')
    const transactions = await Promise.all(['a', 'b', 'c'].map((key) => contract.newProposal('put', key, '1').endorse()))
    await orderer!.stop()
    const early = transactions[0]!.submit()
    const late = transactions[1]!.submit()
    await start(config, ['orderer0.orderer'])
    const commits = [await early, await late, await transactions[2]!.submit()]
    for (const commit of commits) expect(await commit.getStatus()).toMatchObject({ successful: true })
  })

  it("deploys from a process that runs no node while one organization's peers are down", async () => {
    const nodes = ['orderer0.orderer', 'peer0.org1', 'peer0.org2', 'peer0.org3']
    const given = await definition({
      organizations: ['Org1', 'Org2', 'Org3'],
      chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
      ...(await freeAddresses(nodes)),
    })
    const config = resolveConfig(given, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    for (const name of nodes.slice(0, 3)) await start(config, [name])
    // The deployment retries every 200 ms, for up to 30 s if it needs the organization.
    let pauses = 0
    let isHasty = true
    const clock: typeof systemClock = {
      ...systemClock,
      setTimer: (delay, task, hold) => {
        if (delay === 200) pauses++
        return systemClock.setTimer(isHasty && delay === 200 ? 1 : delay, task, hold)
      },
    }
    const warnings: string[] = []
    const logger: Logger = { ...silentLogger, child: () => logger, warn: (_, message) => void warnings.push(message) }
    const operator = await startNetwork(config, { only: [], clock, logger })
    running.push(operator)
    await operator.deploy()
    expect(pauses).toBeLessThan(100)
    expect(warnings).toContain('deployment is waiting: Org3MSP did not approve')
    expect(warnings).toContain('chaincode deployed without the approval of an organization')
    const contract = operator.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    const late = await start(config, ['peer0.org3'])
    // The deployment waits until that organization's peer is discovered again.
    isHasty = false
    await operator.deploy()
    const heights = running.flatMap((network) => network.peers).map((peer) => peer.height('main'))
    await late.peer('peer0.org3').reach('main', Math.max(...heights))
    // The gateway avoids a peer for a moment after it was unreachable.
    await expect.poll(() => contract.evaluate('get', 'a', { endorsingOrganizations: ['Org3MSP'] }).then(text)).toBe('1')
  })

  it('does not deploy a version whose code no peer has, because no peer could run it', async () => {
    const given = await definition()
    const config = (options: object) =>
      resolveConfig(
        { ...given, chaincodes: { asset: { chaincode: asset, endorsement: BOTH, ...options } } },
        { from: 'code', base: import.meta.url },
      )
    await prepareNetwork(config({}))
    for (const name of NODES) await start(config({}), [name])
    await (await start(config({}), [])).deploy()
    const operator = await start(config({ version: '2.0', sequence: 2 }), [])
    await expect(operator.deploy()).rejects.toMatchObject({
      code: 'NETWORK_CHAINCODE_NOT_DEPLOYED',
      message: expect.stringContaining('the peers of Org1MSP do not have version 2.0'),
    })
    await operator.gateway('Org1').contract('asset').submit('put', 'a', '1')
  })

  it('deploys a chaincode from a config file that was written after upgrades elsewhere', async () => {
    const chaincodes = { asset: { chaincode: asset, endorsement: BOTH, sequence: 3 } }
    const config = resolveConfig({ ...(await definition()), chaincodes }, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    for (const name of NODES) await start(config, [name])
    const operator = await start(config, [])
    expect(await operator.deploy()).toEqual([{ channel: 'main', name: 'asset', version: '1.0', isNew: true }])
    expect(await operator.deploy()).toMatchObject([{ isNew: false }])
    await operator.gateway('Org1').contract('asset').submit('put', 'a', '1')
  })

  it("names the key to add if the organization's peers have no listener, and never uses another's instead", async () => {
    const given = await definition()
    const services = { 'peer0.org1': given.services['peer0.org1']! }
    const config = resolveConfig({ ...given, services }, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const nodes = await start(config, NODES)
    const client = await start(config, [])
    const refusal = { code: 'CONNECT_NO_SERVICE', message: expect.stringContaining("`peer0.org2: HOST:PORT` under 'services'") }
    expect(() => client.gateway('Org2')).toThrow(expect.objectContaining(refusal))
    await expect(connect(client, { organization: 'Org2' })).rejects.toMatchObject(refusal)
    const { height } = nodes.channel('main')
    await expect(client.deploy()).rejects.toMatchObject(refusal)
    expect(await client.channel('main').setBatchTimeout(250)).toMatchObject({ blockNumber: height })
    using chosen = await connect(client, { organization: 'Org2', peer: 'peer0.org1' })
    const blocks = chosen.channel('main').blockEvents({ startBlock: height })[Symbol.asyncIterator]()
    expect((await blocks.next()).value.number).toBe(height)
    await client.stop()
    expect((await blocks.next()).done).toBe(true)
  })

  it('serves envelopes and blocks to a client that runs no node', async () => {
    const config = resolveConfig(await definition(), { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    const orderer = await start(config, ['orderer0.orderer'])
    const client = await start(config, [])
    const sender = client.organization('Org1').identity('client')
    const remote = await hostOf(client).remoteOrderer('orderer0.orderer', 'main', sender)
    const reading = new AbortController()
    const numbers: number[] = []
    for await (const block of remote.deliver(0, reading.signal)) {
      numbers.push(block.number)
      break
    }
    expect(numbers).toEqual([0])
    await expect(remote.broadcast(new EnvelopeView(new Uint8Array(3)))).rejects.toMatchObject({
      code: 'ORDER_MALFORMED_ENVELOPE',
    })
    const envelope = await envelopeOf('main', sender)
    expect(await remote.broadcast(envelope)).toEqual({ blockNumber: 1 })
    expect(orderer.orderer('orderer0.orderer').height('main')).toBe(2)
  })
})
