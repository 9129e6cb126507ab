import { createHash } from 'node:crypto'
import { transactionId } from '@heddle/api/model'
import { Commit, type ConnectOptions, connect, Transaction } from '@heddle/client'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network, Tokens } from '@heddle/sdk'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

let isClosed = false
const shop = defineChaincode({
  async add(stub, key = '', amount = '1') {
    if (isClosed) throw new Error('the shop is closed')
    const value = Number(String(Buffer.from(await stub.getState(key)))) + Number(amount)
    await stub.putState(key, `${value}`)
    return `${value}`
  },
  async create(stub, key = '') {
    if ((await stub.getState(key)).length > 0) throw new Error('it exists')
    await stub.putState(key, '1')
    return 'created'
  },
  get: (stub, key = '') => stub.getState(key),
})

/** The commits of a peer wait for its entry. */
const gates = new Map<string, PromiseWithResolvers<void>>()
const start = () =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { shop: { chaincode: shop }, other: { chaincode: shop } },
    log: { level: 'silent' },
    overrides: {
      channel(container, { node }) {
        if (node.role !== 'peer') return
        container.wrap(Tokens.PeerLedger, (ledger) => ({
          async commit(block) {
            await gates.get(node.name)?.promise
            return ledger.commit(block)
          },
        }))
      },
    },
  })

let network: Network
let services: FabricServices
beforeAll(async () => {
  network = await start()
  services = await serveFabric(network)
})
afterEach(async () => {
  isClosed = false
  vi.restoreAllMocks()
  openGates()
  await network.channel('main').synchronize()
})
afterAll(async () => {
  await services.stop()
  await network.stop()
})

function holdCommits(...peers: string[]): void {
  for (const peer of peers) gates.set(peer, Promise.withResolvers())
}
function openGates(): void {
  for (const gate of gates.values()) gate.resolve()
  gates.clear()
}

/** Runs something between the endorsement and the submission of the next transaction. */
function beforeNextSubmit(action: () => Promise<unknown>): void {
  const { send } = Transaction.prototype
  vi.spyOn(Transaction.prototype, 'send').mockImplementationOnce(async function (this: Transaction, ...args) {
    await action()
    return send.apply(this, args)
  })
}

const user = (name = 'client') => network.organization('Org1').identity(name)
const stored = async (key: string) => String(await network.gateway('Org1').contract('shop').evaluate('get', key))
const failure = (code: string, text = '') => ({ code, message: expect.stringContaining(text) })

