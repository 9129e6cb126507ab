import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import type { ImportReport } from '@heddle/fabric/adopt'
import { parseDocument, stringify } from 'yaml'
import type { Child, ChildOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { freePortRange } from '../support/ports.ts'
import { HEDDLE, Processes } from '../support/processes.ts'
import { at, CHANNEL, Layout, type NodeLayout, ORGANIZATIONS, type Shape } from './layout.ts'
import { COLLECTION } from './records.ts'
import { StockClient } from './stock-client.ts'

/** A network of Fabric's programs, in which Heddle can replace any node. Set HEDDLE_TEST_KEEP to keep its folders and logs. */
export class MixedNetwork extends Layout {
  /** The first of ten ports that no node has. */
  readonly sparePort: number
  private readonly processes: Processes
  private readonly clients: StockClient[] = []

  private constructor(root: string, shape: Shape, port: number) {
    super(root, shape, port + 11)
    this.sparePort = port + 1
    this.processes = new Processes(root)
  }

  /** @param port the first of 50. Default: free ones */
  static async create(shape: Shape, port?: number): Promise<MixedNetwork> {
    const network = new MixedNetwork(await mkdtemp(join(tmpdir(), 'heddle-fabric-')), shape, port ?? (await freePortRange(50)))
    await network.write('builder/bin/detect', '#!/bin/sh\n')
    await network.write('builder/bin/build', '#!/bin/sh\ncp "$1"/connection.json "$3"\n')
    await network.write(
      'builder/bin/release',
      '#!/bin/sh\nmkdir -p "$2"/chaincode/server && cp "$1"/connection.json "$2"/chaincode/server\n',
    )
    for (const node of network.nodes) await network.write(settingsFile(node), stringify(network.settings(node)))
    return network
  }

  /** Starts Fabric with the chaincode `records`, which any one peer may endorse unless a policy is given. */
  async found(policy = "OR('Org1MSP.member','Org2MSP.member')"): Promise<void> {
    await this.write('crypto.yaml', stringify(this.cryptoConfig()))
    await this.write('configtx.yaml', stringify(this.configtx()))
    if (!existsSync(join(this.root, 'keys'))) await this.fabric('cryptogen generate --config crypto.yaml --output keys')
    await this.fabric(`configtxgen -profile Test -channelID ${CHANNEL} -outputBlock genesis.block`)
    for (const node of this.nodes) this.startFabric(node)
    for (const { name, port } of this.orderers)
      await eventually(`${name} joins`, () =>
        this.fabric(`osnadmin channel join -o ${at(port + 2)} --channelID ${CHANNEL} --config-block genesis.block`),
      )
    for (const peer of this.peers) await this.joinFabric(peer)
    await this.deploy(policy)
  }

  get packageId(): string {
    return `records:${createHash('sha256')
      .update(readFileSync(join(this.root, 'records.tgz')))
      .digest('hex')}`
  }

  async startChaincode(): Promise<void> {
    const server = [process.execPath, join(import.meta.dirname, 'chaincode-server.ts'), this.packageId, at(this.sparePort - 1)]
    if (this.shape.chaincode !== undefined) server.push(this.shape.chaincode)
    await this.processes.serve('chaincode', server, { env: { CORE_CHAINCODE_LOGGING_LEVEL: 'ERROR' } }, /^listening$/)
  }

  async tar(...args: string[]): Promise<void> {
    await this.processes.run(['tar', ...args])
  }

  async joinFabric(peer: NodeLayout): Promise<void> {
    await eventually(`${peer.name} joins`, () => this.peerCommand(peer, 'channel join -b genesis.block'))
  }

  startFabric({ name, role, home }: NodeLayout, env: NodeJS.ProcessEnv = {}): void {
    this.processes.begin(
      name,
      ...this.ofFabric(role === 'peer' ? 'peer node start' : 'orderer', { FABRIC_CFG_PATH: home, ...env }),
    )
  }

  pidOf(name: string): number {
    return this.processes.servers.get(name)!.pid!
  }

  /** Kills nodes of either kind. */
  async kill(...nodes: readonly Pick<NodeLayout, 'name'>[]): Promise<void> {
    await this.processes.kill(...nodes.map(({ name }) => name))
  }

  /** Imports a node into its organization's folder. */
  async import(node: NodeLayout, options = ''): Promise<ImportReport> {
    const { organization } = node
    const output = await this.heddle(
      organization,
      `import ${settingsFile(node)} --admin ${this.user(organization, 'Admin')}/msp --json ${options}`,
    )
    return JSON.parse(output.split('\n').findLast((line) => line.startsWith('{'))!)
  }

  startHeddle({ name, organization }: NodeLayout): Promise<Child> {
    return this.serve(name, organization, `node start --node ${name}`)
  }

  /** Starts a new node of Heddle from its organization's MSP folders and the genesis block. */
  async joinHeddle({ name, role, organization, address }: NodeLayout, folder: string): Promise<void> {
    const labels = name.split('.').slice(0, 1)
    const members =
      role === 'peer'
        ? { organizations: [{ name: organization, peers: labels }] }
        : { organizations: [], orderers: { organization, nodes: labels }, ordering: 'raft' }
    await this.write(
      `${folder}/network.yaml`,
      stringify({ consortium: true, ...members, nodes: { [name]: address }, services: { [name]: address } }),
    )
    await cp(
      this.folderOf(organization),
      join(this.root, folder, `data/organizations/${role}Organizations`, organization.toLowerCase()),
      { recursive: true },
    )
    await this.heddle(folder, 'node prepare')
    await this.heddle(folder, 'channel join ../genesis.block')
    await this.serve(name, folder, 'node start')
  }

  /** Changes a setting in a folder's network.yaml. */
  async configure(folder: string, path: readonly string[], value: unknown): Promise<void> {
    const file = join(this.root, folder, 'network.yaml')
    const document = parseDocument(readFileSync(file, 'utf8'))
    document.setIn(path, value)
    await writeFile(file, document.toString())
  }

  /** Kills nodes of Fabric, imports them, and starts them as Heddle's. */
  async replace(...nodes: readonly NodeLayout[]): Promise<void> {
    await this.kill(...nodes)
    for (const node of nodes) await this.import(node)
    await Promise.all(nodes.map((node) => this.startHeddle(node)))
  }

  /** Returns `ready`, or why a node of Heddle is not. */
  async readiness({ port }: NodeLayout): Promise<string> {
    const response = await fetch(`http://${at(port + 1)}/readyz`)
    return response.ok ? 'ready' : response.text()
  }

  /** Runs a command of Heddle in a folder, and returns its output. */
  async heddle(folder: string, command: string): Promise<string> {
    return this.processes.run(...(await this.ofHeddle(folder, command)))
  }

  /** Starts a command of Heddle that runs until it is interrupted. */
  async serve(name: string, folder: string, command: string): Promise<Child> {
    return this.processes.serve(name, ...(await this.ofHeddle(folder, command)))
  }

  /** Runs Fabric's `peer` against a peer, as its administrator. */
  peerCommand({ organization, home }: NodeLayout, command: string): Promise<string> {
    const admin = this.user(organization, 'Admin')
    const tls = {
      CORE_PEER_TLS_CLIENTCERT_FILE: `${admin}/tls/client.crt`,
      CORE_PEER_TLS_CLIENTKEY_FILE: `${admin}/tls/client.key`,
    }
    const [{ address, keys }] = this.orderers as [NodeLayout]
    const orderer = `-o ${address} --tls --cafile ${keys}/tls/ca.crt --clientauth --certfile ${admin}/tls/client.crt --keyfile ${admin}/tls/client.key`
    return this.fabric(`peer ${command.replace('ORDERER', orderer)}`, {
      FABRIC_CFG_PATH: home,
      CORE_PEER_MSPCONFIGPATH: `${admin}/msp`,
      ...tls,
    })
  }

  client(node: NodeLayout, user: 'Admin' | 'User1' = 'User1'): StockClient {
    return this.clientAs(node, node.organization, this.user(node.organization, user))
  }

  clientAs({ address, keys }: NodeLayout, organization: string, folder: string): StockClient {
    const client = new StockClient(address, `${organization}MSP`, folder, join(keys, 'tls', 'ca.crt'))
    this.clients.push(client)
    return client
  }

  async write(path: string, content: string | Uint8Array): Promise<void> {
    await mkdir(dirname(resolve(this.root, path)), { recursive: true })
    await writeFile(resolve(this.root, path), content, { mode: 0o755 })
  }

  async close(): Promise<void> {
    for (const client of this.clients) client.grpc.close()
    await this.processes[Symbol.asyncDispose]()
    if (process.env.HEDDLE_TEST_KEEP) process.stdout.write(`the folders and logs are in ${this.root}\n`)
    else await rm(this.root, { recursive: true, force: true })
  }

  private async deploy(policy: string): Promise<void> {
    const address = at(this.sparePort - 1)
    const collection = {
      name: COLLECTION,
      policy: "OR('Org1MSP.member','Org2MSP.member')",
      requiredPeerCount: 1,
      maxPeerCount: 2,
      memberOnlyRead: true,
    }
    await this.write('collections.json', JSON.stringify([collection]))
    await this.write('connection.json', JSON.stringify({ address, dial_timeout: '30s', tls_required: false }))
    await this.write('metadata.json', JSON.stringify({ type: 'ccaas', label: 'records' }))
    await this.tar('czf', 'code.tar.gz', 'connection.json')
    await this.tar('czf', 'records.tgz', 'metadata.json', 'code.tar.gz')
    await this.startChaincode()
    for (const peer of this.peers) await this.peerCommand(peer, 'lifecycle chaincode install records.tgz')
    const definition = `ORDERER -C ${CHANNEL} -n records -v 1 --sequence 1 --collections-config collections.json --signature-policy ${policy}`
    const anchors = ORGANIZATIONS.map((name) => this.anchorOf(name))
    for (const peer of anchors)
      await eventually('the approval commits', () =>
        this.peerCommand(peer, `lifecycle chaincode approveformyorg ${definition} --package-id ${this.packageId}`),
      )
    const endorsers = anchors
      .map(({ address, keys }) => `--peerAddresses ${address} --tlsRootCertFiles ${keys}/tls/ca.crt`)
      .join(' ')
    await eventually('the definition commits', () =>
      this.peerCommand(anchors[0]!, `lifecycle chaincode commit ${definition} ${endorsers}`),
    )
  }

  private fabric(command: string, env?: NodeJS.ProcessEnv): Promise<string> {
    return this.processes.run(...this.ofFabric(command, env))
  }

  private ofFabric(command: string, env?: NodeJS.ProcessEnv): [string[], ChildOptions] {
    const [program = '', ...args] = command.split(' ')
    const defaults = {
      TMPDIR: this.root,
      FABRIC_CFG_PATH: this.root,
      FABRIC_LOGGING_SPEC: process.env.FABRIC_LOGGING_SPEC ?? 'warn',
    }
    return [[resolve(process.env.FABRIC_BIN!, program), ...args], { env: { ...defaults, ...env } }]
  }

  private async ofHeddle(folder: string, command: string): Promise<[string[], ChildOptions]> {
    const cwd = join(this.root, folder)
    await mkdir(cwd, { recursive: true })
    return [[process.execPath, HEDDLE, ...command.trim().split(' ')], { cwd, env: { TMPDIR: this.root } }]
  }
}

export function settingsFile({ home, role }: NodeLayout): string {
  return join(home, role === 'peer' ? 'core.yaml' : 'orderer.yaml')
}
