import type { GatewayConnection } from '../../../client/connection.ts'
import type { Gateway } from '../../../client/gateway.ts'
import type { ClientIdentity } from '../../../client/options.ts'
import type { Environment } from '../../../ports/environment.ts'
import type { LedgerReader } from '../ledger-reader.ts'

/** An administrator or client whose key is available in this process. */
export interface LocalUser extends ClientIdentity {
  readonly name: string
  readonly organization: string
  readonly role: 'admin' | 'client'
}

/** A peer or orderer of a channel, as another node sees it. */
export interface ChannelNode {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
  /** The number of blocks that the node has. Undefined if it is stopped or does not respond. */
  readonly height: number | undefined
  /** Whether an orderer reports that it leads the consensus. */
  readonly isLeader: boolean
  /** When its enrollment certificate expires, in milliseconds since 1970. Undefined if it reports none that the channel accepts. */
  readonly expiresAt: number | undefined
  /** The worst problem that the node reports, in a few words, such as `cannot order`. */
  readonly problem: string | undefined
}

/** What a peer offers to code that serves its ledgers, whether that is a service plugin or a part of the application. */
export interface PeerHost {
  /** The name of the peer. */
  readonly node: string
  readonly mspId: string
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'metrics'>
  /** The ledgers that are open now, by channel. A restart of the peer replaces them, so look a ledger up each time it is needed. */
  readonly channels: ReadonlyMap<string, LedgerReader>
  /** The peer's gateway, for `connect(host.gateway, identity)`. Unlike the ledgers, it applies the channel's access control. */
  readonly gateway: GatewayConnection
  /** Returns a client that prefers the peers of the identity's organization, and shares the concurrency limits of this process. */
  connect(identity: ClientIdentity): Gateway
  /** Returns the users of all organizations whose keys this process has. A node that runs by itself may have none. */
  users(): readonly LocalUser[]
  /** Returns whether a serialized identity is a valid, unexpired administrator of the peer's organization. */
  isAdministrator(identity: Uint8Array): boolean
  /** Returns the MSP IDs that accept a PEM certificate, among the organizations in this process's configuration. A channel may have others. */
  mspIdsOf(certificate: string): readonly string[]
  /** Asks the peers and orderers of a channel for their heights. It waits at most two seconds for a node in another process. */
  nodes(channel: string): Promise<readonly ChannelNode[]>
}
