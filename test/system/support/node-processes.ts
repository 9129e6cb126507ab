import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, type Network, prepareNetwork, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { Child, type NodeOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from './eventually.ts'
import { HEDDLE, Processes } from './processes.ts'

/** Returns the sum of a metric over the series whose labels contain `label`. */
export type Metrics = (metric: string, label?: string) => number

/** Creates a folder inside the repository, so that the plugins of a configuration in it resolve. */
export async function createNetworkFolder(prefix: string): Promise<string> {
  const cache = fileURLToPath(new URL('../../../.cache', import.meta.url))
  await mkdir(cache, { recursive: true })
  return mkdtemp(join(cache, `${prefix}-`))
}

/** The nodes of a network with one channel, each in a `heddle node start` process. A name such as `A+B` stands for a process that runs both. */
export class NodeProcesses extends Processes {
  readonly orderers: readonly string[]
  readonly peers: readonly string[]
  readonly config: string
  protected readonly operationsPorts = new Map<string, number>()
  private readonly node: string
  private readonly administrators: Network[] = []

  /** `node` is the Node program that runs the nodes and the commands. */
  constructor(folder: string, orderers: readonly string[], peers: readonly string[], node: string = process.execPath) {
    super(folder)
    this.node = node
    this.orderers = orderers
    this.peers = peers
    this.config = join(folder, 'network.json')
  }

  async start(...names: readonly string[]): Promise<void> {
    const starting = names.map(async (name) => {
      const { heddle, config } = this.installationOf(name)
      const args = ['node', 'start', ...name.split('+').flatMap((node) => ['--node', node]), '--config', config, '--json']
      const { execArgv = [], ...options } = this.optionsOf(name)
      await this.serve(name, [this.node, ...execArgv, heddle, ...args], options)
    })
    await Promise.all(starting)
  }

  /** Starts nodes without waiting for them, so that a kill can hit their recovery. A failed start is among the `unexpectedExits`. */
  launch(...names: readonly string[]): void {
    this.start(...names).catch(() => {})
  }

  /** Waits until the nodes report that they are ready. */
  async ready(...names: readonly string[]): Promise<void> {
    for (const name of names)
      await eventually(`${name} is ready`, async () => {
        assert.deepEqual(this.unexpectedExits, [])
        const response = await fetch(`http://127.0.0.1:${this.operationsPorts.get(name)}/readyz`)
        assert.equal(response.status, 200, await response.text())
      })
  }

  /** Connects as the administrators and clients of all organizations. The connection ends with the network at the latest. */
  async administer(): Promise<Network> {
    const config = await loadConfigFile(this.config)
    const administrator = await startNetwork({ ...config, log: { ...config.log, level: 'silent' } }, { only: [] })
    this.administrators.push(administrator)
    return administrator
  }

  /** Runs a `heddle` command with `--json`, and returns its result. */
  async heddle(...args: readonly string[]): Promise<unknown> {
    return JSON.parse(await new Child('heddle', this.node, [HEDDLE, ...args, '--json'], { cwd: this.folder }).output())
  }

  /** Reads all metrics of a node. A metric that is absent counts as 0. */
  async scrape(name: string): Promise<Metrics> {
    const lines = (await (await fetch(`http://127.0.0.1:${this.operationsPorts.get(name)}/metrics`)).text()).split('\n')
    return (metric, label = '') =>
      lines
        .filter((line) => (line.startsWith(`${metric}{`) || line.startsWith(`${metric} `)) && line.includes(label))
        .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
  }

  async metric(name: string, metric: string, label?: string): Promise<number> {
    return (await this.scrape(name))(metric, label)
  }

  /** Waits until one of some running orderers leads, and returns its name. */
  leader(ordering: string): Promise<string> {
    return eventually('an orderer leads', async () => {
      for (const name of this.orderers) if ((await this.metric(name, `heddle_${ordering}_is_leader`)) === 1) return name
      return false
    })
  }

  /** Waits until some peers, by default the running ones, have committed all blocks that were ordered, and returns their number. */
  async settled(peers = this.peers.filter((peer) => this.servers.has(peer))): Promise<number> {
    const height = await eventually('the orderers report their height', async () => {
      return Math.max(...(await Promise.all(this.orderers.map((name) => this.metric(name, 'heddle_order_height'))))) || false
    })
    for (const name of peers)
      await eventually(`${name} has ${height} blocks`, async () => (await this.metric(name, 'heddle_peer_height')) >= height)
    return height
  }

  async close(keep: boolean): Promise<void> {
    for (const administrator of this.administrators.splice(0)) await administrator.stop()
    await this.kill(...this.servers.keys())
    if (!keep) await rm(this.folder, { recursive: true, force: true })
  }

  /** Writes the configuration, and creates the identities and the folders of its nodes. */
  protected async define(definition: object): Promise<void> {
    await writeFile(this.config, JSON.stringify({ storage: { folder: './data' }, ...definition }))
    const config = await loadConfigFile(this.config)
    await prepareNetwork({ ...config, log: { ...config.log, level: 'silent' } })
  }

  /** Deploys the chaincodes of the configuration, and returns the connection that did so. */
  protected async deployChaincodes(): Promise<Network> {
    const administrator = await this.administer()
    await eventually('the chaincode is deployed', () => administrator.deploy())
    await this.settled()
    return administrator
  }

  /** Chooses free ports, and returns the `nodes` and `services` of the configuration. */
  protected async assignAddresses(): Promise<{ nodes: Record<string, { address: string }>; services: Record<string, string> }> {
    const names = [...this.orderers, ...this.peers]
    const ports = await freePorts(3 * names.length)
    for (const name of names) this.operationsPorts.set(name, ports.pop()!)
    const address = (): string => `127.0.0.1:${ports.pop()}`
    return {
      nodes: Object.fromEntries(names.map((name) => [name, { address: address(), operations: this.operationsPorts.get(name) }])),
      services: Object.fromEntries(this.peers.map((name) => [name, address()])),
    }
  }

  /** Returns the paths of the `heddle` command that runs a node, and of the node's configuration. */
  protected installationOf(_name: string): { heddle: string; config: string } {
    return { heddle: HEDDLE, config: this.config }
  }

  protected optionsOf(_name: string): NodeOptions {
    return {}
  }
}
