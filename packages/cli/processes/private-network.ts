import { appendFileSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type Contract, loadConfigFile, type Network, prepareNetwork, startNetwork } from '@heddle/core'
import { freePorts } from '@heddle/testkit'
import { Child } from '../../testkit/src/child.ts'

const HEDDLE = new URL('../dist/main.js', import.meta.url)
const WAIT_TIMEOUT_MS = 120_000
const POLL_INTERVAL_MS = 25

export const ORDERER = 'orderer0.orderer'

/** Where a node may hold bytes. */
export type Place = 'files' | 'log' | 'messages'

/** Returns the first result that is not false. An error counts as false until the timeout. */
export async function eventually<T>(what: string, attempt: () => Promise<T | false>): Promise<T> {
  let cause: unknown
  for (const end = performance.now() + WAIT_TIMEOUT_MS; performance.now() < end; await pause(POLL_INTERVAL_MS)) {
    const result = await attempt().catch((error: unknown) => {
      cause = error
      return false as const
    })
    if (result !== false) return result
  }
  throw new Error(`timed out waiting until ${what}${cause === undefined ? '' : `: ${cause}`}`)
}

/** Returns the chaincode's definition. `pushed` needs a second copy, `pulled` is never pushed, and `brief` expires. */
function chaincode(members: readonly string[], sequence: number) {
  const policy = `OR(${members.map((name) => `'${name}MSP.member'`).join(', ')})`
  const common = { policy, memberOnlyRead: true, memberOnlyWrite: true }
  return {
    module: fileURLToPath(new URL('./private-chaincode.ts', import.meta.url)),
    version: '1',
    sequence,
    // Org1 endorses alone, so the others get values only from its peer.
    endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer', 'Org3MSP.peer')",
    collections: [
      { ...common, name: 'pushed', requiredPeerCount: 1, maxPeerCount: 2 },
      { ...common, name: 'pulled', requiredPeerCount: 0, maxPeerCount: 0 },
      { ...common, name: 'brief', requiredPeerCount: 1, maxPeerCount: 2, blockToLive: 3 },
    ],
  }
}

/** Three organizations and a Raft orderer. Each node is a `heddle node start` process whose log and received messages are recorded. */
export class PrivateNetwork {
  readonly peers: readonly string[]
  private readonly folder: string
  private readonly isGossip: boolean
  private readonly config: string
  private readonly children = new Map<string, Child>()
  private readonly operationsPorts = new Map<string, number>()
  private definition: object = {}
  private client: Network | undefined

  private constructor(folder: string, isGossip: boolean) {
    this.folder = folder
    this.isGossip = isGossip
    this.config = join(folder, 'network.json')
    // Gossip spreads blocks within an organization, so it needs one with a second peer.
    this.peers = ['peer0.org1', 'peer0.org2', ...(isGossip ? ['peer1.org2'] : []), 'peer0.org3']
  }

  static async create(isGossip: boolean): Promise<PrivateNetwork> {
    // Inside the repository, so that the plugins resolve.
    const cache = fileURLToPath(new URL('../../../.cache', import.meta.url))
    await mkdir(cache, { recursive: true })
    return new PrivateNetwork(await mkdtemp(join(cache, 'private-data-')), isGossip)
  }

  async open(): Promise<void> {
    const names = [ORDERER, ...this.peers]
    const ports = await freePorts(3 * names.length)
    for (const name of names) this.operationsPorts.set(name, ports.pop()!)
    const address = (): string => `127.0.0.1:${ports.pop()}`
    const election = { claimInterval: 200, leaderTimeout: 3000, startupGracePeriod: 500 }
    this.definition = {
      organizations: ['Org1', { name: 'Org2', peers: this.of('Org2').length }, 'Org3'],
      ordering: 'raft',
      ...(this.isGossip ? { dissemination: { use: 'gossip', options: { election, antiEntropy: { interval: 200 } } } } : {}),
      chaincodeRuntime: 'inline',
      storage: { folder: './data' },
      nodes: Object.fromEntries(names.map((name) => [name, { address: address(), operations: this.operationsPorts.get(name) }])),
      services: Object.fromEntries(this.peers.map((name) => [name, address()])),
      log: { level: 'debug' },
      limits: { privateDataTimeout: 30_000 },
    }
    await prepareNetwork(await this.configure(['Org1', 'Org2'], 1))
    await this.start(...names)
    await this.deploy(['Org1', 'Org2'], 1)
  }

