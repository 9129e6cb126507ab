import { KVRWSet, ProposedTransaction, SignedProposal, sha256 } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import type { Clock, Disk } from '@heddle/api/utilities'
import {
  AVOID_PEER_MS,
  IN_FLIGHT_MS,
  MAX_BATCH_SETS,
  MAX_EXAMINED_BYTES,
  MAX_REQUESTS_PER_PEER,
} from '@heddle/core/internal/private-data/distribution/limits'
import {
  OFFER,
  PULL,
  type ReferenceInput,
  Request,
  Response,
  Status,
} from '@heddle/core/internal/private-data/distribution/protocol'
import { type ChaincodeStub, createNetwork, MemoryMetrics, type NetworkOptions, systemClock, Tokens } from '@heddle/sdk'
import { describe, expect, it, vi } from 'vitest'

const chaincode = {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [collection = '', ...keys] = params
    if (fcn === 'get') return stub.getPrivateData(collection, keys[0]!)
    if (fcn === 'copy')
      return void (await stub.putPrivateData(collection, 'copy', await stub.getPrivateData(collection, keys[0]!)))
    if (fcn === 'tick') await stub.putState('tick', Buffer.from(stub.getTxID()))
    for (const key of keys)
      await (fcn === 'put'
        ? stub.putPrivateData(collection, key, stub.getTransient().get('value')!)
        : stub.purgePrivateData(collection, key))
    return undefined
  },
}

