// The layout of a network's data folder. Every release must find what earlier ones wrote, so these names never change.

import { join } from 'node:path'

/** The paths in a data folder. Nothing here reads or creates a file. */
export class DataFolder {
  readonly root: string

  constructor(root: string) {
    this.root = root
  }

  /** The authorities and the private keys of each organization, in the layout of Fabric's test network. */
  get organizations(): string {
    return join(this.root, 'organizations')
  }

  /** What the nodes of one process share. */
  get common(): string {
    return join(this.root, 'common')
  }

  /** The genesis blocks that were created here. */
  get channels(): string {
    return join(this.root, 'channels')
  }

  genesis(channel: string): string {
    return join(this.channels, `${channel}.block`)
  }

  /** The options of the ordering plugins. They may contain credentials, so they are not in `public`. */
  get orderingOptions(): string {
    return join(this.root, ORDERING_OPTIONS_FILE)
  }

  /** Has the path of the socket at which a running `heddle up` accepts commands. */
  get control(): string {
    return join(this.root, 'control')
  }

  /** What every machine of the network gets a copy of. */
  get public(): string {
    return join(this.root, 'public')
  }

  /** The certificates of the organizations and their nodes. */
  get members(): string {
    return join(this.public, 'members.json')
  }

  /** The ordering plugins that the channels use. */
  get orderingRecord(): string {
    return join(this.public, 'ordering.json')
  }

  /** The blocks with which nodes join channels. */
  get publicChannels(): string {
    return join(this.public, 'channels')
  }

  publicGenesis(channel: string): string {
    return join(this.publicChannels, `${channel}.block`)
  }

  /** The config block that admitted the organization. The suffix lets the longest channel name fit in a file name. */
  joinBlock(channel: string): string {
    return join(this.publicChannels, `${channel}.join`)
  }

  get nodes(): string {
    return join(this.root, 'nodes')
  }

  /** The folder of a peer, an orderer or a certificate authority. It is all that the node writes to. */
  node(name: string): string {
    return join(this.nodes, name)
  }

  /** A node's identity, in the format of Fabric's local MSP. */
  msp(node: string): string {
    return join(this.node(node), 'msp')
  }

  /** The certificate and key with which a node serves clients. */
  tls(node: string): string {
    return join(this.node(node), 'tls')
  }

  ledger(node: string, channel: string): string {
    return join(this.node(node), ledgerFolder(channel))
  }
}

/** The folder of all ledgers, relative to a node's folder. */
export const LEDGERS_FOLDER = 'ledgers'

/** The folder of the keys that replace read-only ones, relative to a node's folder. */
export const RENEWED_FOLDER = 'renewed'

/** The file that says whose folder it is, relative to a node's folder. */
export const OWNER_FILE = 'owner'

/** The file that exists from the start of a peer to its clean stop, relative to its folder. */
export const RUNNING_FILE = 'running'

/** The file that a node writes and removes at once, to learn whether its full disk has room again. */
export const SPACE_PROBE_FILE = 'space-probe'

/** The options of the ordering plugins, in the data folder or, if that is read-only, in an orderer's. */
export const ORDERING_OPTIONS_FILE = 'ordering-options.json'

/** The folder of the blocks that a node gave up for those of another chain, relative to the node's folder. */
export const SET_ASIDE_FOLDER = 'set-aside'

/** The folder, within an orderer's, with an empty file for each channel that it may begin without having heard from the other nodes. */
export const FOUNDED_FOLDER = 'founded'

/** Returns the folder of a ledger, relative to a node's. It contains `blocks`, `blocks-index`, `private`, `state` and `history`. */
export function ledgerFolder(channel: string): string {
  return `${LEDGERS_FOLDER}/${channel}`
}

/** Returns the file with the MSP definitions that a peer trusts with a channel's private data, relative to the peer's folder. */
export function trustedMspsFile(channel: string): string {
  return `${ledgerFolder(channel)}/trusted-msps.json`
}
