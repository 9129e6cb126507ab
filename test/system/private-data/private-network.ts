import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Contract, Network } from '@heddle/sdk'
import type { NodeOptions } from '../../../packages/testkit/src/child.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'

export const ORDERER = 'orderer0.orderer'

/** Where a node may hold bytes. */
export type Place = 'files' | 'log' | 'messages'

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
export class PrivateNetwork extends NodeProcesses {
  private readonly isGossip: boolean
  private readonly overrides: object
  private definition: object = {}
  private client: Network | undefined

  private constructor(folder: string, isGossip: boolean, overrides: object) {
    // Gossip spreads blocks within an organization, so it needs one with a second peer.
    super(folder, [ORDERER], ['peer0.org1', 'peer0.org2', ...(isGossip ? ['peer1.org2'] : []), 'peer0.org3'])
    this.isGossip = isGossip
    this.overrides = overrides
  }

  /** @param overrides settings of the network that replace the usual ones, such as its chaincodes */
  static async create(isGossip: boolean, overrides: object = {}): Promise<PrivateNetwork> {
    return new PrivateNetwork(await createNetworkFolder('private-data'), isGossip, overrides)
  }

  async open(): Promise<void> {
    const election = { claimInterval: 200, leaderTimeout: 3000, startupGracePeriod: 500 }
    this.definition = {
      organizations: ['Org1', { name: 'Org2', peers: this.of('Org2').length }, 'Org3'],
      ordering: 'raft',
      ...(this.isGossip ? { dissemination: { use: 'gossip', options: { election, antiEntropy: { interval: 200 } } } } : {}),
      chaincodeRuntime: 'inline',
      storage: { folder: './data' },
      ...(await this.assignAddresses()),
      log: { level: 'debug' },
      // Only a value that was never pushed makes a member pull and reconcile.
      requireTwoPrivateCopies: false,
      limits: { privateDataTimeout: 30_000 },
    }
    await this.define(this.definitionWith(['Org1', 'Org2'], 1))
    await this.start(ORDERER, ...this.peers)
    await this.deploy(['Org1', 'Org2'], 1)
  }

  /** Commits a definition with these members of the collections. */
  async deploy(members: readonly string[], sequence: number): Promise<void> {
    await this.client?.stop()
    await writeFile(this.config, JSON.stringify(this.definitionWith(members, sequence)))
    this.client = await this.deployChaincodes()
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

  /** Returns the places in which a node has a marker, as it is or in hex or base64. */
  async search(name: string, marker: string): Promise<Place[]> {
    return (await this.searcher(name))(marker)
  }

  /** Reads all that a node has now, and returns a function that searches it. */
  async searcher(name: string): Promise<(marker: string | Buffer) => Place[]> {
    const entries = await readdir(join(this.folder, 'data/nodes', name), { recursive: true, withFileTypes: true })
    const paths: Record<Place, string[]> = {
      files: entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name)),
      log: [this.pathOf(name, 'log')],
      messages: [this.pathOf(name, 'messages')],
    }
    const contents: [Place, Buffer][] = []
    for (const place of ['files', 'log', 'messages'] as const)
      for (const path of paths[place]) {
        // A file that vanished may have been rewritten under another name.
        const content = await readFile(path).catch((error) =>
          error.code === 'ENOENT' && place === 'files' ? undefined : Promise.reject(error),
        )
        if (content === undefined) return this.searcher(name)
        contents.push([place, content])
      }
    return (marker) => {
      const bytes = Buffer.from(marker)
      // Base64 has three alignments, and its last characters depend on what follows.
      const base64 = [0, 1, 2].map((skip) => bytes.subarray(skip).toString('base64').slice(0, -4))
      const needles = [bytes, bytes.toString('hex'), ...base64]
      const found = contents.filter(([, content]) => needles.some((needle) => content.includes(needle)))
      return [...new Set(found.map(([place]) => place))]
    }
  }

  protected override optionsOf(name: string): NodeOptions {
    return {
      execArgv: ['--import', new URL('./record-tls.ts', import.meta.url).href],
      env: { RECEIVED_FILE: this.pathOf(name, 'messages') },
    }
  }

  private pathOf(name: string, place: Place): string {
    return join(this.folder, `${name}.${place}`)
  }

  private definitionWith(members: readonly string[], sequence: number): object {
    return { ...this.definition, chaincodes: { vault: chaincode(members, sequence) }, ...this.overrides }
  }
}