  /** Commits a definition with these members of the collections. */
  async deploy(members: readonly string[], sequence: number): Promise<void> {
    await this.client?.stop()
    const client = await startNetwork(await this.configure(members, sequence), { only: [] })
    this.client = client
    await eventually('the chaincode is deployed', () => client.deploy())
    await this.settled()
  }

  /** Returns the peers of an organization. */
  of(organization: string): string[] {
    return this.peers.filter((name) => name.endsWith(organization.toLowerCase()))
  }

  contract(organization: string): Contract {
    return this.client!.gateway(organization).contract('vault')
  }

  get network(): Network {
    return this.client!
  }

  async start(...names: readonly string[]): Promise<void> {
    const starting = names.map(async (name) => {
      const child = Child.node(name, HEDDLE, ['node', 'start', '--node', name, '--config', this.config, '--json'], {
        execArgv: ['--import', new URL('./record-tls.ts', import.meta.url).href],
        env: { RECEIVED_FILE: this.pathOf(name, 'messages') },
        stderr: 'lines',
      })
      this.children.set(name, child)
      child.onLine((line) => appendFileSync(this.pathOf(name, 'log'), `${line}\n`))
      await child.waitForLine((line) => line.includes('"event":"ready"'), WAIT_TIMEOUT_MS)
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
    return JSON.parse(await Child.node('heddle', HEDDLE, [...args, '--json'], { cwd: this.folder }).output())
  }

  /** Returns the sum of a node's metric over the series whose labels contain `label`. */
  async metric(name: string, metric: string, label = ''): Promise<number> {
    const text = await (await fetch(`http://127.0.0.1:${this.operationsPorts.get(name)}/metrics`)).text()
    const lines = text.split('\n').filter((line) => line.startsWith(`${metric}{`) && line.includes(label))
    return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
  }

  /** Waits until the running peers have committed all blocks that were ordered. */
  async settled(): Promise<void> {
    const height = await eventually(
      'the orderer reports its height',
      async () => (await this.metric(ORDERER, 'heddle_order_height')) || false,
    )
    for (const name of this.peers.filter((peer) => this.children.has(peer)))
      await eventually(`${name} has ${height} blocks`, async () => (await this.metric(name, 'heddle_peer_height')) >= height)
  }

  /** Returns the places in which a node has a marker, as it is or in hex or base64. */
  async search(name: string, marker: string): Promise<Place[]> {
    const bytes = Buffer.from(marker)
    // Base64 has three alignments, and its last characters depend on what follows.
    const base64 = [0, 1, 2].map((skip) => bytes.subarray(skip).toString('base64').slice(0, -4))
    const needles = [marker, bytes.toString('hex'), ...base64]
    const entries = await readdir(join(this.folder, 'data/nodes', name), { recursive: true, withFileTypes: true })
    const paths: Record<Place, string[]> = {
      files: entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name)),
      log: [this.pathOf(name, 'log')],
      messages: [this.pathOf(name, 'messages')],
    }
    const found = new Set<Place>()
    for (const place of ['files', 'log', 'messages'] as const)
      for (const path of paths[place]) {
        // A file that vanished may have been rewritten under another name.
        const content = await readFile(path).catch((error) =>
          error.code === 'ENOENT' && place === 'files' ? undefined : Promise.reject(error),
        )
        if (content === undefined) return this.search(name, marker)
        if (needles.some((needle) => content.includes(needle))) found.add(place)
      }
    return [...found]
  }

  async close(keep: boolean): Promise<void> {
    await this.client?.stop()
    await this.kill(...this.children.keys())
    if (!keep) await rm(this.folder, { recursive: true, force: true })
  }

  private pathOf(name: string, place: Place): string {
    return join(this.folder, `${name}.${place}`)
  }

  private async configure(members: readonly string[], sequence: number) {
    await writeFile(this.config, JSON.stringify({ ...this.definition, chaincodes: { vault: chaincode(members, sequence) } }))
    const config = await loadConfigFile(this.config)
    return { ...config, log: { ...config.log, level: 'silent' as const } }
  }
}
