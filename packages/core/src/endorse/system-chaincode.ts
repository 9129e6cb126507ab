import type { Identity } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Awaitable } from '@heddle/api/utilities'
import type { EndorserChannel } from './endorser-channel.ts'
import type { ParsedProposal } from './proposal.ts'
import type { TransactionSimulator } from './simulator.ts'

/** An invocation of a system chaincode. */
export interface SystemInvocation {
  readonly proposal: ParsedProposal
  readonly args: readonly Uint8Array[]
  /** The proposal's creator. Its signature and membership are verified, but not its access to the function. */
  readonly creator: Identity
  /** Undefined for a proposal without a channel. */
  readonly channel: EndorserChannel | undefined
  /** Undefined for a proposal without a channel, and for a system chaincode that does not simulate. */
  readonly simulator: TransactionSimulator | undefined
  /**
   * @param channel the channel whose ACLs apply; by default the proposal's
   * @throws EndorserError ENDORSER_ACCESS_DENIED
   */
  checkAccess(resource: string, channel?: string): void
}

/** A chaincode that is built into every peer. It performs its own access control. */
export interface SystemChaincode {
  readonly name: string
  /** Whether it reads and writes the channel's state through the simulator. */
  readonly simulates: boolean
  /**
   * Whether other chaincodes may call it. Default: false. Such a call has the rights of the proposal's creator, who may be an
   * administrator and does not choose its arguments.
   */
  readonly acceptsChaincodeCalls?: boolean
  /** Returns whether a call loads a whole block. Few such calls run at a time, since a small request then takes much memory. */
  isBulkRead?(args: readonly Uint8Array[]): boolean
  invoke(invocation: SystemInvocation): Awaitable<ChaincodeResponse>
}

/** The version of system chaincodes in an endorsement. */
export const SYSTEM_CHAINCODE_VERSION = 'syscc'

const NONE = new Uint8Array(0)

export function success(payload: Uint8Array = NONE): ChaincodeResponse {
  return { status: 200, message: '', payload }
}

export function failure(status: number, message: string): ChaincodeResponse {
  return { status, message, payload: NONE }
}
