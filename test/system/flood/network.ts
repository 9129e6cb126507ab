import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect } from '@heddle/client'
import { createNetwork, type Gateway, loadConfigFile, type Network, networkFile, prepareNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import type { Mutant } from '@heddle/testkit/simulator'
import { mutantProcess } from '../../../packages/testkit/sim/mutations.ts'
import { Child, type NodeOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { HALT_TIMEOUT_MS } from '../support/halt.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'
import {
  CA,
  CHAINCODE,
  CHANNEL,
  type Credentials,
  type KeyPems,
  LISTENERS,
  type Listener,
  MIB,
  ORDERER,
  PEER,
  type Role,
  TOKEN,
} from './attack.ts'
import type { Orders } from './attacker.ts'
import type { Plan } from './plan.ts'
import { STORED_BYTES } from './requests.ts'

/** The memory that each node is told that it may use. */
export const MEMORY_LIMIT_MIB = 1024
/** This peer runs only until the chaincode is deployed. The attacker then takes its place. */
const HOSTILE_PEER = 'peer0.mallory'

/** Raft orderers, a peer and a CA, which have every kind of listener between them. All limits are the defaults. */
export class FloodNetwork extends NodeProcesses {
  ports = {} as Record<Listener, number>
  readonly transportPorts = new Map<string, number>()
  memoryMiB = MEMORY_LIMIT_MIB
  private mutant: Mutant | undefined
  private gateway: Gateway | undefined
  private readonly attackers: Child[] = []
  /** Mallory's CA, and one that has only its name. */
  private authorities!: Record<'member' | 'outsider', ReturnType<Network['organization']>['authority']>

  static async open(orderers: number, mutant?: Mutant, memoryMiB = MEMORY_LIMIT_MIB): Promise<FloodNetwork> {
    const names = Array.from({ length: orderers }, (_, i) => `orderer${i}.orderer`)
    const network = new FloodNetwork(await createNetworkFolder('flood'), names, [PEER, HOSTILE_PEER])
    network.mutant = mutant
    network.memoryMiB = memoryMiB
    await network.writeConfig()
    await network.deploy()
    return network
  }

  /** The node processes that have not been killed on purpose. */
  get processes(): Child[] {
    return [...this.servers.values()]
  }

  /** Commits a value as an honest client of the peer, whose connection stays open. */
  async commit(bytes = 1, name: 'put' | 'hide' = 'put'): Promise<void> {
    this.gateway ??= await this.connectAs('client')
    await this.gateway.channel(CHANNEL).contract(CHAINCODE).submit(name, `${bytes}`)
  }

  /** Rejects unless the node says that it is ready. */
  async checkReady(node: string, signal: AbortSignal): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${this.operationsPorts.get(node)}/readyz`, { signal })
    const text = await response.text()
    if (!response.ok) throw new Error(text)
  }

  connectAs(user: 'client' | 'stolen'): Promise<Gateway> {
    return connect(networkFile(this.config), { organization: 'Victim', user })
  }

  /** Each flood gets new certificates, because gossip bans those that misbehave. */
  issue(role: Role, index = 0): KeyPems {
    const authority = this.authorities[role === 'outsider' ? role : 'member']
    const issue = (enrollmentId: string, role: 'peer' | 'client'): Credentials => {
      const { certificate, privateKey } = authority.issue({ enrollmentId, role })
      return { mspId: 'MalloryMSP', certificate, privateKey: privateKey! }
    }
    const client = issue(`user${index}`, 'client')
    return [role === 'node' ? issue(HOSTILE_PEER, 'peer') : client, client]
  }

  /** Starts a flood, which lasts until the returned process is killed. Rejects if the attack does not reach its target. */
  async flood(plan: Plan, port = this.ports[plan.listener]): Promise<Child> {
    const attacker = Child.node('the attacker', new URL('./attacker.ts', import.meta.url), [], { ipc: 'json' })
    this.attackers.push(attacker)
    const credentials = Array.from({ length: plan.shape.identities }, (_, i) => this.issue(plan.role, i))
    await attacker.request({ ...plan, port, credentials } satisfies Orders, undefined, 2 * HALT_TIMEOUT_MS)
    return attacker
  }

  /** Returns the most memory that each running node has had since the last call, in MiB, as Linux reports it. */
  takePeaks(): Map<string, number> {
    const peaks = new Map<string, number>()
    for (const { name, pid } of this.processes.filter(({ isRunning }) => isRunning)) {
      // A process that has just died has no such line.
      const kib = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
      if (kib === undefined) continue
      peaks.set(name, Math.ceil(Number(kib) / 1024))
      writeFileSync(`/proc/${pid}/clear_refs`, '5')
    }
    return peaks
  }

  override async close(keep: boolean): Promise<void> {
    await Promise.all(this.attackers.map((attacker) => attacker.kill()))
    await this.gateway?.close()
    await super.close(keep)
  }

  protected override optionsOf(): NodeOptions {
    const { execArgv, env } = mutantProcess(this.mutant)
    return { ...(this.mutant && { execArgv }), env: { ...env, HEDDLE_MEMORY_LIMIT: `${this.memoryMiB}MiB` } }
  }

  private async writeConfig(): Promise<void> {
    const { nodes, services } = await this.assignAddresses()
    const free = await freePorts(Object.keys(LISTENERS).length + 1)
    const ports = Object.fromEntries(Object.keys(LISTENERS).map((name) => [name, free.pop()])) as Record<Listener, number>
    this.ports = { ...ports, operations: this.operationsPorts.get(PEER)! }
    this.operationsPorts.set(CA, free.pop()!)
    const at = (listener: Listener): string => `127.0.0.1:${ports[listener]}`
    nodes[PEER]!.address = at('peer-transport')
    nodes[ORDERER]!.address = at('orderer-transport')
    for (const [name, { address }] of Object.entries(nodes)) this.transportPorts.set(name, Number(address.split(':')[1]))
    const tokens = [
      {
        identity: { msp: './data/organizations/peerOrganizations/victim/users/Stolen@victim/msp' },
        sha256: createHash('sha256').update(TOKEN).digest('hex'),
      },
    ]
    const service = (use: Listener) => ({ use, peers: [PEER], options: { port: ports[use], tokens } })
    const onVictim = { organizations: ['Victim'], endorsement: "OR('VictimMSP.peer')" }
    const definition = {
      organizations: [
        { name: 'Victim', clients: ['client', 'stolen'] },
        { name: 'Mallory', ca: { address: at('ca'), operations: this.operationsPorts.get(CA) } },
      ],
      orderers: this.orderers.length,
      ordering: 'raft',
      // This scope admits other organizations to the peer's topic.
      dissemination: {
        use: 'gossip',
        options: { scope: 'channel', nodes: { [PEER]: { listen: [`/ip4/127.0.0.1/tcp/${ports.gossip}`] } } },
      },
      chaincodes: {
        [CHAINCODE]: {
          ...onVictim,
          module: fileURLToPath(new URL('./chaincode.ts', import.meta.url)),
          collections: [
            { name: 'shared', policy: "OR('VictimMSP.member', 'MalloryMSP.member')", requiredPeerCount: 0, maxPeerCount: 0 },
          ],
        },
        external: { ...onVictim, server: { listen: { [PEER]: at('chaincode') } } },
      },
      peerServices: { rest: service('rest'), explorer: service('explorer') },
      // The attacker takes the place of the collection's second peer.
      requireTwoPrivateCopies: false,
      storage: { folder: './data' },
      nodes,
      services: { ...services, [PEER]: at('peer-grpc'), [ORDERER]: { address: at('orderer-grpc'), admin: at('admin') } },
    }
    writeFileSync(this.config, JSON.stringify(definition))
  }

  private async deploy(): Promise<void> {
    await prepareNetwork(await loadConfigFile(this.config))
    await this.start(...this.orderers, ...this.peers, CA)
    await using administrator = await this.administer()
    await eventually('the chaincode is deployed', () => administrator.deploy())
    await this.kill(HOSTILE_PEER)
    await using impostor = await createNetwork({ organizations: ['Mallory'] })
    this.authorities = {
      member: administrator.organization('Mallory').authority,
      outsider: impostor.organization('Mallory').authority,
    }
    // Those who ask for blocks and events get large ones.
    await eventually('a large private value is committed', () => this.commit(STORED_BYTES, 'hide'))
    for (const bytes of [MIB / 2, STORED_BYTES]) await eventually('a large value is committed', () => this.commit(bytes))
    // Replaying a young ledger costs too little to show whether streams take turns.
    for (let block = 0; block < 300; block++) await eventually('a small value is committed', () => this.commit())
  }
}
