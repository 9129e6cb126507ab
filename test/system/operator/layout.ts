// Where the nodes run. The operator's other modules reach nodes and administrators only through these interfaces.
import { type ClientIdentity } from '@heddle/client'
import {
  type CodeOptions,
  createNetwork,
  defineChaincode,
  type Network,
  type NetworkConfig,
  type Orderer,
  type Peer,
} from '@heddle/sdk'
import type { Plan } from './plan.ts'

export const CHANNEL = 'main'
/** The organizations with peers and clients. */
export const MEMBERS = ['Org1', 'Org2'] as const
export const ORDERERS = 'Orderer'

const policy = (operator: 'AND' | 'OR', role: string): string => `${operator}('Org1MSP.${role}', 'Org2MSP.${role}')`
const code = () =>
  defineChaincode({
    put: (stub, key = '') => stub.putState(key, Buffer.from('v')),
    hide: (stub, key = '') => stub.putPrivateData('secrets', key, stub.getTransient().get('value')!),
  })

/** A chaincode for which any one peer is enough. */
export const notes = (version: number) => ({
  chaincode: code(),
  version: String(version),
  endorsement: policy('OR', 'peer'),
  collections: [{ name: 'secrets', policy: policy('OR', 'member'), requiredPeerCount: 0 }],
})

export const CHAINCODES = {
  notes: notes(1),
  /** It needs a peer of each organization, and its collection needs three peers. */
  deals: {
    chaincode: code(),
    endorsement: policy('AND', 'peer'),
    collections: [{ name: 'secrets', policy: policy('OR', 'member'), requiredPeerCount: 2, maxPeerCount: 3 }],
  },
}

export const DISSEMINATION = { use: 'deliver', options: { minBackOff: 20, maxBackOff: 200 } } as const

export interface Node {
  readonly name: string
  readonly organization: string
  readonly role: 'peer' | 'orderer'
  /** The configuration that commands on its machine use. */
  readonly config: NetworkConfig
  readonly folder: string
  /** Undefined unless it is a running peer. */
  readonly peer: Peer | undefined
  /** Undefined unless it is a running orderer. */
  readonly orderer: Orderer | undefined
  start(): Promise<void>
  stop(): Promise<void>
}

export const isRunning = ({ peer, orderer }: Node): boolean => (peer ?? orderer) !== undefined

export interface Layout {
  readonly nodes: readonly Node[]
  /** Returns the name of the node that other nodes know under some name. */
  nameOf(known: string): string
  client(organization: string): ClientIdentity
  /** Runs a command of an organization's administrator. */
  administer<T>(organization: string, command: (network: Network) => Promise<T>): Promise<T>
}

/** A whole network with one configuration. Its nodes call each other directly, and share a clock. */
export class SingleProcess implements Layout {
  readonly network: Network

  private constructor(network: Network) {
    this.network = network
  }

  static async start(plan: Plan, folder: string, options: CodeOptions): Promise<SingleProcess> {
    const network = await createNetwork({
      organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
      ordering: plan.ordering,
      orderers: plan.orderers,
      chaincodes: CHAINCODES,
      storage: { folder },
      dissemination: DISSEMINATION,
      log: { level: plan.logLevel },
      base: import.meta.url,
      ...options,
    })
    return new SingleProcess(network as Network)
  }

  get nodes(): readonly Node[] {
    const { network } = this
    return [...network.orderers, ...network.peers].map((handle) => {
      const [peer, orderer] = 'organization' in handle ? [handle, undefined] : [undefined, handle]
      return {
        name: handle.name,
        organization: peer?.organization ?? ORDERERS,
        role: peer === undefined ? 'orderer' : 'peer',
        config: network.config,
        folder: `${network.config.folder}/nodes/${handle.name}`,
        get peer() {
          return handle.running ? peer : undefined
        },
        get orderer() {
          return handle.running ? orderer : undefined
        },
        start: () => handle.start(),
        stop: () => handle.stop(),
      }
    })
  }

  nameOf(known: string): string {
    return known
  }

  client(organization: string): ClientIdentity {
    return this.network.organization(organization).identity('client')
  }

  administer<T>(_organization: string, command: (network: Network) => Promise<T>): Promise<T> {
    return command(this.network)
  }
}
