import { mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import type { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { batchedFormat } from '@heddle/batched-signatures'
import { freePorts } from '@heddle/testkit'
import { Child } from '../../packages/testkit/src/child.ts'
import type { ClientPlan } from './client-load.ts'
import { delayProxy } from './delay-proxy.ts'
import type { LoadPlan, Target } from './load-process.ts'
import { MeasuredProcess } from './measured-process.ts'

export const THIS_CHECKOUT = fileURLToPath(new URL('../..', import.meta.url))
/** The `heddle` command within a built checkout. */
export const CLI = 'packages/cli/dist/main.js'
const HOST = '127.0.0.1'
const ORGANIZATIONS = ['org1', 'org2']

const CHAINCODE = `export default {
  async invoke(stub) {
    const [fcn, key, value] = stub.getBufferArgs()
    const name = key.toString()
    if (name === 'compute') for (let i = 0; i < 20_000; i++) JSON.parse(JSON.stringify({ i }))
    if (name === 'read') await Promise.all(Array.from({ length: 1000 }, (_, i) => stub.getState('key' + i)))
    const known = await stub.getState(name)
    if (fcn.toString() === 'get') return known
    await stub.putState(name, value)
  },
}
`

/** How the benchmark's nodes run: each in its own `heddle node start` process, all in one `heddle up`, or only the orderers. */
export interface ProcessLayout {
  readonly processes: 'each' | 'one' | 'orderers'
  readonly ordering: `@heddle/consensus-${'raft' | 'solo' | 'bft'}`
  /** Default: 1. Each of several orderers also serves metrics, from which `leader` is read. */
  readonly orderers?: number
  /** The one-way latency that proxies add between the nodes, in milliseconds. Default: none. */
  readonly delayMs?: number
  /** Whether the peers get their blocks by gossip. Default: each peer pulls them from the orderers. */
  readonly gossip?: boolean
  /** The built checkout whose commands and packages run the network. Default: this one. */
  readonly checkout?: string
  /** The source of the chaincode's module. Default: a store of keys and values. */
  readonly chaincode?: string
  /** The runtime of the chaincode. Default: that of a network file. */
  readonly chaincodeRuntime?: string
  /** Whether the channel has batched signatures. Default: false. */
  readonly batched?: boolean
  /** The names of the clients of Org1 besides `client`. Default: none. */
  readonly clients?: readonly string[]
  /** Replaces keys of the network's file. Default: none. */
  readonly config?: object
  /** Options of Node.js for the nodes. Default: none. */
  readonly nodeOptions?: readonly string[]
}

/** Two organizations with a peer each, and their orderers, with Fabric's services over TLS. */
export class NetworkOfProcesses {
  readonly folder: string
  readonly nodes: readonly MeasuredProcess[]
  readonly plan: LoadPlan
  private readonly metricsPorts: readonly number[]
  private proxies: readonly Server[] = []
  private checkout = THIS_CHECKOUT

  private constructor(folder: string, nodes: readonly MeasuredProcess[], plan: LoadPlan, metricsPorts: readonly number[]) {
    this.metricsPorts = metricsPorts
    this.folder = folder
    this.nodes = nodes
    this.plan = plan
  }

  static async start(layout: ProcessLayout): Promise<NetworkOfProcesses> {
    const { processes, ordering, orderers = 1, gossip = false, delayMs = 0, checkout = THIS_CHECKOUT } = layout
    const folder = await mkdtemp(join(tmpdir(), 'heddle-bench-'))
    const ordererNames = Array.from({ length: orderers }, (_, i) => `orderer${i}.orderer`)
    const names = [...ordererNames, ...ORGANIZATIONS.map((organization) => `peer0.${organization}`)]
    const ports = await freePorts(3 * names.length + (orderers > 1 ? orderers : 0))
    const proxyPorts = ports.splice(0, names.length)
    const addressOf = (i: number) =>
      delayMs > 0 ? { address: `${HOST}:${proxyPorts[i]}`, listen: `${HOST}:${ports[i]}` } : { address: `${HOST}:${ports[i]}` }
    const servicePort = (name: string): number => ports[names.length + names.indexOf(name)]!
    const metricsPorts = ports.slice(2 * names.length)
    const file = join(folder, 'network.json')
    await writeFile(join(folder, 'chaincode.mjs'), layout.chaincode ?? CHAINCODE)
    // Plugins are resolved from the folder of the configuration file.
    await symlink(join(checkout, 'node_modules'), join(folder, 'node_modules'), 'junction')
    await writeFile(
      file,
      JSON.stringify({
        organizations: [layout.clients ? { name: 'Org1', clients: ['client', ...layout.clients] } : 'Org1', 'Org2'],
        identity: layout.batched ? 'batched-signatures' : undefined,
        ordering,
        dissemination: gossip ? '@heddle/gossip' : undefined,
        chaincodes: { kv: { module: './chaincode.mjs', endorsement: "AND('Org1MSP.peer','Org2MSP.peer')", version: '1' } },
        chaincodeRuntime: layout.chaincodeRuntime,
        storage: { folder: './data' },
        orderers,
        nodes: Object.fromEntries(names.map((name, i) => [name, { ...addressOf(i), operations: metricsPorts[i] }])),
        services: Object.fromEntries(names.map((name) => [name, `${HOST}:${servicePort(name)}`])),
        log: { level: 'error' },
        ...layout.config,
      }),
    )
    const cli = join(checkout, CLI)
    const common = ['--json', '--config', file]
    const run = (...args: string[]) => Child.node(`heddle ${args.join(' ')}`, cli, [...args, ...common]).output()
    const nodes: MeasuredProcess[] = []
    const proxies = await Promise.all(
      proxyPorts.flatMap((port, i) => (delayMs > 0 ? delayProxy(HOST, port, ports[i]!, delayMs) : [])),
    )
    try {
      await run('node', 'prepare')
      if (processes === 'one') nodes.push(MeasuredProcess.heddle('network', cli, ['up', ...common], layout.nodeOptions))
      else
        for (const name of processes === 'each' ? names : ordererNames)
          nodes.push(MeasuredProcess.heddle(name, cli, ['node', 'start', '--node', name, ...common], layout.nodeOptions))
      await Promise.all(nodes.map(ready))
      if (processes === 'each') await run('chaincode', 'deploy')
      if (layout.batched) await run('channel', 'update', '--capability', batchedFormat.capability, '--yes')
      const target = async (role: string, organization: string, name: string): Promise<Target> => ({
        host: HOST,
        port: servicePort(name),
        servername: name,
        ca: await readFile(
          join(folder, 'data/organizations', `${role}Organizations`, organization, `${role}s`, name, 'tls/ca.crt'),
          'utf8',
        ),
      })
      const plan: LoadPlan = {
        channel: 'main',
        chaincode: 'kv',
        peers: await Promise.all(
          (processes === 'orderers' ? [] : ORGANIZATIONS).map((organization) =>
            target('peer', organization, `peer0.${organization}`),
          ),
        ),
        orderers: await Promise.all(ordererNames.map((name) => target('orderer', 'orderer', name))),
        sendsToAll: ordering === '@heddle/consensus-bft',
        ...(await clientIdentity(folder, 'Org1')),
      }
      const network = new NetworkOfProcesses(folder, nodes, plan, metricsPorts)
      network.proxies = proxies
      network.checkout = checkout
      return network
    } catch (error) {
      for (const proxy of proxies) proxy.close()
      await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]()))
      await rm(folder, { recursive: true, force: true })
      throw error
    }
  }

  /** Returns the plan of an application that calls the first peer, with a gateway for each of the named clients of Org1. */
  async clientPlan(clients: readonly string[] = ['client']): Promise<ClientPlan> {
    const { peers, channel, chaincode } = this.plan
    const { host, port, ca, servername } = peers[0]!
    const target = { address: `${host}:${port}`, tls: { roots: ca, serverName: servername } }
    const identities = await Promise.all(clients.map((name) => clientIdentity(this.folder, 'Org1', name)))
    return { checkout: this.checkout, target, options: { channel }, identities, chaincode, function: 'put' }
  }

  /** Returns the process of the orderer that leads. */
  async leader(): Promise<MeasuredProcess> {
    for (const [i, port] of this.metricsPorts.entries()) {
      const metrics = await (await fetch(`http://${HOST}:${port}/metrics`)).text()
      if (/^heddle_[a-z]+_is_leader\{.*\} 1$/m.test(metrics)) return this.nodes[i]!
    }
    throw new Error('no orderer reports that it leads')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.proxies) proxy.close()
    await Promise.all(this.nodes.map((node) => node[Symbol.asyncDispose]()))
    await rm(this.folder, { recursive: true, force: true })
  }
}

/** Reads the identity of an organization's client, which `heddle node prepare` has written. */
export async function clientIdentity(folder: string, organization: 'Org1' | 'Org2', name = 'client') {
  const domain = organization.toLowerCase()
  const msp = join(
    folder,
    `data/organizations/peerOrganizations/${domain}/users/${name[0]!.toUpperCase()}${name.slice(1)}@${domain}/msp`,
  )
  const onlyFile = async (name: string) => readFile(join(msp, name, (await readdir(join(msp, name)))[0]!), 'utf8')
  return { mspId: `${organization}MSP`, certificate: await onlyFile('signcerts'), privateKey: await onlyFile('keystore') }
}

/** Waits for the line that `heddle node start --json` prints when the node is ready. */
async function ready({ name, child }: MeasuredProcess): Promise<void> {
  const line = await child.waitForLine((each) => each.startsWith('{'))
  if ((JSON.parse(line) as { event?: string }).event !== 'ready') throw new Error(`${name}: ${line}`)
}
