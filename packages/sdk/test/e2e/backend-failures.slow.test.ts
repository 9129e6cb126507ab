import type { Membership } from '@heddle/api/identity'
import { errorFamily } from '@heddle/api/utilities'
import { createNetwork, defineChaincode, HeddleError, manualClock, type Network, type Overrides, Tokens } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { describe, expect, it, vi } from 'vitest'

const RemoteError = errorFamily('TestRemoteError', {
  TEST_REMOTE_BUSY: { duty: 'retry', meaning: 'Nothing happened.' },
  TEST_REMOTE_LOST: { duty: 'ask-status', meaning: 'The response was lost.' },
})
const busy = (): never => {
  throw new RemoteError('TEST_REMOTE_BUSY', 'busy')
}
const lost = (): never => {
  throw new RemoteError('TEST_REMOTE_LOST', 'response lost')
}
const bug = (): never => {
  throw new TypeError('a bug')
}
const WAIT = { timeout: 60_000, interval: 5 }

const counter = defineChaincode({
  async add(stub, key) {
    const count = Number(Buffer.from((await stub.getState(key)) ?? []).toString())
    for await (const _entry of stub.getStateByRange('x', 'y'));
    await stub.putState(key, Buffer.from(String(count + 1)))
    return String(count + 1)
  },
})

/** Runs in place of a port call. `call` makes the real one. */
type Fault = (call: () => unknown) => unknown
type Interceptor = (site: string, call: () => unknown) => unknown

const READS = ['get', 'getMany', 'range']
const PORTS = {
  node: {
    Signer: ['sign'],
    IdentityProvider: ['createMembership', 'keyOf', 'verifyAll'],
    ChaincodeRuntime: ['load'],
  },
  channel: {
    StateDB: [...READS, 'snapshot', 'savePoint', 'commit'],
    PrivateDataStore: ['put', 'get'],
    HistoryStore: ['commit', 'savePoint'],
    BlockStore: ['append', 'appendAll', 'get', 'transaction', 'knownTransactions'],
    OrderingService: ['submit'],
  },
}
/** The ports that methods return. */
const RETURNED: Record<string, readonly [string, readonly string[]]> = {
  createMembership: ['Membership', ['identity', 'satisfies'] satisfies (keyof Membership)[]],
  load: ['ChaincodeInstance', ['invoke']],
  snapshot: ['StateSnapshot', [...READS, 'release']],
  range: ['StateIterator', ['next', 'close']],
}

function intercepted<T extends object>(inner: T, name: string, methods: readonly string[], intercept: Interceptor): T {
  return new Proxy(inner, {
    get(_, key: string) {
      const member = Reflect.get(inner, key)
      if (typeof member !== 'function') return member
      if (!methods.includes(key)) return member.bind(inner)
      const returned = RETURNED[key]
      const wrap = (result: object) => (returned ? intercepted(result, `${name} ${returned[0]}`, returned[1], intercept) : result)
      return (...args: unknown[]) =>
        intercept(`${name}.${key}`, () => {
          const result = member.apply(inner, args)
          return result instanceof Promise ? result.then(wrap) : wrap(result)
        })
    },
  })
}

/** Starts one peer and one orderer whose port calls all pass through `intercept`. */
function start(intercept: Interceptor, more: object = {}): Promise<Network> {
  const wrapAll = (container: Parameters<Overrides['node'] & {}>[0], ports: Record<string, string[]>, role: string): void => {
    for (const [name, methods] of Object.entries(ports))
      container.wrap(Tokens[name as 'Signer'], (inner) => intercepted(inner, `${role} ${name}`, methods, intercept))
  }
  const overrides: Overrides = {
    node: (container, { role }) => wrapAll(container, PORTS.node, role),
    channel: (container, { node }) => wrapAll(container, PORTS.channel, node.role),
  }
  const chaincodes = { counter: { chaincode: counter } }
  return createNetwork({ organizations: ['Org1'], chaincodes, overrides, log: { level: 'silent' }, ...more })
}

const add = (network: Network, key = 'a'): Promise<unknown> =>
  network
    .gateway('Org1', { timeouts: { commitStatus: 20_000 } })
    .contract('counter')
    .submit('add', key)

/** Returns the validation codes of all transactions in the chain. */
async function codesOf(network: Network): Promise<number[]> {
  const channel = network.channel('main')
  const blocks = await Promise.all(Array.from({ length: channel.height }, (_, number) => channel.block(number)))
  return blocks.flatMap((block) => [...block!.metadataAt(2)])
}

const afterCall: Fault = (call) => {
  const result = call()
  return result instanceof Promise ? result.then(lost) : lost()
}

it('tells the client to retry if a store fails with an unknown outcome during a simulation', async () => {
  let isDown = false
  await using network = await start((site, call) => (isDown && site.endsWith('StateIterator.next') ? lost() : call()))
  isDown = true
  await expect(add(network)).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE', duty: 'retry' })
  const evaluation = network.gateway('Org1').contract('counter').evaluate('add', 'a')
  await expect(evaluation).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE', duty: 'retry' })
})

