// @module-tag extended
// Compares the verdict of a peer's status with real transactions through that peer. Each node is a network of its own, reached over TCP.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TransportError } from '@heddle/api/transport'
import {
  createNetwork,
  defineChaincode,
  type Network,
  type NetworkConfig,
  type NetworkOptions,
  prepareNetwork,
  startNetwork,
  systemClock,
  Tokens,
} from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import type { RemedyStep } from '@heddle/sdk/types'
import { type ChannelStatus } from '@heddle/sdk/types'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { freeAddresses, startServing } from '../../../../fabric/test/processes.fixture.ts'
import { componentsOf } from '../../../test/support/network-components.ts'
import { resolveConfig } from '../../config/resolve-config.ts'

const [A, B, C] = ['peer0.a', 'peer0.b', 'peer0.c'] as const
const ORDERERS = [0, 1, 2, 3].map((i) => `orderer${i}.orderer`)
const EVENTUALLY = { timeout: 90_000, interval: 250 }
const HOUR_MS = 3_600_000

const chaincode = defineChaincode({
  put: (stub) => stub.putState(stub.getTxID(), Buffer.from('v')),
  hide: (stub) => stub.putPrivateData('secrets', stub.getTxID(), stub.getTransient().get('value')!),
})
const secrets = {
  name: 'secrets',
  policy: "OR('AMSP.member', 'BMSP.member', 'CMSP.member')",
  requiredPeerCount: 2,
  maxPeerCount: 2,
}
const CHAINCODES = {
  both: { chaincode, endorsement: "AND('AMSP.peer', 'BMSP.peer')" },
  either: { chaincode, endorsement: "OR('AMSP.peer', 'BMSP.peer')" },
  hidden: { chaincode, endorsement: "AND('AMSP.peer', 'BMSP.peer')", collections: [secrets] },
}

type ChannelOf = ReturnType<Network['channel']>

class Cluster {
  readonly nodes = new Map<string, Network>()
  /** The broken links, each as `FROM>TO`. */
  readonly cuts = new Set<string>()
  /** The links that lose only one-way messages, such as those of consensus. */
  readonly lossy = new Set<string>()
  readonly skews = new Map<string, number>()
  config!: NetworkConfig
  private definition!: Parameters<typeof resolveConfig>[0]
  private folder!: string
  private operator!: Network

  async open(ordering: string, orderers: number): Promise<void> {
    const names = [...ORDERERS.slice(0, orderers), A, B, C]
    this.folder = await mkdtemp(join(tmpdir(), 'heddle-prediction-'))
    const addresses = await freeAddresses(names)
    const storage = { folder: this.folder }
    this.definition = { organizations: ['A', 'B', 'C'], ordering, orderers, ...addresses, storage, log: { level: 'silent' } }
    this.config = this.configWith(CHAINCODES)
    await prepareNetwork(this.config)
    await Promise.all(names.map((name) => this.start(name)))
    await vi.waitFor(async () => expect(await this.status()).toMatchObject({ findings: [] }), EVENTUALLY)
    this.operator = await startNetwork(this.config, { only: [] })
    await this.operator.deploy()
  }

  /** A client with a correct clock, which uses the gateway of the observing peer. */
  get gateway() {
    const timeouts = { endorse: 8000, submit: 8000, commitStatus: 8000 }
    return this.nodes.get(A)!.gateway(this.operator.organization('A').identity('client'), { clock: systemClock, timeouts })
  }

  configWith(chaincodes: NonNullable<NetworkOptions['chaincodes']>): NetworkConfig {
    return resolveConfig({ ...this.definition, chaincodes }, { from: 'code', base: import.meta.url })
  }

  async start(name: string, config = this.config): Promise<void> {
    if (this.nodes.has(name)) return
    const isCut = (to: string): boolean => this.cuts.has(`${name}>${to}`)
    const unreachable = () => new TransportError('TRANSPORT_UNREACHABLE', 'the link is cut')
    const network = await startServing(config, {
      only: [name],
      clock: { ...systemClock, now: () => systemClock.now() + (this.skews.get(name) ?? 0) },
      overrides: {
        node: (container) =>
          void container.wrap(Tokens.Transport, (transport) => ({
            send: (route, ...rest) =>
              isCut(route.to) || this.lossy.has(`${name}>${route.to}`) ? undefined : transport.send(route, ...rest),
            request: (route, ...rest) => (isCut(route.to) ? Promise.reject(unreachable()) : transport.request(route, ...rest)),
            async *stream(route, ...rest) {
              if (isCut(route.to)) throw unreachable()
              for await (const item of transport.stream(route, ...rest)) {
                if (isCut(route.to)) throw unreachable()
                yield item
              }
            },
          })),
      },
    })
    this.nodes.set(name, network)
  }

