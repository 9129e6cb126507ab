import type { IdentityProvider } from '@heddle/api'
import type { BlockStoreProvider } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import type { Consenter } from '@heddle/api/ordering-service'
import type { Disk, Environment } from '@heddle/api/utilities'
import type { OrdererNode } from '@heddle/core/internal/node/orderer-node'

/** An orderer's part in a channel, in the terms of Fabric's channel participation API (orderer/common/types). */
export interface ParticipationInfo {
  readonly name: string
  /** `other`: the consensus has no consenter set, as with solo. */
  readonly consensusRelation: 'consenter' | 'follower' | 'other'
  /** `onboarding`: the orderer is fetching the blocks up to its join block and does not serve the channel yet. */
  readonly status: 'active' | 'onboarding' | 'inactive' | 'failed'
  /** The number of durable blocks. */
  readonly height: number
}

/** The components of an orderer from one start to the next stop. */
export interface OrdererComponents {
  readonly node: OrdererNode
  readonly disk: Disk
  readonly environment: Environment
  readonly provider: IdentityProvider
  readonly signer: Signer
  readonly blockStores: BlockStoreProvider
  readonly consenter: Consenter
  /** @throws NetworkError NETWORK_STOPPED once the orderer has been stopped, even if it was started again */
  assertOpen(): void
  /** Reports the error that has ended the work on a channel. */
  readonly onHalt: (error: unknown) => void
}
