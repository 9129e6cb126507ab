import type { Identity, SignedData, Signer } from '@heddle/api/identity'
import type { Environment } from '@heddle/api/utilities'
import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import type { Gateway } from '@heddle/client/internal/gateway/gateway'
import type { ClientIdentity } from '@heddle/client/internal/gateway/options'
import type { Timeline } from '@heddle/core/internal/extension-points/step-recorder'
import type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'
import type { ChannelNode, ChannelStatus, StatusCaller } from '../../features/status/channel-status.ts'

/** An administrator or client whose key is available in this process. */
export interface LocalUser extends ClientIdentity {
  readonly name: string
  readonly organization: string
  readonly role: 'admin' | 'client'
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
  /**
   * Returns the member of a channel that has signed a request. `gateway` believes the identity in a request for a status or for events, so
   * call this first if the request comes from another process.
   *
   * @throws NodeError NODE_STOPPED if the peer does not serve the channel now; EndorserError, IdentityError
   */
  authenticate(channel: string, request: SignedData): Promise<Identity>
  /** Returns the identity plugin's signer for a serialized identity and its private key (PKCS#8 DER). */
  signer(identity: Uint8Array, privateKey: Uint8Array): Signer
  /** Returns the users of all organizations whose keys this process has. A node that runs by itself may have none. */
  users(): readonly LocalUser[]
  /** Returns whether a serialized identity is a valid, unexpired administrator of the peer's organization. */
  isAdministrator(identity: Uint8Array): boolean
  /** Returns the MSP IDs that accept a PEM certificate, among the organizations in this process's configuration. A channel may have others. */
  mspIdsOf(certificate: string): readonly string[]
  /**
   * Finds out whether a channel can commit and its nodes agree. It waits at most 1.2 s for other nodes.
   *
   * @param caller the client that will see the result. Default: one of the peer's organization.
   * @throws NodeError NODE_STOPPED if the peer does not serve the channel now
   */
  status(channel: string, caller?: StatusCaller): Promise<ChannelStatus>
  /** Returns the nodes of `status`. */
  nodes(channel: string): Promise<readonly ChannelNode[]>
  /**
   * Finds out where a recent transaction has spent its time. It waits at most 1.2 s for other nodes.
   *
   * @param caller as for `status`
   * @throws NodeError NODE_STOPPED if the peer does not serve the channel now
   */
  timeline(channel: string, transactionId: string, caller?: Pick<StatusCaller, 'mspId'>): Promise<Timeline>
}