  async stop(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.nodes.get(name)?.stop()
      this.nodes.delete(name)
    }
  }

  cut(from: readonly string[], to: readonly string[]): void {
    for (const one of from) for (const other of to) this.cuts.add(`${one}>${other}`)
  }

  status(): Promise<ChannelStatus> {
    return this.nodes.get(A)!.peer(A).host.status('main')
  }

  /** Waits until status says that just these chaincodes and collections can commit, and then checks that with transactions. */
  async expectOnly(...working: readonly string[]): Promise<ChannelStatus> {
    const predicted = async () =>
      (await this.status()).chaincodes.flatMap(({ name, canCommit, collections }) => [
        ...(canCommit ? [name] : []),
        ...collections.flatMap((each) => (each.canCommit ? each.name : [])),
      ])
    await expect.poll(predicted, EVENTUALLY).toEqual(working)
    await expect.poll(() => this.committing(), EVENTUALLY).toEqual(working)
    const status = await this.status()
    expect(status.canCommit).toBe(working.length > 0)
    return status
  }

  /** Does what the steps of a remedy say. */
  async follow(steps: readonly RemedyStep[]): Promise<void> {
    for (const step of steps) {
      if ('stop' in step) await this.stop(...step.stop)
      else if ('start' in step) await Promise.all(step.start.map((name) => this.start(name)))
      else if ('run' in step) {
        expect(step.run.slice(0, 2)).toEqual(['channel', 'recover'])
        const lost = step.run.includes('--cancel') ? undefined : []
        await recoverChannel(this.config, 'main', { orderers: [step.at!], lost, cancel: lost === undefined })
      }
    }
  }

  async heal(): Promise<void> {
    this.cuts.clear()
    this.skews.clear()
    await Promise.all(this.config.nodes.map(({ name }) => this.start(name)))
    await vi.waitFor(async () => expect(await this.status()).toMatchObject({ findings: [], caveats: [] }), EVENTUALLY)
  }

  async close(): Promise<void> {
    await this.stop(...this.nodes.keys())
    await this.operator.stop()
    await rm(this.folder, { recursive: true })
  }

  private async committing(): Promise<string[]> {
    const { gateway } = this
    const calls = {
      ...Object.fromEntries(Object.keys(CHAINCODES).map((name) => [name, gateway.contract(name).submit('put')])),
      secrets: gateway.contract('hidden').submit('hide', { transient: { value: 'v' } }),
    }
    const outcomes = await Promise.allSettled(Object.values(calls))
    return Object.keys(calls).filter((_, i) => outcomes[i]!.status === 'fulfilled')
  }
}

const ALL = ['both', 'either', 'hidden', 'secrets']
const finding = (fields: object) => expect.objectContaining(fields)

function clusterOf(ordering: string, orderers: number): Cluster {
  const cluster = new Cluster()
  beforeAll(() => cluster.open(ordering, orderers))
  afterEach(() => cluster.heal())
  afterAll(() => cluster.close())
  return cluster
}