describe.each(['in the process', 'over gRPC'])('a call with an idempotency key %s', (name) => {
  /** Each gateway stands for a new process. */
  async function open(options: ConnectOptions = {}, peer = 'peer0.org1') {
    const target = name === 'over gRPC' ? { address: services.address(peer)!, tls: false as const } : network
    const timeouts = { evaluate: 300_000, endorse: 300_000, submit: 300_000 }
    const gateway = await connect(target, {
      identity: user(),
      channel: 'main',
      timeouts,
      ...(target === network && { peer }),
      ...options,
    })
    onTestFinished(() => gateway.close())
    return { gateway, channel: gateway.channel('main'), contract: gateway.contract('shop') }
  }
  let count = 0
  const fresh = () => {
    const key = `${name} ${count++}`
    return [key, { idempotencyKey: key, onRepetition: vi.fn() }] as const
  }

  it('returns the first result and marks it, although the contract would refuse now', async () => {
    const [key, options] = fresh()
    const first = await (await open()).contract.submitAsync('create', key, options)
    const status = await first.getStatus()
    expect(status).toMatchObject({ successful: true, isRepetition: false })
    // These are the IDs that the REST server of release 0.5 has used.
    const nonce = createHash('sha256').update(`["idempotency key","main","${key}",0]`).digest()
    expect(status.transactionId).toBe(transactionId(nonce, user().identity))
    expect(options.onRepetition).not.toHaveBeenCalled()

    const { contract, channel } = await open()
    expect(String(await contract.submit('create', key, options))).toBe('created')
    expect(options.onRepetition.mock.calls).toEqual([[{ transactionId: status.transactionId, blockNumber: status.blockNumber }]])
    expect(await (await contract.submitAsync('create', key, options)).getStatus()).toEqual({ ...status, isRepetition: true })
    expect(await channel.height()).toBe(status.blockNumber + 1)
    const { contract: admin } = await open({ identity: user('admin') })
    await expect(admin.submit('create', key, options)).rejects.toMatchObject(failure('ENDORSE_REFUSED', 'it exists'))
  })

  it('takes effect once if several processes make it at once', async () => {
    const [key, options] = fresh()
    const clients = await Promise.all(['peer0.org1', 'peer0.org2', 'peer0.org1', 'peer0.org2'].map((peer) => open({}, peer)))
    const results = await Promise.all(clients.map(({ contract }) => contract.submit('add', key, options)))
    expect(results.map(String)).toEqual(['1', '1', '1', '1'])
    expect(options.onRepetition).toHaveBeenCalledTimes(3)
    expect(await stored(key)).toBe('1')
  })

  it('fails if a call with other arguments overtakes it', async () => {
    const [key, options] = fresh()
    const { contract } = await open()
    beforeNextSubmit(() => contract.submit('add', key, '5', options))
    await expect(contract.submit('add', key, '7', options)).rejects.toMatchObject(failure('IDEMPOTENCY_KEY_REUSED'))
    expect(await stored(key)).toBe('5')
  })

  it('names what differs from the first call', async () => {
    const [key, options] = fresh()
    const transient = { price: '4', buyer: 'Ann' }
    await (await open()).contract.submit('add', key, { ...options, transient })
    const { mspId, certificate, privateKey } = user()
    const { gateway, contract } = await open({ identity: { mspId, certificate, privateKey } })
    const calls = {
      'another chaincode': () => gateway.contract('other').submit('add', key, { ...options, transient }),
      'another function': () => contract.submit('create', key, { ...options, transient }),
      'other arguments': () => contract.submit('add', key, '1', { ...options, transient }),
      'other transient data': () => contract.submit('add', key, { ...options, transient: { ...transient, price: '5' } }),
      'other transient data,': () => contract.submit('add', key, options),
    }
    for (const [what, call] of Object.entries(calls))
      await expect(call()).rejects.toMatchObject(failure('IDEMPOTENCY_KEY_REUSED', what))
    expect(options.onRepetition).not.toHaveBeenCalled()
    const same = { ...options, transient: { buyer: Buffer.from('Ann'), price: '4' } }
    expect(String(await contract.submit('add', key, same))).toBe('1')
    const signer = { sign: (message: Uint8Array) => user().signer!.sign(message) }
    const { contract: withDevice } = await open({ identity: { mspId, certificate, signer } })
    expect(String(await withDevice.submit('add', key, same))).toBe('1')
    expect(await stored(key)).toBe('1')
  })

  it('takes another spelling of the same JSON for a repetition, and compares every digit', async () => {
    const [key, options] = fresh()
    const { contract } = await open()
    const submit = (json: string) => contract.submit('create', key, json, { ...options, transient: { json } })
    await submit('{"a":9007199254740993,"b":1.5}')
    expect(String(await submit('{ "b": 1.50, "a": "9007199254740993" }'))).toBe('created')
    await expect(submit('{"a":9007199254740992,"b":1.5}')).rejects.toMatchObject(failure('IDEMPOTENCY_KEY_REUSED'))
  })

  it('is free again after a refusal, an invalid transaction and a conflict', async () => {
    const [key, keyed] = fresh()
    const options = { ...keyed, avoidConflicts: false }
    const { contract } = await open()
    isClosed = true
    await expect(contract.submit('add', key, options)).rejects.toMatchObject(failure('ENDORSE_REFUSED', 'closed'))
    isClosed = false
    await expect(contract.submit('add', key, '9', { ...options, endorsingOrganizations: ['Org1MSP'] })).rejects.toMatchObject(
      failure('TRANSACTION_INVALID', 'ENDORSEMENT_POLICY_FAILURE'),
    )
    beforeNextSubmit(() => contract.submit('add', key, '100'))
    await expect(contract.submit('add', key, options)).rejects.toMatchObject(failure('TRANSACTION_CONFLICT'))
    beforeNextSubmit(() => contract.submit('add', key, '100'))
    expect(String(await contract.submit('add', key, { ...options, retryConflicts: 1 }))).toBe('201')
    expect(options.onRepetition).not.toHaveBeenCalled()
    expect(String(await (await open()).contract.submit('add', key, options))).toBe('201')
    expect(await stored(key)).toBe('201')
  })

  it.each([
    ['is ordered, but not committed', ['peer0.org1', 'peer0.org2'], false],
    ['is ordered, and the contract would refuse now', ['peer0.org1', 'peer0.org2'], true],
    ["is committed, but not on the gateway's peer", ['peer0.org1'], false],
  ])('waits for a first call that %s', async (_, lagging, closes) => {
    const [key, options] = fresh()
    const { contract, channel } = await open()
    holdCommits(...lagging)
    const id = (await contract.submitAsync('add', key, options)).getTransactionId()
    if (lagging.length === 1) await network.peer('peer0.org2').reach('main', network.peer('peer0.org1').height('main') + 1)
    expect(await channel.transactionStatus(id)).toBeUndefined()
    isClosed = closes
    const { status } = Commit.prototype
    vi.spyOn(Commit.prototype, 'status').mockImplementationOnce(function (this: Commit, ...args) {
      openGates()
      return status.apply(this, args)
    })
    expect(String(await (await open()).contract.submit('add', key, options))).toBe('1')
    expect(options.onRepetition).toHaveBeenCalledOnce()
    expect(await stored(key)).toBe('1')
  })

  it('has a status that can be found by its ID', async () => {
    const [key] = fresh()
    const { contract, channel } = await open({ timeouts: { evaluate: 300_000 } })
    const invalid = await contract.submitAsync('add', key, { endorsingOrganizations: ['Org1MSP'] })
    const waited = await channel.transactionStatus(invalid.getTransactionId(), { wait: true })
    expect(waited).toMatchObject({ status: 'ENDORSEMENT_POLICY_FAILURE', successful: false })
    expect(await channel.transactionStatus(invalid.getTransactionId())).toEqual(waited)
    expect(await channel.transactionStatus('ab'.repeat(32))).toBeUndefined()
    await expect(channel.transactionStatus(key)).rejects.toMatchObject(failure('GATEWAY_BAD_ARGUMENT', '64 hexadecimal'))
    const { channel: hurried } = await open({ timeouts: { commitStatus: 1 } })
    await expect(hurried.transactionStatus('ab'.repeat(32), { wait: true })).rejects.toMatchObject({ duty: 'ask-status' })
  })
})

