import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { decodeText } from '@heddle/api/utilities'
import { type ChannelConfig, loadConfigFile, type NetworkConfig, prepareNetwork } from '@heddle/sdk'
import {
  commonNameOf,
  keyFingerprint,
  memberPath,
  organizationPath,
  readMspFolder,
  storedConfigBlock,
  storeJoined,
  writeFileAtomic,
  writeMspFolder,
} from '@heddle/sdk/host'
import { type FabricChannelConfig } from '@heddle/sdk/types'
import { Document, parseDocument } from 'yaml'
import { AdoptionError } from '../errors.ts'
import { type AdoptedCredentials, writeCredentials } from './credentials.ts'

/** Where a new node goes. */
export interface TargetOptions {
  /** The path of network.yaml. It is created if it does not exist. */
  readonly file: string
  /** Default: `loadConfigFile`. */
  readonly load?: (file: string) => Promise<NetworkConfig>
}

/** A channel's first and latest config blocks. */
export interface KnownChannel {
  readonly genesis: Block
  readonly configBlock: Block
  readonly config: ChannelConfig
}

export const badTarget = (message: string) => new AdoptionError('ADOPT_BAD_TARGET', message)

/** Turns a text into a name that network.yaml accepts. */
export const nameFrom = (text: string): string =>
  text
    .replace(/[^A-Za-z0-9-]/g, '-')
    .replace(/^(?![A-Za-z])/, 'n')
    .slice(0, 64)

/** The network file of one organization, with a node added. The file changes last, so that no unfinished node can be started. */
export class NodeFile {
  /** The node's full name. */
  readonly node: string
  readonly organization: string

  private constructor(
    private readonly options: TargetOptions,
    private readonly document: Document,
    /** Undefined for a new file. */
    readonly before: NetworkConfig | undefined,
    private readonly role: 'peer' | 'orderer',
    mspId: string,
    label: string,
  ) {
    const [known] = [...(before?.organizations ?? []), ...(before?.orderers ?? [])]
    if (before !== undefined && (!before.consortium || known?.mspId !== mspId))
      throw badTarget(`${options.file} is not the file of ${mspId} alone; use another folder`)
    const name = known?.name ?? nameFrom(mspId.replace(/(?<=.)MSP$/, ''))
    this.organization = name
    this.node = `${label}.${name.toLowerCase()}`
    for (const [key, value] of Object.entries({ name: name.toLowerCase(), consortium: true, organizations: [] }))
      this.setDefault([key], value)
    const labels = [...new Set([...this.siblings, this.node])].map((node) => node.slice(0, -name.length - 1))
    this.setDefault(
      role === 'peer' ? ['organizations', 0] : ['orderers'],
      role === 'peer' ? { name, mspId, clients: ['admin'] } : { organization: name, mspId },
    )
    this.set(role === 'peer' ? ['organizations', 0, 'peers'] : ['orderers', 'nodes'], labels)
  }

  /** @throws AdoptionError ADOPT_BAD_TARGET; ConfigError */
  static async open(options: TargetOptions, role: 'peer' | 'orderer', mspId: string, label: string): Promise<NodeFile> {
    const { file, load = loadConfigFile } = options
    if (!existsSync(file)) return new NodeFile(options, new Document({}), undefined, role, mspId, label)
    const config = await load(file)
    // Loading has refused invalid bytes outside of comments.
    return new NodeFile(options, parseDocument(decodeText(await readFile(file), { fatal: false })), config, role, mspId, label)
  }

  /** The organization's nodes of the same role that the file had before. */
  private get siblings(): readonly string[] {
    return (this.role === 'peer' ? this.before?.organizations[0]?.peers : this.before?.orderers[0]?.nodes) ?? []
  }

  set(path: readonly (string | number)[], value: unknown): void {
    try {
      this.document.setIn(path, this.document.createNode(value, { aliasDuplicateObjects: false }))
    } catch {
      throw badTarget(`${path.join('.')} cannot be set in ${this.options.file}; write ${path[0]} as \`heddle org init\` does`)
    }
  }

  /** Leaves a value that the operator may have edited. */
  setDefault(path: readonly (string | number)[], value: unknown): void {
    if (!this.document.hasIn(path)) this.set(path, value)
  }

  /** Puts the node on a channel. The organization's other nodes may be on others. */
  addChannel(channel: string, fabric: true | Partial<FabricChannelConfig>): void {
    const known = this.before?.channels.find(({ name }) => name === channel)
    this.setDefault(['channels', channel, 'fabric'], fabric)
    this.set(
      ['channels', channel, `${this.role}s`],
      [...new Set([...(known ? (known[`${this.role}s`] ?? this.siblings) : []), this.node])],
    )
  }

  /** Loads the file as it would be. */
  async load(): Promise<NetworkConfig> {
    const { file, load = loadConfigFile } = this.options
    const temporary = join(dirname(file), `.${process.pid}.${basename(file)}`)
    await writeFileAtomic(temporary, this.document.toString({ lineWidth: 0 }))
    return load(temporary).finally(() => rm(temporary))
  }

  /** Checks that the data folder has no other node of this name, and no other chains of these names. */
  async checkFits(
    network: NetworkConfig,
    { certificate, definition }: AdoptedCredentials,
    channels: readonly KnownChannel[],
  ): Promise<void> {
    for (const node of new Set([...this.siblings, this.node])) {
      const stored = (
        await readMspFolder(join(this.folderOf(network, this.role, node), 'msp'), definition.mspId).catch(() => undefined)
      )?.certificate
      if (stored === undefined) continue
      if (
        node === this.node
          ? keyFingerprint(stored) !== keyFingerprint(certificate)
          : commonNameOf(stored) === commonNameOf(certificate)
      )
        throw badTarget(`${this.options.file} already has ${node}, with the same name; import this node into a folder of its own`)
    }
    for (const {
      genesis,
      config: { channel },
    } of channels) {
      const stored = await storedConfigBlock(network, channel, 0)
      if (stored !== undefined && Buffer.compare(stored.hash(), genesis.hash()) !== 0)
        throw badTarget(`${network.folder} has another channel named ${channel}`)
    }
  }

  /** Stores the keys and config blocks, and then the file. */
  async save(
    network: NetworkConfig,
    node: AdoptedCredentials,
    admin: AdoptedCredentials | undefined,
    channels: readonly KnownChannel[],
  ): Promise<void> {
    const msp = join(organizationPath(network.folder!, this.role, this.organization), 'msp')
    if (this.before === undefined || !existsSync(msp)) await writeMspFolder(msp, node.definition)
    await writeCredentials(this.folderOf(network, this.role, this.node), node)
    if (admin !== undefined) await writeCredentials(this.folderOf(network, 'user', 'admin'), admin)
    for (const { config, genesis, configBlock } of channels)
      await storeJoined(network.folder!, config.channel, genesis, configBlock.number > 0 ? configBlock : undefined)
    await prepareNetwork(await this.load())
    await writeFileAtomic(this.options.file, this.document.toString({ lineWidth: 0 }))
  }

  private folderOf({ folder }: NetworkConfig, kind: 'peer' | 'orderer' | 'user', name: string): string {
    return memberPath(organizationPath(folder!, this.role, this.organization), this.organization, kind, name)
  }
}
