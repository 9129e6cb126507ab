import { readFileSync } from 'node:fs'
import type { StateDB } from '@heddle/api/state-db'
import type { Clock } from '@heddle/api/utilities'
import { TOKEN_RULES } from '@heddle/core/internal/compose/tokens'
import {
  type Container,
  createNetwork,
  createToken,
  inject,
  injectable,
  type LedgerReader,
  type Overrides,
  Tokens,
} from '@heddle/sdk'
import type { Resolver } from '@heddle/sdk/types'
import { type Token } from '@heddle/sdk/types'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { delay, injectAll, singleton } from 'tsyringe'
import { describe, expect, expectTypeOf, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

const start = (overrides: Overrides) =>
  createNetwork({ organizations: ['Org1'], chaincodes: { asset: { chaincode: asset } }, log: { level: 'silent' }, overrides })
const onPeerChannel = (hook: (container: Container) => void): Overrides => ({
  channel: (container, { node }) => (node.role === 'peer' ? hook(container) : undefined),
})
const changeable = Object.entries(TOKEN_RULES)
  .filter(([, { isFixed }]) => isFixed !== true)
  .map(([name, { scope }]) => ({ name, scope, token: Tokens[name as keyof typeof Tokens] as Token<object> }))

describe.each(changeable)('$name', ({ name, scope, token }) => {
  it('is used through its wrapper, and a transaction still commits', async () => {
    const { methods, properties = [] } = TOKEN_RULES[name as keyof typeof Tokens]
    let calls = 0
    const counting = (target: Record<string, (...args: unknown[]) => unknown>, names: readonly string[]) =>
      Object.fromEntries(
        names.map((method) => [
          method,
          (...args: unknown[]) => {
            calls++
            return target[method]!(...args)
          },
        ]),
      )
    // Environment has no methods of its own, so its logger stands in.
    const wrapper = (inner: never) =>
      properties.includes('logger' as never)
        ? { logger: Object.assign(Object.create(inner['logger']), counting(inner['logger'], ['child'])) }
        : counting(inner, methods)
    await using network = await start({
      [scope]: (container: Container) => container.wrap(token as Token<never>, wrapper as never),
    })
    const contract = network.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
    await network.stop()
    expect(calls).toBeGreaterThan(0)
  })

  it('is checked when it is replaced', async () => {
    const starting = start({ [scope]: (container: Container) => container.register(token, { useValue: {} }) })
    await expect(starting).rejects.toMatchObject({ code: 'PLUGIN_CREATE_FAILED', data: { token: name } })
  })
})

it('documents the scope and role of every token', () => {
  const page = readFileSync(new URL('../../../../docs/reference/tokens.md', import.meta.url), 'utf8')
  const rows = page
    .split('\n## ')[0]!
    .split('\n')
    .filter((line) => line.startsWith('| `'))
  expect(rows.map((row) => row.split('|', 5).map((cell) => cell.trim()))).toEqual(
    Object.entries(TOKEN_RULES).map(([name, { scope, alsoIn = [], role = '' }]) => [
      '',
      `\`${name}\``,
      scope,
      alsoIn.join(', '),
      role,
    ]),
  )
})

it('types what is resolved and registered by its token', () => {
  const hook = (container: Container): void => {
    // @ts-expect-error a number is not a clock
    container.register(Tokens.Clock, { useValue: 42 })
    // @ts-expect-error neither is a logger
    container.register(Tokens.Clock, { useFactory: (scope) => scope.resolve(Tokens.Logger) })
    // @ts-expect-error a wrapper must keep the signature
    container.wrap(Tokens.Clock, () => ({ now: () => 'noon' }))
    // @ts-expect-error a service needs start and stop
    container.addService(class {})
  }
  const clock = (scope: Resolver) => scope.resolve(Tokens.Clock)
  expectTypeOf(clock).returns.toEqualTypeOf<Clock>()
  expectTypeOf(hook).toExtend<Overrides['network']>()
})

describe('replacing and wrapping', () => {
  it('injects the dependencies of a class that replaces a pipeline service', async () => {
    const channels: string[] = []
    @injectable()
    class ClosedValidator {
      constructor(@inject(Tokens.ChannelName) channel: string, @inject(Tokens.StateDB) _state: StateDB) {
        channels.push(channel)
      }
      prepare(): never {
        throw new Error('validation is closed')
      }
      validate(): never {
        throw new Error('unreachable')
      }
    }
    const overrides = onPeerChannel((container) => container.register(Tokens.BlockValidator, { useClass: ClosedValidator }))
    await using network = await createNetwork({ organizations: ['Org1'], log: { level: 'silent' }, overrides })
    await network.channel('main').setBatchTimeout(5)
    expect(channels).toEqual(['main'])
    expect(network.peer('peer0.org1').status().channels[0]?.halted?.message).toContain('validation is closed')
  })

  it('applies wrappers from the inside out, on top of a replacement, and closes it once', async () => {
    const calls: string[] = []
    const logging = (label: string) => (db: StateDB) => ({
      close() {
        calls.push(label)
        return db.close()
      },
    })
    const replacement = Object.assign(new MemoryStateDB(), { close: async () => void calls.push('replacement') })
    const network = await start(
      onPeerChannel((container) => {
        container.wrap(Tokens.StateDB, logging('inner'))
        container.wrap(Tokens.StateDB, async (db) => logging('outer')(db))
        container.register(Tokens.StateDB, { useValue: replacement })
      }),
    )
    await network.stop()
    expect(calls).toEqual(['outer', 'inner', 'replacement'])
  })

  it('closes the default when its wrapper fails', async () => {
    let closed = 0
    const starting = start(
      onPeerChannel((container) => {
        container.wrap(Tokens.StateDB, () => ({ close: async () => void closed++ }))
        container.wrap(Tokens.StateDB, () => Promise.reject(new Error('no license')))
      }),
    )
    await expect(starting).rejects.toMatchObject({
      message: expect.stringContaining('overrides.channel: StateDB failed: no license'),
    })
    expect(closed).toBe(1)
  })

  it('waits for the declared dependencies of a factory', async () => {
    const heights: number[] = []
    const Height = createToken<number>('Height')
    await using _ = await start(
      onPeerChannel((container) => {
        container.register(Height, { dependencies: [Tokens.HistoryStore], useFactory: async () => 7 })
        container.register(Tokens.StateDB, {
          dependencies: [Height],
          useFactory(scope) {
            heights.push(scope.resolve(Height))
            return new MemoryStateDB()
          },
        })
      }),
    )
    expect(heights).toEqual([7])
  })

  it('gives each organization and each peer a gateway scope that outlives restarts', async () => {
    const scopes: unknown[] = []
    await using network = await start({ gateway: (_, scope) => void scopes.push(scope) })
    const { gateway } = network.peer('peer0.org1').host
    await network.peer('peer0.org1').stop()
    await network.peer('peer0.org1').start()
    expect(network.peer('peer0.org1').host.gateway).toBe(gateway)
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    expect(scopes).toEqual([
      { mspId: 'Org1MSP', peer: undefined },
      { mspId: 'Org1MSP', peer: 'peer0.org1' },
    ])
  })
})

describe('services', () => {
  it('start from the outside in and stop in reverse, before the stores close', async () => {
    const events: string[] = []
    const service = (name: string) => ({
      useValue: { start: async () => void events.push(`start ${name}`), stop: async () => void events.push(`stop ${name}`) },
    })
    const network = await start({
      network: (container) => container.addService(service('network')),
      node: (container, { role }) => (role === 'peer' ? container.addService(service('node')) : undefined),
      ...onPeerChannel((container) => {
        container.addService(service('first'))
        container.addService(service('second'))
        container.wrap(Tokens.StateDB, () => ({ close: async () => void events.push('close state') }))
        container.wrap(Tokens.Committer, (committer) => ({
          stop: () => committer.stop().then(() => void events.push('stop committer')),
        }))
      }),
    })
    expect(events.splice(0)).toEqual(['start network', 'start node', 'start first', 'start second'])
    await network.stop()
    expect(events).toEqual(['stop committer', 'stop second', 'stop first', 'close state', 'stop node', 'stop network'])
  })

  it('share an injectable class, and get undefined for an optional dependency that is absent', async () => {
    const seen: unknown[] = []
    @injectable()
    class Shared {
      constructor(@inject(Tokens.LedgerReader) readonly ledger: LedgerReader) {}
    }
    @injectable()
    class First {
      constructor(@inject(Shared) shared: Shared, @inject(createToken('Absent'), { isOptional: true }) absent?: unknown) {
        seen.push(shared, absent)
      }
      async start() {}
      async stop() {}
    }
    await using _ = await start(
      onPeerChannel((container) => {
        container.addService(First)
        container.addService({ useFactory: (scope) => new First(scope.resolve(Shared)) })
      }),
    )
    expect(seen).toEqual([expect.any(Shared), undefined, seen[0], undefined])
    expect(seen[2]).toBe(seen[0])
  })

  it('do not halt the channel when a commit listener throws or rejects', async () => {
    let calls = 0
    const useFactory = (scope: Resolver) => ({
      async start() {
        scope.resolve(Tokens.LedgerReader).onCommit(() => {
          if (calls++ % 2 === 0) throw new Error('thrown')
          return Promise.reject(new Error('rejected'))
        })
      },
      async stop() {},
    })
    await using network = await start(onPeerChannel((container) => container.addService({ useFactory })))
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    expect(calls).toBe(network.channel('main').height - 1)
  })

  it('are stopped when their start fails, and fail the start of the network', async () => {
    let stops = 0
    const useValue = { start: () => Promise.reject(new Error('port taken')), stop: async () => void stops++ }
    await expect(start({ network: (container) => container.addService({ useValue }) })).rejects.toMatchObject({
      code: 'PLUGIN_CREATE_FAILED',
      message: expect.stringContaining('overrides.network: service 1 failed: port taken'),
    })
    expect(stops).toBe(1)
  })

  it('are stopped again when the node stopped during their start', async () => {
    const [entered, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let starts = 0
    let isOpen = false
    const useValue = {
      async start() {
        if (++starts === 2) {
          entered.resolve()
          await release.promise
        }
        isOpen = true
      },
      async stop() {
        isOpen = false
      },
    }
    await using network = await start({
      node: (container, { role }) => (role === 'peer' ? container.addService({ useValue }) : undefined),
    })
    const peer = network.peer('peer0.org1')
    await peer.stop()
    const starting = peer.start()
    await entered.promise
    await peer.stop()
    release.resolve()
    await expect(starting).rejects.toMatchObject({ code: 'NODE_STOPPED' })
    expect(isOpen).toBe(false)
  })
})

describe('tsyringe conventions', () => {
  it('creates a @singleton() class once for each scope, so it never keeps the components of another', async () => {
    const nodes: string[] = []
    @singleton()
    class Service {
      constructor(@inject(Tokens.NodeName) private readonly node: string) {}
      async start() {
        nodes.push(this.node)
      }
      async stop() {}
    }
    await using _ = await start({ node: (container) => container.addService(Service) })
    expect(nodes).toEqual(['orderer0.orderer', 'peer0.org1'])
  })

  it('injects an inherited constructor without type metadata, as esbuild compiles it', async () => {
    const clocks: unknown[] = []
    class Base {
      constructor(clock: Clock) {
        clocks.push(clock)
      }
      async start() {}
      async stop() {}
    }
    inject(Tokens.Clock)(Base, undefined, 0)
    await using _ = await start({ network: (container) => container.addService(class extends Base {}) })
    expect(clocks).toEqual([expect.objectContaining({ now: expect.any(Function) })])
  })
})

it('gives a wrapper its declared dependencies, and the forwarded members as this', async () => {
  const seen: unknown[] = []
  await using network = await start(
    onPeerChannel((container) =>
      container.wrap(
        Tokens.StateDB,
        (db, scope) => {
          seen.push(scope.resolve(Tokens.HistoryStore).savePoint())
          return {
            close(this: StateDB) {
              seen.push(this.savePoint())
              return db.close()
            },
          }
        },
        [Tokens.HistoryStore],
      ),
    ),
  )
  await network.stop()
  expect(seen).toEqual([undefined, expect.objectContaining({ blockNumber: 2 })])
})

it('ends the start of a node whose hook hangs when the node is stopped', async () => {
  const entered = Promise.withResolvers<void>()
  let hangs = false
  await using network = await start({
    channel() {
      if (!hangs) return
      entered.resolve()
      return new Promise(() => {})
    },
  })
  const peer = network.peer('peer0.org1')
  await peer.stop()
  hangs = true
  const starting = peer.start().catch((error) => error.code)
  await entered.promise
  await network.stop()
  expect(await starting).toBe('NODE_STOPPED')
})

it('names a service that fails to stop', async () => {
  const useValue = { start: async () => {}, stop: () => Promise.reject(new Error('busy')) }
  const network = await start({ network: (container) => container.addService({ useValue }) })
  await expect(network.stop()).rejects.toMatchObject({ code: 'PLUGIN_FAILED', data: { token: 'service 1' } })
})

describe('errors name the token and the path to it', () => {
  const A = createToken<object>('A')
  const B = createToken<object>('B')
  class Idle {
    async start() {}
    async stop() {}
  }
  @injectable()
  class NeedsA extends Idle {
    constructor(@inject(A) _a: object) {
      super()
    }
  }
  @injectable()
  class NeedsLedger extends Idle {
    constructor(@inject(Tokens.LedgerReader) _ledger: LedgerReader) {
      super()
    }
  }
  @injectable()
  class StateOverLedger extends MemoryStateDB {
    constructor(@inject(Tokens.LedgerReader) _ledger: LedgerReader) {
      super()
    }
  }
  class Undecorated extends Idle {
    constructor(_clock: Clock) {
      super()
    }
  }
  @injectable()
  class WithoutToken extends Idle {
    constructor(_clock: Clock) {
      super()
    }
  }
  @injectable()
  class Delayed extends Idle {
    constructor(@inject(delay(() => Idle)) _idle: object) {
      super()
    }
  }
  @injectable()
  class NeedsAll extends Idle {
    constructor(@injectAll(A) _all: object[]) {
      super()
    }
  }
  const refuse = () => Promise.reject(new Error('refused'))
  const FAILED = 'PLUGIN_CREATE_FAILED'
  const MISSING = 'CONTAINER_MISSING_DEPENDENCY'
  const CYCLE = 'CONTAINER_DEPENDENCY_CYCLE'

  it.each<[string, Overrides, string, string, string]>([
    ['delay()', { network: (c) => c.addService(Delayed) }, MISSING, 'Delayed', 'uses delay()'],
    ['@injectAll', { network: (c) => c.addService(NeedsAll) }, MISSING, 'NeedsAll', 'uses @injectAll'],
    [
      'a cycle through the container of the hook',
      onPeerChannel((c) => c.register(Tokens.StateDB, { useFactory: () => c.resolve(Tokens.StateDB) })),
      CYCLE,
      'StateDB -> StateDB',
      'container.wrap',
    ],
    [
      'a transport that fails to start',
      { node: (c) => c.wrap(Tokens.Transport, () => ({ start: refuse })) },
      FAILED,
      'Environment -> Transport',
      'refused',
    ],
    [
      'an ordering service that fails to start',
      { channel: (c) => c.wrap(Tokens.OrderingService, () => ({ start: refuse })) },
      FAILED,
      'OrderingService',
      'refused',
    ],
    [
      'a property that is not a promise',
      { channel: (c) => c.wrap(Tokens.OrderingService, () => ({ failed: false as never })) },
      FAILED,
      'OrderingService',
      "no promise 'failed'",
    ],
    [
      'a getter that throws',
      {
        network: (c) =>
          c.wrap(Tokens.Clock, () => ({
            get now(): never {
              throw new Error('boom')
            },
          })),
      },
      FAILED,
      'Clock',
      'boom',
    ],
    ['an unregistered token', { network: (c) => c.addService(NeedsA) }, MISSING, 'NeedsA -> A', 'is not registered'],
    [
      'an inner scope',
      { network: (c) => c.addService(NeedsLedger) },
      MISSING,
      'NeedsLedger -> LedgerReader',
      'only in the channel scope',
    ],
    ['the other role', { channel: (c) => c.addService(NeedsLedger) }, MISSING, 'NeedsLedger -> LedgerReader', 'of peers'],
    ['a class without decorators', { network: (c) => c.addService(Undecorated) }, MISSING, 'Undecorated', 'parameter 1'],
    ['a parameter without a token', { network: (c) => c.addService(WithoutToken) }, MISSING, 'WithoutToken', '@inject'],
    ['a resolve in the hook', { network: (c) => void c.resolve(Tokens.Clock) }, MISSING, 'Clock', 'is created after'],
    [
      'an undeclared asynchronous dependency',
      onPeerChannel((c) => c.register(Tokens.BlockStore, { useFactory: (s) => s.resolve(Tokens.HistoryStore) as never })),
      MISSING,
      'BlockStore -> HistoryStore',
      'dependencies of the registration',
    ],
    [
      'a factory that resolves its own token',
      onPeerChannel((c) => c.register(Tokens.StateDB, { useFactory: async (s) => s.resolve(Tokens.StateDB) })),
      CYCLE,
      'StateDB -> StateDB',
      'container.wrap',
    ],
    [
      'two factories that resolve each other',
      {
        network(c) {
          c.register(A, { useFactory: (s) => s.resolve(B) })
          c.register(B, { useFactory: (s) => s.resolve(A) })
        },
      },
      CYCLE,
      'A -> B -> A',
      'depends on itself',
    ],
    [
      'two asynchronous factories that resolve each other',
      {
        network(c) {
          c.register(A, { useFactory: async (s) => s.resolve(B) })
          c.register(B, { useFactory: async (s) => s.resolve(A) })
        },
      },
      CYCLE,
      'A -> B -> A',
      'depends on itself',
    ],
    [
      'a cycle through the default components',
      onPeerChannel((c) => c.register(Tokens.StateDB, { useClass: StateOverLedger })),
      CYCLE,
      'StateDB -> StateOverLedger -> LedgerReader -> PeerLedger -> StateDB',
      'depends on itself',
    ],
    [
      'a service without stop',
      { network: (c) => c.addService(class Half {} as never) },
      'PLUGIN_CREATE_FAILED',
      'Half',
      "no method 'start'",
    ],
  ])('%s', async (_, overrides, code, path, hint) => {
    const error = await start(overrides).catch((thrown) => thrown)
    expect(error).toMatchObject({ code, data: { token: path.split(' -> ').at(-1), path: path.split(' -> ') } })
    expect(error.message).toContain(path)
    expect(error.message).toContain(hint)
  })

  it.each<[string, Overrides, string, string]>([
    [
      'a misspelled member',
      onPeerChannel((c) => c.wrap(Tokens.StateDB, () => ({ comit() {} }) as never)),
      'PLUGIN_CREATE_FAILED',
      "did you mean 'commit'",
    ],
    [
      'a wrapper that returns nothing',
      { network: (c) => c.wrap(Tokens.Clock, (() => {}) as never) },
      'PLUGIN_CREATE_FAILED',
      'returned undefined',
    ],
    ['a wrapper in the wrong scope', { node: (c) => c.wrap(Tokens.StateDB, () => ({})) }, 'CONFIG_INVALID', 'overrides.channel'],
    [
      'a misspelled token',
      { network: (c) => c.register((Tokens as never)['Clok'], { useValue: {} }) },
      'CONFIG_INVALID',
      'is not a token',
    ],
    ['a bare value', { network: (c) => c.register(Tokens.Clock, { now() {} } as never) }, 'CONFIG_INVALID', 'needs useValue'],
    ['a fixed token', { node: (c) => c.registerInstance(Tokens.NodeName, 'other') }, 'CONFIG_INVALID', 'names the scope'],
    ['an asynchronous gateway hook', { gateway: async () => {} }, 'CONFIG_INVALID', 'must not return promises'],
    ['a gateway service', { gateway: (c) => c.addService(Idle) }, 'CONFIG_INVALID', 'has no services'],
  ])('%s', async (_, overrides, code, hint) => {
    await expect(start(overrides)).rejects.toMatchObject({ code, message: expect.stringContaining(hint) })
  })

  it('a registration after the hook has returned', async () => {
    let kept: Container | undefined
    await using _ = await start({
      network(container) {
        kept = container
      },
    })
    expect(() => kept!.registerInstance(A, {})).toThrow('after overrides.network returned')
  })
})
