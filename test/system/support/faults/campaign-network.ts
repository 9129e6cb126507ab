import assert from 'node:assert/strict'
import { cp, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Network } from '@heddle/sdk'
import type { NodeOptions } from '../../../../packages/testkit/src/child.ts'
import { eventually } from '../eventually.ts'
import { createNetworkFolder, NodeProcesses } from '../node-processes.ts'
import { checkLedgers, type Receipt } from './check-ledgers.ts'
import { Load, type LoadOptions } from './load.ts'
import { WRITERS } from './writers.ts'

const LOSSY_NODE = fileURLToPath(new URL('./lossy-node.ts', import.meta.url))

export interface Layout {
  readonly ordering: string | { readonly use: string; readonly options: object }
  readonly orderers: number
  /** The disks of the orderers. A real one keeps unsynced data when its process is killed, because the page cache survives. */
  readonly disk?: 'loses unsynced data' | 'ignores syncs'
  /** Each has one peer. Default: Org1 and Org2. */
  readonly organizations?: readonly string[]
  /** Whether the chaincode `kv` needs the endorsements of all organizations, or of any one. */
  readonly endorsement?: 'AND' | 'OR'
  /** Further settings of the network, which may replace its channel and its chaincode. */
  readonly settings?: { readonly channels?: object; readonly [key: string]: unknown }
  /** Two nodes that share a process. */
  readonly together?: readonly [string, string]
}

export interface Clients extends LoadOptions {
  readonly writer: keyof typeof WRITERS
  /** Each has one client. Default: all. */
  readonly organizations?: readonly string[]
}

export const ordererNames = (count: number): string[] => Array.from({ length: count }, (_, i) => `orderer${i}.orderer`)

/** The network of a campaign, with all that its clients were told. */
export class CampaignNetwork extends NodeProcesses {
  readonly organizations: readonly string[]
  readonly processes: readonly string[]
  /** By key. */
  readonly receipts = new Map<string, Receipt>()
  /** The configurations of the nodes that have moved to another folder. */
  readonly moved = new Map<string, string>()
  client!: Network
  private readonly layout: Layout

  private constructor(folder: string, layout: Layout) {
    const { organizations = ['Org1', 'Org2'], together } = layout
    const peers = organizations.map((name) => `peer0.${name.toLowerCase()}`)
    super(folder, ordererNames(layout.orderers), peers)
    this.layout = layout
    this.organizations = organizations
    const alone = [...this.orderers, ...peers].filter((name) => !together?.includes(name))
    this.processes = together === undefined ? alone : [...alone, together.join('+')]
  }

  /** Creates the folders of the nodes, and starts none. */
  static async prepare(layout: Layout): Promise<CampaignNetwork> {
    const network = new CampaignNetwork(await createNetworkFolder('campaign'), layout)
    const { organizations, operationsPorts } = network
    const { ordering, orderers, settings, together, endorsement: operator = 'AND' } = layout
    const endorsement = `${operator}(${organizations.map((name) => `'${name}MSP.peer'`)})`
    const chaincodes = { kv: { module: './chaincode.ts', version: '1', endorsement } }
    await cp(new URL('./chaincode.ts', import.meta.url), join(network.folder, 'chaincode.ts'))
    const addresses = await network.assignAddresses()
    // A process serves the operations port of its first node.
    if (together !== undefined) operationsPorts.set(together[1], operationsPorts.get(together[0])!)
    await network.define({ organizations, ordering, orderers, chaincodes, log: { level: 'error' }, ...addresses, ...settings })
    return network
  }

  /** Starts all nodes, and deploys the chaincode at the first attempt. */
  async open(): Promise<void> {
    await this.start(...this.processes)
    this.client = await this.administer()
    await this.client.deploy()
  }

  async startLoad({ writer, organizations = this.organizations, ...options }: Clients): Promise<Load<Receipt>> {
    const load = new Load<Receipt>(options)
    for (const organization of organizations)
      load.add(organization, await WRITERS[writer]({ network: this.client, organization, orderers: this.orderers }))
    return load
  }

  /** Waits until all nodes have the same number of blocks, and returns it. */
  level(): Promise<number> {
    return eventually('all nodes have the same height', async () => {
      const heightOf = (name: string) =>
        this.metric(name, this.peers.includes(name) ? 'heddle_peer_height' : 'heddle_order_height', `node="${name}"`)
      const heights = await Promise.all([...this.orderers, ...this.peers].map(heightOf))
      assert.ok(heights[0]! > 0 && new Set(heights).size === 1, `the heights are ${heights}`)
      return heights[0]!
    })
  }

  /** Stops all nodes gracefully, and checks their logs and ledgers. See {@link checkLedgers} for the arguments. */
  async stopAndCheck(height: number, onlyReceiptsFrom?: number): Promise<string> {
    await this.client?.stop()
    await this.stop(...this.processes)
    // A node restarts a channel that has halted, so only its log tells.
    for (const name of this.processes)
      assert.doesNotMatch(await readFile(join(this.folder, `${name}.log`), 'utf8'), /halted/, name)
    const folders = (names: readonly string[]) => new Map(names.map((name) => [name, this.folderOf(name)]))
    const [channel = 'main'] = Object.keys(this.layout.settings?.channels ?? {})
    const receipts = [...this.receipts.values()]
    const [orderers, peers] = [folders(this.orderers), folders(this.peers)]
    assert.deepEqual(await checkLedgers({ channel, orderers, peers, height, receipts, onlyReceiptsFrom }), [])
    return `${receipts.length} acknowledged, in ${height} blocks`
  }

  folderOf(node: string): string {
    return join(dirname(this.installationOf(node).config), 'data/nodes', node)
  }

  protected override installationOf(name: string): { heddle: string; config: string } {
    const { heddle, config } = super.installationOf(name)
    const isLossy = this.layout.disk !== undefined && this.orderers.includes(name)
    return { heddle: isLossy ? LOSSY_NODE : heddle, config: this.moved.get(name) ?? config }
  }

  protected override optionsOf(): NodeOptions {
    return { env: { HEDDLE_TEST_IGNORE_SYNC: this.layout.disk === 'ignores syncs' ? '1' : '' } }
  }
}