describe('on solo', () => {
  const cluster = clusterOf('solo', 1)

  it('an endorser that is stopped fails the chaincodes that need it', async () => {
    await cluster.expectOnly(...ALL)
    await cluster.stop(B)
    const { findings } = await cluster.expectOnly('either')
    expect(findings).toContainEqual(finding({ nodes: [B], problem: 'cannot endorse both, hidden' }))
    await cluster.follow(findings.flatMap(({ steps }) => steps))
    await cluster.expectOnly(...ALL)
  })

  it('an endorser that lacks the code fails that chaincode', async () => {
    await cluster.stop(B)
    await cluster.start(B, cluster.configWith({ ...CHAINCODES, both: { ...CHAINCODES.both, version: 'other' } }))
    const { findings } = await cluster.expectOnly('either', 'hidden', 'secrets')
    expect(findings).toMatchObject([{ nodes: [B], problem: 'cannot endorse both', reason: 'not installed or not approved' }])
    // The peer reads the definitions again only after a block or an installation.
    const peer = componentsOf(cluster.nodes.get(B)!).nodes.peers.get(B)!.node!
    await expect.poll(async () => (await peer.state('main'))!.height).toBe(cluster.nodes.get(A)!.peer(A).height('main'))
    using snapshot = vi.spyOn(peer.channel('main')!.ledger, 'snapshot')
    await peer.state('main')
    expect(snapshot).not.toHaveBeenCalled()
    await cluster.stop(B)
  })

  it('a wrong clock fails what needs that peer, and everything if it is that of the gateway', async () => {
    cluster.skews.set(B, HOUR_MS)
    expect((await cluster.expectOnly('either')).findings[0]).toMatchObject({
      kind: 'wrong_clock',
      nodes: [B],
      reason: 'about 60 min ahead',
    })
    cluster.skews.set(B, 0).set(A, -HOUR_MS)
    expect((await cluster.expectOnly()).findings[0]).toMatchObject({ kind: 'wrong_clock', nodes: [A] })
    cluster.skews.set(A, 0).set(ORDERERS[0]!, HOUR_MS)
    await cluster.expectOnly(...ALL)
  })

  it.each([
    ['one endorser does not reach enough members', B, C, B],
    ['too few members reach the first endorser', C, A, A],
  ])('a collection fails if %s', async (_, from, to, endorser) => {
    cluster.cut([from], [to])
    const { findings } = await cluster.expectOnly('both', 'either', 'hidden')
    expect(findings).toMatchObject([
      { nodes: [endorser], problem: 'cannot endorse hidden/secrets', reason: expect.stringContaining('requiredPeerCount is 2') },
    ])
  })

  it('nothing commits through a peer that reaches no orderer', async () => {
    cluster.cut([A], ORDERERS)
    expect((await cluster.expectOnly()).findings).toMatchObject([{ kind: 'no_response', nodes: [ORDERERS[0]] }])
  })

  it('an endorser that reaches no orderer still endorses, on a state that may be outdated', async () => {
    cluster.cut([B], ORDERERS)
    await cluster.gateway.contract('either').submit('put')
    await expect
      .poll(() => cluster.status(), EVENTUALLY)
      .toMatchObject({ canCommit: true, caveats: [expect.stringContaining(B)], findings: [{ kind: 'no_orderer', nodes: [B] }] })
    await cluster.gateway.contract('both').submit('put')
  })
})

describe('on Raft', () => {
  const cluster = clusterOf('raft', 4)
  const [half, rest] = [ORDERERS.slice(0, 2), ORDERERS.slice(2)]
  const recovering = async () => (await cluster.status()).findings.find(({ kind }) => kind === 'recovering')

  it('a partition gets no advice to recover', async () => {
    cluster.cut([A, ...half], rest)
    cluster.cut(rest, half)
    const { findings } = await cluster.expectOnly()
    expect(findings.flatMap(({ steps }) => steps.filter((step) => !('note' in step)))).toEqual([{ start: rest }])
  })

  it.each(['steps', 'alternative'] as const)('a half-started recovery ends by its %s', async (choice) => {
    await cluster.stop(...half)
    await recoverChannel(cluster.config, 'main', { orderers: half, lost: [] })
    await expect.poll(() => cluster.status(), EVENTUALLY).toMatchObject({ canCommit: false })
    await Promise.all(half.map((name) => cluster.start(name)))
    await expect.poll(recovering, EVENTUALLY).toMatchObject({ nodes: half, remedy: expect.stringMatching(/^cancel/) })
    await cluster.follow((await recovering())![choice]!)
    await cluster.expectOnly(...ALL)
  })

  it('canceling a recovery that has ended meanwhile changes nothing', async () => {
    await cluster.stop(...ORDERERS)
    await recoverChannel(cluster.config, 'main', { lost: [] })
    await Promise.all(ORDERERS.map((name) => cluster.start(name)))
    const hasEnded = (name: string) => cluster.nodes.get(name)!.orderer(name).status().channels[0]!.recovery === undefined
    await expect.poll(() => ORDERERS.every(hasEnded), { ...EVENTUALLY, interval: 5 }).toBe(true)
    await cluster.stop(...rest)
    await recoverChannel(cluster.config, 'main', { orderers: rest, cancel: true })
    await Promise.all(rest.map((name) => cluster.start(name)))
    await cluster.expectOnly(...ALL)
  })

  it('a recovery that is canceled after some orderers have replaced their logs is advised again', async () => {
    await cluster.stop(...ORDERERS)
    await recoverChannel(cluster.config, 'main', { lost: [] })
    cluster.lossy.add(`${rest[0]}>${rest[1]}`).add(`${rest[1]}>${rest[0]}`)
    await Promise.all(ORDERERS.map((name) => cluster.start(name)))
    await expect.poll(recovering, EVENTUALLY).toMatchObject({ nodes: rest })
    const hasNewLog = (name: string) => cluster.nodes.get(name)!.orderer(name).status().channels[0]!.recovery === undefined
    await expect.poll(() => half.every(hasNewLog), EVENTUALLY).toBe(true)
    await cluster.stop(...rest)
    await recoverChannel(cluster.config, 'main', { orderers: rest, cancel: true })
    cluster.lossy.clear()
    await Promise.all(rest.map((name) => cluster.start(name)))
    const first = async () => (await cluster.status()).findings[0]
    await expect.poll(first, EVENTUALLY).toMatchObject({ kind: 'state_lost', nodes: half })
    await cluster.follow((await first())!.steps)
    await cluster.expectOnly(...ALL)
  })
})

