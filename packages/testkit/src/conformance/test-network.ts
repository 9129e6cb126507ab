import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { type Plugin, type PluginKind, seededRandom, silentLogger } from '@heddle/api/utilities'
import { definePlugin, orderingFromLog } from '@heddle/consensus-kit'
import { type Contract, createNetwork, type Network, type NetworkOptions } from '@heddle/sdk'
import type { PeerServiceDefinition } from '@heddle/sdk/types'
import { assertTransient } from '../backend.ts'
import { freePorts } from '../free-ports.ts'
import { MemoryLogs } from '../ordered-log-conformance/memory-log.ts'
import { byUtf8, RandomData } from '../random-data.ts'
import { NotTested } from '../test-api.ts'
import { awaiting } from '../wait.ts'
import { watched } from '../watched.ts'
import type { Fixture } from './fixture.ts'

export const CHANNEL = 'main'
const ORGANIZATIONS = ['Org1', 'Org2']
const CHAINCODE = new URL(import.meta.url.endsWith('.ts') ? './records-chaincode.ts' : './records-chaincode.js', import.meta.url)
  .href
const POLL_MS = 10

/** Returns an ordering plugin for testing other kinds, so that their authors need not install one. */
function memoryOrdering(): Plugin<'ordering', never> {
  const logs = new MemoryLogs(seededRandom('network'))
  return definePlugin({
    name: 'testkit-ordering',
    provides: 'ordering',
    capabilities: { faultModel: 'none', simulable: false, nodes: { min: 1 } },
    create: () => orderingFromLog({ provider: logs.provider() }),
  })
}

/** A network of two organizations that uses the plugin under test, and a model of what its ledger must contain. */
export class TestNetwork {
  readonly fixture: Fixture
  private readonly options: NetworkOptions
  private readonly random = new RandomData('network')
  private readonly model = new Map<string, string>()
  private running: Network | undefined
  private isDisposed = false

  private constructor(fixture: Fixture, options: NetworkOptions) {
    this.fixture = fixture
    this.options = options
    fixture.defer(() => {
      this.isDisposed = true
      return this.running?.stop()
    })
  }

  /**
   * @param inMemory whether the network has no data folder, which requires a durable block store
   * @param source a chaincode with the functions of `records-chaincode.ts`
   */
  static async start(
    fixture: Fixture,
    plugin: Plugin<PluginKind, never>,
    orderers: number,
    inMemory: boolean,
    source: ChaincodeSource = { kind: 'module', url: CHAINCODE },
  ): Promise<TestNetwork> {
    if (source.kind !== 'module') throw new NotTested('a network gives only modules to the runtime that `chaincodeRuntime` names')
    const create: typeof plugin.create = async (...args) => watched(await plugin.create(...args), 'plugin.')
    const choice = { use: { ...plugin, create }, options: fixture.options }
    const kind: string = plugin.provides
    // A network loads a CA plugin only if it serves a CA.
    const ports = kind === 'certificateAuthority' ? await freePorts(ORGANIZATIONS.length) : []
    const addressed =
      kind === 'transport' ? ['orderer0.orderer', ...ORGANIZATIONS.map((name) => `peer0.${name.toLowerCase()}`)] : []
    const addresses = (await freePorts(addressed.length)).map((port, i) => [addressed[i], `127.0.0.1:${port}`])
    const network = new TestNetwork(fixture, {
      ...(addressed.length > 0 && { nodes: Object.fromEntries(addresses) }),
      organizations: ORGANIZATIONS.map((name, i) => ({
        name,
        clients: ['alice', 'eve'],
        peers: kind === 'dissemination' ? 2 : 1,
        ...(i in ports && { ca: `127.0.0.1:${ports[i]}` }),
      })),
      orderers,
      ordering: memoryOrdering(),
      stateDb: 'memory',
      chaincodeRuntime: 'inline',
      chaincodes: { records: { module: source.url, ...(source.export !== undefined && { export: source.export }) } },
      storage: inMemory ? 'memory' : { folder: fixture.folder() },
      logger: silentLogger,
      ...(kind === 'service' ? { peerServices: { tested: choice as PeerServiceDefinition } } : { [kind]: choice }),
    })
    await network.open()
    return network
  }

