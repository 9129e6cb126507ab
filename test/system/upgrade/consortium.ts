import { cp, mkdir, mkdtemp, readFile, symlink, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { builtRelease, type Release } from '../support/last-release.ts'
import { NodeProcesses } from '../support/node-processes.ts'
import { freePortRange } from '../support/ports.ts'

/** Each has a peer and an orderer. Notary has the fourth orderer. */
export const MEMBERS = ['Buyer', 'Seller', 'Bank'] as const
const ORGANIZATIONS = [...MEMBERS, 'Notary']
export const COLLECTIONS: Record<string, readonly string[]> = { everyone: MEMBERS, traders: ['Buyer', 'Seller'] }
/** `org init` takes three for an orderer and two for a peer. */
const PORTS_PER_ORGANIZATION = 5
const HEDDLE = 'node_modules/@heddle/cli/dist/main.js'

const CHAINCODES = {
  vault: {
    module: './chaincode.ts',
    // An endorser pushes a value to only one peer, so the others must pull it, also from a peer of the other release.
    collections: Object.entries(COLLECTIONS).map(([name, members]) => ({
      name,
      policy: `OR(${members.map((member) => `'${member}MSP.member'`).join(', ')})`,
      requiredPeerCount: 1,
      maxPeerCount: 1,
    })),
  },
}

export const peerOf = (organization: string): string => `peer0.${organization.toLowerCase()}`
const ordererOf = (organization: string): string => `orderer0.${organization.toLowerCase()}`

/**
 * A consortium that an earlier release has founded. Each node has a folder of its own, as on its own machine, whose `node_modules` is a link to
 * that of one release. The folders are outside the repository, so that a node can load no package of the other release.
 */
export class UpgradingConsortium extends NodeProcesses {
  private readonly ordering: string

  private constructor(folder: string, ordering: string) {
    super(folder, ORGANIZATIONS.map(ordererOf), MEMBERS.map(peerOf))
    this.ordering = ordering
  }

  static async create(ordering: 'raft' | 'bft'): Promise<UpgradingConsortium> {
    return new UpgradingConsortium(await mkdtemp(join(tmpdir(), 'heddle-upgrade-')), ordering)
  }

  /** Follows docs/guides/deploy-a-consortium.md up to the deployment of the chaincode, with the commands of a release. */
  async found(founding: Release): Promise<void> {
    const release = builtRelease(founding)
    const nodes = [...this.orderers, ...this.peers]
    const firstPort = await freePortRange(ORGANIZATIONS.length * PORTS_PER_ORGANIZATION + nodes.length)
    await writeFile(join(this.folder, 'package.json'), '{ "type": "module" }')
    // An organization is set up on the machine of its orderer, and its peer gets a copy.
    for (const [i, name] of ORGANIZATIONS.entries()) {
      const home = ordererOf(name)
      await mkdir(this.path(home))
      await symlink(join(release, 'node_modules'), this.path(home, 'node_modules'), 'junction')
      const port = firstPort + nodes.length + i * PORTS_PER_ORGANIZATION
      const peers = name === 'Notary' ? 0 : 1
      await this.runFor(home, `org init ${name} --port ${port} --peers ${peers} --orderers 1 --ordering ${this.ordering}`)
      await this.runFor(home, `org export -o ../${name}.json`)
    }
    const bundles = ORGANIZATIONS.map((name) => `../${name}.json`).join(' ')
    await this.runFor(ordererOf('Notary'), `channel found main ${bundles} --ordering ${this.ordering} -o ../main.block`)
    for (const name of this.orderers) await this.runFor(name, 'channel join ../main.block')
    for (const name of MEMBERS) {
      await cp(this.path(ordererOf(name)), this.path(peerOf(name)), { recursive: true })
      await cp(new URL('./chaincode.ts', import.meta.url), this.path(peerOf(name), 'chaincode.ts'))
    }
    for (const [i, name] of nodes.entries()) {
      this.operationsPorts.set(name, firstPort + i)
      const config = parse(await readFile(this.configOf(name), 'utf8'))
      config.nodes[name] = { address: config.nodes[name], operations: firstPort + i }
      if (this.peers.includes(name)) config.chaincodes = CHAINCODES
      await writeFile(this.configOf(name), stringify({ ...config, log: { level: 'info' } }))
    }
    await this.start(...nodes)
    await this.ready(...nodes)
    for (const name of this.peers) await this.runFor(name, 'chaincode deploy')
  }

  configOf(node: string): string {
    return this.path(node, 'network.yaml')
  }

  /** Runs a command of the release that a node has, in its folder, and returns the output. */
  runFor(node: string, command: string): Promise<string> {
    const options = { cwd: this.path(node) }
    return Child.node(`at ${node}, \`heddle ${command}\``, this.path(node, HEDDLE), command.split(' '), options).output()
  }

  /** Stops a node, installs this checkout in the place of the last release, and starts the node on its data as it is. */
  async upgrade(node: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await (signal === 'SIGTERM' ? this.stop(node) : this.kill(node))
    await this.install(node)
    await this.start(node)
  }

  /** Like `upgrade`, for all nodes at once. */
  async upgradeAll(): Promise<void> {
    const nodes = [...this.peers, ...this.orderers]
    for (const node of nodes) await this.stop(node)
    for (const node of nodes) await this.install(node)
    await this.start(...nodes)
  }

  private async install(node: string): Promise<void> {
    await unlink(this.path(node, 'node_modules'))
    await symlink(join(root, 'node_modules'), this.path(node, 'node_modules'), 'junction')
  }

  protected override installationOf(name: string): { heddle: string; config: string } {
    return { heddle: this.path(name, HEDDLE), config: this.configOf(name) }
  }

  path(...parts: readonly string[]): string {
    return join(this.folder, ...parts)
  }
}
