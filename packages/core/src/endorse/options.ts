import type { Membership } from '@heddle/api/identity'
import type { SimulationLimits } from '@heddle/api/internal/endorsement/limits'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { EndorserChannel } from './endorser-channel.ts'
import type { ParsedProposal } from './proposal.ts'
import type { SystemChaincode } from './system-chaincode.ts'

export interface EndorserOptions {
  /** A channel that this peer has joined. */
  readonly channel: (name: string) => EndorserChannel | undefined
  readonly systemChaincodes?: readonly SystemChaincode[]
  /** Returns the local MSP, for each proposal without a channel. If it is absent, such proposals are rejected. */
  readonly localMembership?: (() => Membership) | undefined
  /** Milliseconds for one transaction, chaincodes that it calls included; 30,000 as in Fabric. */
  readonly timeLimit?: number
  /** The limit of concurrent proposals, which their creators share; 2,500 by default, as in Fabric. Further ones are rejected, not queued. */
  readonly maxConcurrent?: number
  /** How many of them run a chaincode at a time. Default: all. */
  readonly maxSimulations?: number
  /** How far a proposal's timestamp may be from the peer's clock, in milliseconds; 15 minutes by default, as in Fabric. */
  readonly timeWindow?: number
  /** Called between the reads of a transaction that reads much. Without it, such a transaction blocks the event loop. */
  readonly yieldToEventLoop?: () => Promise<void>
  /** Replaces the limits that follow from each channel's configuration. */
  readonly limits?: Partial<SimulationLimits>
}

/** Options for processing one proposal. */
export interface EndorseOptions {
  /** Returns only the chaincode's response, without an endorsement. */
  readonly evaluate?: boolean
  /** Adds the chaincode interest with which discovery finds further endorsers. */
  readonly interest?: boolean
  /** The height of the gateway that asks. Private data is distributed by definitions that are at least as new. */
  readonly height?: number
  /** The W3C trace context of the caller. */
  readonly traceparent?: string | undefined
  /** The call that brought a serialized proposal. */
  readonly call?: ParsedProposal['call']
}

export const EndorserOptionsToken = coreToken<EndorserOptions>('EndorserOptions')