describe('on BFT', () => {
  const cluster = clusterOf('bft', 4)

  it('the gateway needs two of four consenters, and they need a third', async () => {
    cluster.cut([A], ORDERERS.slice(0, 2))
    await cluster.expectOnly(...ALL)
    await cluster.stop(...ORDERERS.slice(0, 2))
    await cluster.expectOnly()
  })
})

describe('in one process', () => {
  const create = (options: Partial<NetworkOptions>) =>
    createNetwork({ organizations: ['A', 'B', 'C'], log: { level: 'silent' }, ...options })

  it('a revoked endorser fails the chaincodes that need it', async () => {
    await using network = await create({ chaincodes: CHAINCODES })
    await network.channel('main').revoke('B', B)
    const { chaincodes, findings } = await network.peer(A).host.status('main')
    expect(chaincodes.map(({ canCommit }) => canCommit)).toEqual([false, true, false])
    expect(findings[0]).toMatchObject({ kind: 'certificate_invalid', nodes: [B] })
    await expect(network.gateway('A').contract('both').submit('put')).rejects.toMatchObject({ name: 'EndorseError' })
    await network.gateway('A').contract('either').submit('put')
  })

  it.each([
    ['the Writers policy', (channel: ChannelOf) => channel.setPolicy('/Channel/Application/A/Writers', "OR('AMSP.admin')")],
    ['an ACL', (channel: ChannelOf) => channel.setAcls({ 'peer/Propose': '/Channel/Application/A/Admins' })],
  ])('a user whom %s excludes gets a caveat', async (_, exclude) => {
    await using network = await create({ chaincodes: CHAINCODES })
    const caveats = async () => {
      const status = await network.gateway('A').contract('qscc').evaluate('GetChannelStatus', 'main')
      return JSON.parse(Buffer.from(status).toString()).caveats
    }
    expect(await caveats()).toEqual([])
    await exclude(network.channel('main'))
    expect(await caveats()).toEqual([expect.stringContaining('does not let this user submit')])
    await expect(network.gateway('A').contract('either').submit('put')).rejects.toThrow()
  })

  it('missing private data is a caveat, and is named only to its organization', async () => {
    const collections = [{ ...secrets, requiredPeerCount: 0, maxPeerCount: 0, policy: "OR('AMSP.member', 'BMSP.member')" }]
    const folder = await mkdtemp(join(tmpdir(), 'heddle-prediction-'))
    await using _ = { [Symbol.asyncDispose]: () => rm(folder, { recursive: true }) }
    await using network = await create({
      chaincodes: { hidden: { ...CHAINCODES.either, collections } },
      storage: { folder },
      requireTwoPrivateCopies: false,
    })
    await network.peer(B).stop()
    await network
      .gateway('A')
      .contract('hidden')
      .submit('hide', { transient: { value: 'v' } })
    await network.peer(A).stop()
    await network.peer(B).start()
    const gaps = async (observer: string) =>
      (await network.peer(observer).host.nodes('main')).find(({ name }) => name === B)!.missingPrivateData
    await expect.poll(() => gaps(B)).toEqual(['hidden/secrets'])
    expect(await gaps(C)).toEqual(['a collection'])
    expect((await network.peer(B).host.status('main')).caveats).toEqual([expect.stringContaining(`missing on ${B}`)])
    await network.peer(A).start()
    await expect.poll(() => network.peer(B).host.status('main'), EVENTUALLY).toMatchObject({ caveats: [] })
  })

  it('checks a bounded number of collections, and says so', async () => {
    const collections = Array.from({ length: 401 }, (_, i) => ({ ...secrets, name: `c${i}` }))
    await using network = await create({ chaincodes: { hidden: { ...CHAINCODES.hidden, collections } } })
    const { chaincodes, caveats } = await network.peer(A).host.status('main')
    expect(chaincodes[0]!.collections).toHaveLength(400)
    expect(caveats).toEqual([expect.stringContaining('too many')])
  })
})