it('fails as already committed if the block is pruned, and goes on after a pruned invalid attempt', async () => {
  await using network = await start()
  const contract = network.gateway('Org1').contract('shop')
  const add = (key: string, more = {}) => contract.submit('add', key, { idempotencyKey: key, ...more })
  await add('valid')
  for (const key of ['invalid', 'later']) await expect(add(key, { endorsingOrganizations: ['Org1MSP'] })).rejects.toThrow()
  const peer = network.peer('peer0.org1')
  await contract.submit('add', 'filler')
  const snapshot = await peer.snapshots('main').create()
  await add('later')
  await network.organization('Org1').addPeer('peer1.org1', { snapshot })
  await peer.snapshots('main').prune()
  await using served = await serveFabric(network)
  const at = (name: string) =>
    connect(
      { address: served.address(name)!, tls: false },
      { identity: network.organization('Org1').identity('client'), channel: 'main' },
    )
  using pruned = await at('peer0.org1')
  using joined = await at('peer1.org1')
  await network.channel('main').synchronize()
  const repeat = (gateway: typeof pruned, key: string) => gateway.contract('shop').submit('add', key, { idempotencyKey: key })

  const committed = failure('TRANSACTION_ALREADY_COMMITTED', 'already committed')
  await expect(repeat(pruned, 'valid')).rejects.toMatchObject({ ...committed, data: { blockNumber: expect.any(Number) } })
  expect(String(await repeat(pruned, 'invalid'))).toBe('1')
  const readFrom = async (startBlock: number) => {
    for await (const { number } of pruned.channel('main').blockEvents({ startBlock })) expect(number).toBe(0)
  }
  for (const startBlock of [0, 1]) await expect(readFrom(startBlock)).rejects.toThrow('has pruned block 1 ')
  await peer.stop()
  await expect(repeat(joined, 'valid')).rejects.toMatchObject(committed)
  await expect(add('valid')).rejects.toMatchObject(committed)
  expect(String(await repeat(joined, 'later'))).toBe('1')
  for (const key of ['valid', 'invalid', 'later']) expect(String(await contract.evaluate('get', key))).toBe('1')
})