const policy = "OR('Org1MSP.member', 'Org2MSP.member')"
const COLLECTIONS = [
  { name: 'pushed', policy, requiredPeerCount: 1, maxPeerCount: 1 },
  { name: 'pulled', policy, requiredPeerCount: 0, maxPeerCount: 0 },
  { name: 'brief', policy, requiredPeerCount: 0, maxPeerCount: 0, blockToLive: 1 },
  { name: 'needy', policy, requiredPeerCount: 3, maxPeerCount: 3 },
].map((collection) => ({ ...collection, memberOnlyRead: false, memberOnlyWrite: false }))
const DEFINITION = { chaincode, endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer', 'Org3MSP.peer')", collections: COLLECTIONS }
const [ORG1, ORG2, ORG2B, ORG3] = ['peer0.org1', 'peer0.org2', 'peer1.org2', 'peer0.org3'] as const

const eventually = <T>(check: () => T | Promise<T>): Promise<T> => vi.waitFor(check, { timeout: 60_000, interval: 10 })

/** Org1 and Org2 (with two peers) are members, and Org3 is not. `tamper` changes what a peer gets back from its pulls. */
async function start(limits: NetworkOptions['limits'] = { privateDataTimeout: 60_000 }) {
  const metrics = new MemoryMetrics()
  const transports = new Map<string, Transport>()
  const disks = new Map<string, Disk>()
  const tamper = new Map<string, (response: Uint8Array) => Uint8Array | Promise<Uint8Array>>()
  const beforeRead = new Map<string, () => Promise<void>>()
  // Time can jump, and the transient store's sweeps come early.
  const time = { skipped: 0 }
  const clock: Clock = {
    now: () => systemClock.now(),
    monotonic: () => systemClock.monotonic() + time.skipped,
    setTimer: (delay, task, hold) => systemClock.setTimer(delay === 5_000 && hold !== true ? 20 : delay, task, hold),
  }
  const network = await createNetwork({
    organizations: ['Org1', { name: 'Org2', peers: 2 }, 'Org3'],
    chaincodes: { vault: DEFINITION },
    log: { level: 'error' },
    limits,
    // The collections' own counts decide, so that a member can be left without a value.
    requireTwoPrivateCopies: false,
    overrides: {
      network(container) {
        container.register(Tokens.Metrics, { useValue: metrics })
        container.register(Tokens.Clock, { useValue: clock })
      },
      channel(container, { node }) {
        if (node.role !== 'peer') return
        container.wrap(Tokens.PrivateDataStore, (store) => ({
          async get(blockNumber) {
            await beforeRead.get(node.name)?.()
            return store.get(blockNumber)
          },
        }))
      },
      node(container, { name }) {
        container.wrap(Tokens.Disk, (disk) => {
          disks.set(name, disk)
          return {}
        })
        container.wrap(Tokens.Transport, (transport) => {
          transports.set(name, transport)
          return {
            async request(route, ...rest) {
              const response = await transport.request(route, ...rest)
              return (route.service === PULL && tamper.get(route.to)?.(response)) || response
            },
          }
        })
      },
    },
  })
  const contract = (organization: string) => network.gateway(organization).contract('vault')
  const settled = async (): Promise<void> => {
    const running = network.peers.filter((peer) => peer.running)
    const height = Math.max(...running.map((peer) => peer.height('main')))
    await Promise.all(running.map((peer) => peer.reach('main', height)))
  }
  const endorse = (collection: string, keys: string[], value: string, by = 'Org1', client = by) =>
    contract(client)
      .newProposal('put', collection, ...keys, { transient: { value }, endorsingOrganizations: [`${by}MSP`] })
      .endorse()
  return {
    network,
    tamper,
    beforeRead,
    time,
    contract,
    settled,
    endorse,
    async put(...call: Parameters<typeof endorse>): Promise<number> {
      const status = await (await (await endorse(...call)).submit()).getStatus()
      expect(status.status).toBe('VALID')
      await settled()
      return status.blockNumber
    },
    async get(organization: string, collection: string, key: string): Promise<string> {
      const options = { endorsingOrganizations: [`${organization}MSP`] }
      return Buffer.from(await contract(organization).evaluate('get', collection, key, options)).toString()
    },
    metric: (node: string, name: string, labels = {}) =>
      metrics.value(`heddle_private_data_${name}`, { node, channel: 'main', ...labels }) ?? 0,
    missing: (node: string) => network.peer(node).missingPrivateData('main'),
    send: (from: string, to: string, service: string, bytes: Uint8Array) =>
      transports.get(from)!.request({ to, service, channel: 'main' }, bytes),
    async ask(from: string, to: string, service: string, references: ReferenceInput[]) {
      return Response.decode(await this.send(from, to, service, Request.encode({ references }))).answers
    },
    async transientFiles(node: string): Promise<string> {
      const disk = disks.get(node)!
      let text = ''
      for (const name of await disk.list('ledgers/main/transient')) {
        const file = await disk.open(`ledgers/main/transient/${name}`)
        text += Buffer.from(await file.read(0, file.size).finally(() => file.close())).toString('latin1')
      }
      return text
    },
    [Symbol.asyncDispose]: () => network.stop(),
  }
}

/** Replaces a word in the values of a response. */
const forge = (response: Uint8Array): Uint8Array =>
  Buffer.from(Buffer.from(response).toString('latin1').replaceAll('true', 'fake'), 'latin1')

describe('a push', () => {
  it('reaches maxPeerCount members, goes to another peer if one is down, and fails below requiredPeerCount', async () => {
    await using net = await start()
    const holders = async (value: string) => {
      const files = await Promise.all([ORG1, ORG2, ORG2B, ORG3].map(net.transientFiles))
      return files.map((text) => text.includes(value))
    }
    await net.endorse('pushed', ['k'], 'first value')
    expect([
      [true, true, false, false],
      [true, false, true, false],
    ]).toContainEqual(await holders('first value'))
    await net.network.peer(ORG2).stop()
    for (const value of ['second value', 'third value']) {
      await net.endorse('pushed', ['k'], value)
      expect(await net.transientFiles(ORG2B)).toContain(value)
    }
    await expect(net.endorse('needy', ['k'], 'v')).rejects.toThrow('at least 3 peers, but know of only 2 eligible peers')
    await net.network.peer(ORG2B).stop()
    await expect(net.endorse('pushed', ['k'], 'v')).rejects.toMatchObject({
      duty: 'retry',
      message: expect.stringContaining('1 more peer must store it'),
    })
  })

  it('is not acknowledged if the values do not match the offered hash', async () => {
    await using net = await start()
    net.tamper.set(ORG1, forge)
    await expect(net.endorse('pushed', ['k'], 'the true value')).rejects.toThrow('failed to distribute private collection')
    for (const peer of [ORG2, ORG2B]) {
      expect(net.metric(peer, 'refused_total', { reason: 'hash_mismatch' })).toBe(1)
      expect(await net.transientFiles(peer)).not.toContain('fake')
    }
  })

  it("floods only its own client's share of the transient store", async () => {
    await using net = await start({ privateDataTimeout: 60_000, transientStoreBytes: 50_000 })
    const flood = async (): Promise<void> => {
      for (let count = 0; count < 100; count++) await net.endorse('pushed', ['k'], 'x'.repeat(4_000), 'Org1', 'Org3')
    }
    await expect(flood()).rejects.toThrow('the transient store has no room')
    expect(net.metric(ORG1, 'refused_total', { reason: 'store_full' })).toBeGreaterThan(0)
    await net.put('pushed', ['k'], 'y'.repeat(4_000))
    expect(await net.get('Org2', 'pushed', 'k')).toHaveLength(4_000)
    expect(net.metric(ORG1, 'evicted_total')).toBeGreaterThan(0)
    await eventually(() => expect(net.metric(ORG1, 'transient_bytes')).toBeGreaterThan(40_000))
    expect(net.metric(ORG1, 'transient_bytes')).toBeLessThanOrEqual(50_000)
  })
})

describe('a pull', () => {
  it('gets values from an endorser that is not a member, even after that endorser has committed', async () => {
    await using net = await start()
    await net.network.peer(ORG2).stop()
    await net.network.peer(ORG2B).stop()
    await net.put('_implicit_org_Org3MSP', ['k'], 'own', 'Org3')
    await net.put('pulled', ['k'], 'from outside', 'Org3')
    await net.network.peer(ORG1).stop()
    await net.network.peer(ORG2).start()
    await net.settled()
    expect(await net.get('Org2', 'pulled', 'k')).toBe('from outside')
    net.time.skipped += IN_FLIGHT_MS
    await eventually(async () => expect(await net.transientFiles(ORG3)).not.toContain('from outside'))
  })

  it('spans several responses for large values', async () => {
    await using net = await start()
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(3 << 20))
    const transactions = await Promise.all(values.map((value) => net.endorse('pulled', [value[0]!], value)))
    await Promise.all(transactions.map(async (transaction) => (await transaction.submit()).getStatus()))
    await net.settled()
    expect(net.metric(ORG2, 'received_total', { via: 'pull' })).toBe(3)
    for (const value of values) expect((await net.get('Org2', 'pulled', value[0]!)) === value).toBe(true)
  })

  it('is not answered with a value that was offered at a height that the peer has not reached', async () => {
    await using net = await start()
    const transaction = await net.endorse('pulled', ['k'], 'after a removal')
    const rwset = KVRWSet.encode({ writes: [{ key: 'k', value: Buffer.from('after a removal') }] })
    const references = [{ namespace: 'vault', collection: 'pulled', txId: transaction.getTransactionId(), hash: sha256(rwset) }]
    const height = net.network.peer(ORG2).height('main') + 1
    await net.send(ORG1, ORG2, OFFER, Request.encode({ references, height }))
    const pull = async () => (await net.ask(ORG2B, ORG2, PULL, references))[0]!.status
    expect(await pull()).toBe(Status.MISSING)
    await net.contract('Org1').submit('tick')
    await net.settled()
    expect(await pull()).toBe(Status.OK)
  })

  it('finds nothing at an endorser that was behind its gateway, which refuses to distribute', async () => {
    await using net = await start({ privateDataTimeout: 200 })
    const gateway = net.network.gateway('Org1')
    const draft = gateway.contract('vault').newProposal('put', 'pulled', 'k', { transient: { value: 'after a removal' } })
    const { proposalBytes } = ProposedTransaction.decode(draft.getBytes()).proposal!
    const signature = await net.network.organization('Org1').identity('client').signer!.sign(proposalBytes)
    const endorse = (height: number) => {
      const header = Buffer.alloc(9)
      header.writeBigUInt64BE(BigInt(height), 1)
      return net.send(ORG1, ORG2, 'endorse', Buffer.concat([header, SignedProposal.encode({ proposalBytes, signature })]))
    }
    const height = net.network.peer(ORG2).height('main')
    await expect(endorse(height + 1)).rejects.toMatchObject({ code: 'PRIVATE_DATA_PEER_BEHIND' })
    expect(await net.transientFiles(ORG2)).not.toContain('after a removal')
    await endorse(height)
    expect(await net.transientFiles(ORG2)).toContain('after a removal')
  })

  it('ends early if it names a large set many times with a wrong hash', async () => {
    await using net = await start()
    const blockNumber = await net.put('pulled', ['k'], 'x'.repeat(MAX_EXAMINED_BYTES / 4))
    const reference = { namespace: 'vault', collection: 'pulled', blockNumber, txNumber: 0, hash: new Uint8Array(32) }
    const answers = await net.ask(ORG2, ORG1, PULL, Array(MAX_BATCH_SETS).fill(reference))
    expect(answers.map(({ status }) => status)).toEqual(Array(3).fill(Status.MISSING))
  })

  it('that began before its sender was removed gets nothing that was written afterwards', async () => {
    await using net = await start()
    const blockNumber = await net.put('pulled', ['k'], 'before the removal')
    const reading = Promise.withResolvers<void>()
    const written = Promise.withResolvers<void>()
    net.beforeRead.set(ORG1, () => {
      net.beforeRead.clear()
      reading.resolve()
      return written.promise
    })
    const references = Array.from({ length: 10 }, (_, ahead) => ({
      namespace: 'vault',
      collection: 'pulled',
      blockNumber: blockNumber + ahead,
      txNumber: 0,
    }))
    const pull = net.ask(ORG2, ORG1, PULL, references)
    await reading.promise
    const collections = COLLECTIONS.map((collection) => ({ ...collection, policy: "OR('Org1MSP.member')" }))
    await net.network.channel('main').deploy('vault', { ...DEFINITION, collections, sequence: 2 })
    expect(await net.put('pulled', ['k'], 'after the removal')).toBeLessThan(blockNumber + references.length)
    written.resolve()
    expect(await pull).toEqual(references.map(() => ({ status: Status.NOT_A_MEMBER, rwset: new Uint8Array(0) })))
  })

  it('is answered only for a current peer of a member', async () => {
    await using net = await start()
    const blockNumber = await net.put('pushed', ['k'], 'secret')
    const references = [{ namespace: 'vault', collection: 'pushed', blockNumber, txNumber: 0 }]
    const pull = async (from: string) => (await net.ask(from, ORG1, PULL, references))[0]!
    expect(Buffer.from((await pull(ORG2B)).rwset).toString()).toContain('secret')
    expect(await pull(ORG3)).toEqual({ status: Status.NOT_A_MEMBER, rwset: new Uint8Array(0) })
    expect(net.metric(ORG1, 'refused_total', { reason: 'not_a_member' })).toBe(1)

    await net.network.channel('main').revoke('Org2', ORG2B)
    for (const from of [ORG2B, 'orderer0.orderer'])
      for (const service of [PULL, OFFER])
        await expect(net.ask(from, ORG1, service, references)).rejects.toMatchObject({ code: 'PRIVATE_DATA_PEER_REFUSED' })
    expect(net.metric(ORG1, 'refused_total', { reason: 'not_a_peer' })).toBeGreaterThanOrEqual(4)

    expect((await pull(ORG2)).status).toBe(Status.OK)
    const collections = COLLECTIONS.map((collection) => ({ ...collection, policy: "OR('Org1MSP.member')" }))
    await net.network.channel('main').deploy('vault', { ...DEFINITION, collections, sequence: 2 })
    expect((await pull(ORG2)).status).toBe(Status.NOT_A_MEMBER)
  })
})