describe('a failure at each port call of a transaction in turn', () => {
  const faults: Record<string, Fault> = {
    'an error with duty retry': busy,
    'a lost response': afterCall,
    'an untyped error': bug,
    'a result of the wrong shape': (call) => Promise.resolve(call()).then(() => null),
  }

  it.each(Object.entries(faults))('%s changes no validation result', async (name, fault) => {
    const isTransient = fault === busy || fault === afterCall
    const sites = new Set<string>()
    let countdown = -1
    let failed: string | undefined
    await using network = await start((site, call) => {
      if (countdown-- !== 0) return call()
      failed = site
      return fault(call)
    })
    for (let position = 0; ; position++) {
      failed = undefined
      countdown = position
      const error = await add(network, `key${position}`).then(
        () => undefined,
        (thrown) => thrown,
      )
      countdown = -1
      if (failed === undefined) break
      sites.add(failed)
      const where = `${name} in ${failed}`
      if (error !== undefined) expect(error, where).toBeInstanceOf(HeddleError)
      // Only the client may repeat these two calls.
      if (fault === busy && !/invoke|submit/.test(failed)) expect(error, where).toBeUndefined()
      const { peers, orderers } = network.status()
      const halted = [...peers, ...orderers].filter(({ channels }) => channels.some((channel) => channel.halted !== undefined))
      if (isTransient) expect(halted, where).toEqual([])
      for (const node of [...network.orderers, ...network.peers].filter((each) => halted.some((one) => one.name === each.name))) {
        await node.stop()
        await node.start()
      }
      await add(network, `next${position}`)
      expect(new Set(await codesOf(network)), where).toEqual(new Set([0]))
    }
    expect([...sites]).toEqual(
      expect.arrayContaining([
        'peer Signer.sign',
        'peer IdentityProvider.verifyAll',
        'peer IdentityProvider Membership.identity',
        'peer StateDB StateSnapshot.get',
        'peer StateDB StateIterator.next',
        'peer StateDB.commit',
        'peer HistoryStore.commit',
        'peer BlockStore.append',
        'orderer Signer.sign',
        'orderer BlockStore.append',
        'orderer OrderingService.submit',
      ]),
    )
  })
})

describe('an outage', () => {
  it.each(['peer StateDB.commit', 'peer BlockStore.append', 'orderer Signer.sign', 'peer StateDB.range'])(
    'of %s makes the node not ready until it ends',
    async (failing) => {
      let isDown = false
      await using network = await start((site, call) => (isDown && site === failing ? busy() : call()), {
        operations: { port: 0 },
      })
      const ready = () => fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/readyz`)
      isDown = true
      const added = add(network)
      await vi.waitFor(async () => expect(await (await ready()).text()).toMatch(/retrying .*busy/), WAIT)
      expect((await ready()).status).toBe(503)
      isDown = false
      await added
      expect((await ready()).status).toBe(200)
      expect(new Set(await codesOf(network))).toEqual(new Set([0]))
    },
  )

  it('does not keep a node from stopping, and the block is committed after the restart', async () => {
    let isDown = false
    await using network = await start((site, call) => (isDown && site === 'peer StateDB.commit' ? busy() : call()))
    const peer = network.peers[0]!
    isDown = true
    const added = add(network).catch(() => {})
    await vi.waitFor(() => expect(peer.status().notReadyReason).toContain('StateDB.commit'), WAIT)
    await peer.stop()
    isDown = false
    await peer.start()
    await added
    expect(Buffer.from((await add(network)) as Uint8Array).toString()).toBe('2')
  })
})

it('awaits a commit that missed its deadline instead of repeating it', async () => {
  const clock = manualClock()
  const release = Promise.withResolvers<void>()
  let commits: number | undefined
  await using network = await start(
    (site, call) => {
      if (commits === undefined || site !== 'peer StateDB.commit') return call()
      commits++
      return release.promise.then(call)
    },
    { clock },
  )
  const peer = network.peers[0]!
  commits = 0
  const added = add(network).catch(() => {})
  await vi.waitFor(() => expect(commits).toBe(1), WAIT)
  const whileTimePasses = (check: () => void) =>
    vi.waitFor(() => {
      clock.advance(5_000)
      check()
    }, WAIT)
  await whileTimePasses(() => expect(peer.status().notReadyReason).toMatch(/StateDB.commit: .*\(rule: settle within 30000 ms\)/))
  const until = clock.monotonic() + 50_000
  await whileTimePasses(() => expect(clock.monotonic()).toBeGreaterThan(until))
  release.resolve()
  await whileTimePasses(() => expect(peer.status().notReadyReason).toBeUndefined())
  await added
  expect(commits).toBe(1)
  expect(peer.status().channels[0]!.halted).toBeUndefined()
})

it('sends proposals to the other peer while the state database of one is down', async () => {
  const clock = manualClock()
  let isDown = false
  const overrides: Overrides = {
    channel(container, { node }) {
      if (node.name !== 'peer1.org1') return
      container.wrap(Tokens.StateDB, (inner) =>
        intercepted(inner, 'StateDB', PORTS.channel.StateDB, (site, call) => (isDown && site.endsWith('.get') ? busy() : call())),
      )
    },
  }
  await using network = await start((_, call) => call(), { clock, overrides, organizations: [{ name: 'Org1', peers: 2 }] })
  const contract = network.gateway('Org1').contract('counter')
  isDown = true
  // The gateway rotates among the peers, so one of these finds the outage.
  for (const key of ['a', 'b']) contract.evaluate('add', key).catch(() => {})
  await vi.waitFor(() => expect(network.peer('peer1.org1').status().notReadyReason).toContain('busy'), WAIT)
  clock.advance(2_000)
  for (const key of ['c', 'd', 'e', 'f']) expect(Buffer.from(await contract.evaluate('add', key)).toString()).toBe('1')
  isDown = false
})