it('says that nothing was sent if the peer is down', async () => {
  const stopped = await serveFabric(network)
  const target = { address: stopped.address('peer0.org1')!, tls: false as const }
  await using gateway = await connect(target, { identity: user(), channel: 'main' })
  await stopped.stop()
  await expect(gateway.contract('shop').submit('add', 'down', { idempotencyKey: 'down' })).rejects.toMatchObject(
    failure('ENDORSE_UNAVAILABLE', 'has sent nothing'),
  )
})

it('calls the peer that is named, also in the process', async () => {
  using gateway = await connect(network, { organization: 'Org1', peer: 'peer0.org2' })
  holdCommits('peer0.org1')
  await gateway.contract('shop').submitAsync('add', 'named')
  await network.peer('peer0.org2').reach('main', network.peer('peer0.org1').height('main') + 1)
  expect([String(await gateway.contract('shop').evaluate('get', 'named')), await stored('named')]).toEqual(['1', ''])
  await expect(connect(network, { peer: 'peer9.org1' })).rejects.toThrow('peer9.org1')
})

it('refuses the options that a method cannot honor, and keys through a relay', async () => {
  const contract = network.gateway('Org1').contract('shop')
  const sign = vi.fn()
  using relayed = await connect(
    { relay: 'http://relay.invalid', fetch: vi.fn() },
    { channel: 'main', identity: { ...user(), signer: { sign } } },
  )
  const calls = {
    'evaluate cannot honor the option idempotencyKey': () => contract.evaluate('get', { idempotencyKey: 'k' }),
    'newProposal cannot honor the option idempotencyKey': () => contract.newProposal('add', { idempotencyKey: 'k' }),
    'newProposal cannot honor the option retryConflicts': () => contract.newProposal('add', { retryConflicts: 1 }),
    'submitAsync cannot honor the option retryConflicts': () => contract.submitAsync('add', { retryConflicts: 1 }),
    'submit cannot honor the option asOfBlock': () => contract.submit('add', { asOfBlock: 0 }),
    'not empty': () => contract.submit('add', { idempotencyKey: '' }),
    'omit the option nonce': () => contract.submit('add', { idempotencyKey: 'k', nonce: new Uint8Array(16) }),
    'transient must be an object': () => contract.submit('add', { transient: new Map([['a', 'b']]) as never }),
    'refused through a relay': () => relayed.contract('shop').submit('add', { idempotencyKey: 'k' }),
    'a relay serves neither': () => relayed.channel('main').height(),
  }
  for (const [text, call] of Object.entries(calls))
    await expect((async () => call())()).rejects.toMatchObject(failure('GATEWAY_BAD_ARGUMENT', text))
  expect(sign).not.toHaveBeenCalled()
})