it('a peer refuses offers for collections that are not its own, malformed requests, and too many at once', async () => {
  await using net = await start()
  const offered = { namespace: 'vault', collection: 'pushed', txId: 't', hash: sha256(Uint8Array.of(1)) }
  const answers = await net.ask(ORG1, ORG3, OFFER, [
    offered,
    { ...offered, collection: 'unknown' },
    { ...offered, namespace: 'unknown' },
  ])
  expect(answers.map(({ status }) => status)).toEqual(Array(3).fill(Status.NOT_A_MEMBER))

  const malformed = [
    Uint8Array.of(0xff),
    Request.encode({ references: Array(MAX_BATCH_SETS + 1).fill(offered) }),
    Request.encode({ references: [{ ...offered, txId: 'x'.repeat(5_000) }] }),
  ]
  for (const bytes of malformed) await expect(net.send(ORG3, ORG1, OFFER, bytes)).rejects.toMatchObject({ code: 'NODE_BAD_CALL' })
  expect(net.metric(ORG1, 'refused_total', { reason: 'malformed' })).toBe(3)

  const held = Promise.withResolvers<void>()
  net.tamper.set(ORG3, (response) => held.promise.then(() => response))
  const pending = Array.from({ length: MAX_REQUESTS_PER_PEER }, () => net.ask(ORG3, ORG1, OFFER, [offered]))
  await expect(net.ask(ORG3, ORG1, OFFER, [offered])).rejects.toMatchObject({ code: 'PRIVATE_DATA_PEER_BUSY' })
  held.resolve()
  for (const [answer] of await Promise.all(pending)) expect(answer?.status).toBe(Status.MISSING)
})

