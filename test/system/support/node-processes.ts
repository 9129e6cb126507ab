import { appendFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { Child, type NodeOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from './eventually.ts'

const HEDDLE = fileURLToPath(new URL('../../../packages/cli/dist/main.js', import.meta.url))
const START_TIMEOUT_MS = 120_000

/** Returns the sum of a metric over the series whose labels contain `label`. */
export type Metrics = (metric: string, label?: string) => number

/** Creates a folder inside the repository, so that the plugins of a configuration in it resolve. */
export async function createNetworkFolder(prefix: string): Promise<string> {
  const cache = fileURLToPath(new URL('../../../.cache', import.meta.url))
  await mkdir(cache, { recursive: true })
  return mkdtemp(join(cache, `${prefix}-`))
}

/** The nodes of a network with one channel, each in a `heddle node start` process whose output goes to `NODE.log`. */
export class NodeProcesses {
  readonly folder: string
  readonly orderers: readonly string[]
  readonly peers: readonly string[]
  protected readonly config: string
  protected readonly children = new Map<string, Child>()
  protected readonly operationsPorts = new Map<string, number>()
  private readonly node: string

  /** `node` is the Node program that runs the nodes and the commands. */
  constructor(folder: string, orderers: readonly string[], peers: readonly string[], node: string = process.execPath) {
    this.node = node
    this.folder = folder
    this.orderers = orderers
    this.peers = peers
    this.config = join(folder, 'network.json')
  }

  async start(...names: readonly string[]): Promise<void> {
    const starting = names.map(async (name) => {
      const { heddle, config } = this.installationOf(name)
      const args = ['node', 'start', '--node', name, '--config', config, '--json']
      const { execArgv = [], ...options } = this.optionsOf(name)
      const child = new Child(name, this.node, [...execArgv, heddle, ...args], { ...options, stderr: 'lines' })
      this.children.set(name, child)
      child.onLine((line) => appendFileSync(join(this.folder, `${name}.log`), `${line}\n`))
      await child.waitForLine((line) => line.includes('"event":"ready"'), START_TIMEOUT_MS)
    })
    await Promise.all(starting)
  }

  /** Sends SIGKILL. */
  async kill(...names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.children.get(name)?.kill()))
    for (const name of names) this.children.delete(name)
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

  /** Waits until some peers, by default the running ones, have committed all blocks that were ordered, and returns their number. */
  async settled(peers = this.peers.filter((peer) => this.children.has(peer))): Promise<number> {
    const height = await eventually('the orderers report their height', async () => {
      return Math.max(...(await Promise.all(this.orderers.map((name) => this.metric(name, 'heddle_order_height'))))) || false
    })
    for (const name of peers)
      await eventually(`${name} has ${height} blocks`, async () => (await this.metric(name, 'heddle_peer_height')) >= height)
    return height
  }

  async close(keep: boolean): Promise<void> {
    await this.kill(...this.children.keys())
    if (!keep) await rm(this.folder, { recursive: true, force: true })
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
