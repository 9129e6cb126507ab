import type { ProtocolLimits } from '@heddle/chaincode-node'

/** The limits that a peer applies to a chaincode process. */
export interface ChaincodeLimits extends ProtocolLimits {
  /** Maximum message size in bytes. Default: 100 MiB, as in Fabric. */
  readonly messageBytes: number
  /** Interval between keepalive pings on an idle connection, in milliseconds. */
  readonly keepalive: number
}

export const DEFAULT_CHAINCODE_LIMITS: ChaincodeLimits = Object.freeze({
  // The same as the peer's limit.
  concurrent: 2500,
  messageBytes: 100 * 1024 * 1024,
  pendingRequests: 64,
  abandoned: 100,
  // As in Fabric: one ping per minute, with 20 s to respond.
  keepalive: 60_000,
})

/** How long a keepalive ping may go unanswered. */
export const KEEPALIVE_TIMEOUT_MS = 20_000

/** How long an invocation waits for a chaincode to register. Matches Fabric's default dial timeout. */
export const REGISTRATION_WAIT_MS = 3000

/** How long a process may take to register after connecting. */
export const REGISTRATION_TIMEOUT_MS = 10_000

/** The delay before the second connection attempt. It doubles with each further attempt. */
export const INITIAL_BACKOFF_MS = 100

/** Shorter than an invocation waits for a connection, so that at least one attempt happens during that wait. */
export const MAX_BACKOFF_MS = 1500