describe('a member that cannot get the values', () => {
  it('discards forged ones, commits the same result, reports the gap and fills it later', async () => {
    await using net = await start()
    net.tamper.set(ORG1, forge)
    const block = await net.put('pulled', ['k'], 'the true value')
    expect(new Set(net.network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
    expect(await net.missing(ORG2)).toEqual([{ chaincode: 'vault', collection: 'pulled', transactions: 1, blocks: [block] }])
    expect(await net.missing(ORG3)).toEqual([])
    const gap = () => net.metric(ORG2, 'missing', { chaincode: 'vault', collection: 'pulled' })
    // Once at commit, and again in reconciliation.
    await eventually(() => expect(net.metric(ORG2, 'refused_total', { reason: 'hash_mismatch' })).toBeGreaterThan(1))
    expect(gap()).toBe(1)
    net.tamper.clear()
    await eventually(async () => expect([gap(), await net.missing(ORG2), await net.missing(ORG2B)]).toEqual([0, [], []]))
    expect(await net.get('Org2', 'pulled', 'k')).toBe('the true value')
  })

  it('waits for a peer that hangs in one block only', async () => {
    await using net = await start({ privateDataTimeout: 200 })
    await net.network.peer(ORG2B).stop()
    const held = Promise.withResolvers<void>()
    let pulls = 0
    net.tamper.set(ORG1, (response) => {
      pulls++
      return held.promise.then(() => response)
    })
    for (const key of ['a', 'b', 'c', 'd', 'e']) await net.put('pulled', [key], key)
    // One pull at the first commit, and one by reconciliation.
    expect(pulls).toBeLessThanOrEqual(2)
    held.resolve()
    net.time.skipped += AVOID_PEER_MS
    await eventually(async () => expect(await net.get('Org2', 'pulled', 'e')).toBe('e'))
  })

  it('reconciles the rest of a write set from which a key was purged', async () => {
    await using net = await start()
    await net.network.peer(ORG2).stop()
    await net.put('pushed', ['kept', 'purged'], 'value')
    await net.contract('Org1').submit('purge', 'pushed', 'purged', { endorsingOrganizations: ['Org1MSP'] })
    await net.network.peer(ORG2B).stop()
    await net.network.peer(ORG2).start()
    await net.settled()
    await eventually(async () => expect(await net.missing(ORG2)).toEqual([]))
    expect([await net.get('Org2', 'pushed', 'kept'), await net.get('Org2', 'pushed', 'purged')]).toEqual(['value', ''])
    expect(net.metric(ORG2, 'refused_total', { reason: 'hash_mismatch' })).toBe(0)
  })
})

it('a peer that joins from a snapshot gets the current values by reconciliation', async () => {
  await using net = await start()
  for (const value of ['old', 'current']) await net.put('pushed', ['k'], value)
  const snapshot = await net.network.peer(ORG1).snapshots('main').create()
  await net.network.organization('Org1').addPeer('peer1.org1', { snapshot })
  await eventually(async () => expect(await net.missing('peer1.org1')).toEqual([]))
  await net.network.peer(ORG1).stop()
  expect(await net.get('Org1', 'pushed', 'k')).toBe('current')
})

it.each([false, true])('the values of abandoned endorsements expire and are purged (restart: %s)', async (restarts) => {
  await using net = await start()
  const abandon = { purged: 'pulled', expired: 'brief', unrelated: 'pulled' }
  for (const [key, collection] of Object.entries(abandon)) await net.endorse(collection, [key], `abandoned ${key}`)
  const inFlight = await net.endorse('pulled', ['purged'], 'in flight')
  await net.put('pulled', ['purged'], 'committed')
  await net.contract('Org1').submit('purge', 'pulled', 'purged', { endorsingOrganizations: ['Org1MSP'] })
  await net.endorse('pulled', ['purged'], 'abandoned afterward')
  await net.contract('Org1').submit('tick')
  await eventually(async () => expect(await net.transientFiles(ORG1)).not.toContain('committed'))
  if (restarts) {
    await net.network.peer(ORG1).stop()
    await net.network.peer(ORG1).start()
  }
  await (await inFlight.submit()).getStatus()
  await net.settled()
  expect(await net.get('Org1', 'pulled', 'purged')).toBe('in flight')
  net.time.skipped += IN_FLIGHT_MS
  await eventually(async () =>
    expect((await net.transientFiles(ORG1)).match(/abandoned (purged|expired|unrelated|afterward)/g)?.sort()).toEqual([
      'abandoned afterward',
      'abandoned unrelated',
    ]),
  )
})

it('restarts and completes a purge whose block was pruned, without losing a transaction in flight', async () => {
  await using net = await start()
  const peer = net.network.peer(ORG1)
  await net.endorse('pulled', ['purged'], 'abandoned before')
  const inFlight = await net.endorse('pulled', ['other'], 'in flight')
  await net.contract('Org1').submit('purge', 'pulled', 'purged', { endorsingOrganizations: ['Org1MSP'] })
  await net.contract('Org1').submit('tick')
  const { block } = await peer.snapshots('main').create()
  await peer.snapshots('main').prune(block)
  await net.endorse('pulled', ['purged'], 'abandoned afterward')
  for (let restarts = 0; restarts < 2; restarts++) {
    await peer.stop()
    await peer.start()
  }
  await (await inFlight.submit()).getStatus()
  expect(await net.get('Org1', 'pulled', 'other')).toBe('in flight')
  net.time.skipped += IN_FLIGHT_MS
  await eventually(async () =>
    expect((await net.transientFiles(ORG1)).match(/abandoned (before|afterward)/g)).toEqual(['abandoned afterward']),
  )
})

it('tells a client to retry while the other members are down, although a non-member refuses', async () => {
  await using net = await start()
  await net.put('pushed', ['k'], 'value')
  await net.settled()
  for (const peer of [ORG2, ORG2B]) await net.network.peer(peer).stop()
  const copying = net.network.gateway('Org1').contract('vault').submit('copy', 'pushed', 'k')
  await expect(copying).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
})