  get network(): Network {
    return this.running!
  }

  /** Starts the network, or stops it and starts a new one on the same data folder. */
  async open(): Promise<void> {
    await this.running?.stop()
    this.running = await awaiting(
      'the network to start and deploy its chaincode',
      createNetwork({ ...this.options, debug: false }),
    )
    if (this.isDisposed) await this.running.stop()
  }

  /** Stops all nodes, runs `meanwhile`, and starts them again. */
  async restartNodes(meanwhile?: () => unknown): Promise<void> {
    const { peers, orderers } = this.network
    for (const nodes of [peers, orderers]) await Promise.all(nodes.map((node) => node.stop()))
    await meanwhile?.()
    for (const nodes of [orderers, peers]) await Promise.all(nodes.map((node) => node.start()))
  }

  contract(client = 'alice', organization = 'Org1'): Contract {
    return this.network.gateway(organization, { as: client }).contract('records')
  }

  /** Commits one write. After a temporary failure it submits the write again, as a client would. */
  async put(key: string, value: string): Promise<void> {
    for (;;) {
      try {
        await awaiting('a transaction to commit', this.contract().submit('record', key, value))
        break
      } catch (error) {
        assertTransient(error)
        await this.pause(`a transaction to commit; the last attempt failed with ${String(error)}`)
      }
    }
    if (value === '') this.model.delete(key)
    else this.model.set(key, value)
  }

  /** Commits concurrent random writes and one deletion. */
  async write(count = 6): Promise<void> {
    const random = this.random
    const keys = new Set(Array.from({ length: count }, () => `k${random.key()}`))
    await Promise.all([...keys].map((key) => this.put(key, random.text(1 + random.below(3000)))))
    await this.put(random.pick([...keys]), '')
  }

  /** Commits a transaction with a stale read, and asserts that it is invalid. */
  async conflict(): Promise<void> {
    const stale = await this.contract()
      .newProposal('record', { arguments: ['contested', 'stale'], avoidConflicts: false })
      .endorse()
    await this.put('contested', 'current')
    assert.equal((await (await stale.submit()).getStatus()).successful, false, 'a transaction with a stale read was valid')
  }

  /** Asserts that all nodes reach the same chain, and that each organization reads what the model contains. */
  async verify(): Promise<void> {
    const { peers, orderers } = this.network
    const heights = (): Set<unknown> => new Set([...peers, ...orderers].map((node) => node.height(CHANNEL)))
    while (heights().size > 1) await this.pause(`all nodes to reach one height; they have ${[...heights()].join(', ')}`)
    for (const peer of peers) {
      const behind = () => peer.status().services.flatMap(({ channels }) => channels.filter(({ lag }) => lag > 0))
      while (behind().length > 0) await this.pause(`the service to handle all blocks: ${JSON.stringify(behind())}`)
    }
    assert.equal(new Set(peers.map((peer) => peer.commitHash(CHANNEL))).size, 1, 'the peers have different commit hashes')
    const expected = [...this.model].sort(([a], [b]) => byUtf8(a, b))
    const brief = (entries: readonly string[][]): unknown =>
      entries.map(([key, value]) => [key, value!.length, value!.slice(-12)])
    for (const organization of ORGANIZATIONS) {
      const listed = await this.contract('alice', organization).evaluate('records')
      assert.deepEqual(brief(JSON.parse(Buffer.from(listed).toString())), brief(expected))
    }
  }

  /** Waits before the next attempt, and ends the attempts of a test that has timed out. */
  private async pause(awaited: string): Promise<void> {
    await awaiting(awaited, sleep(POLL_MS))
    assert.ok(!this.isDisposed, 'the test has ended')
  }
}
