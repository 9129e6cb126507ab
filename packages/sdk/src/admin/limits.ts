// The timeouts of administrative operations.

/** How long one orderer has to order a config update. It exceeds the time that Raft may need to elect a leader. */
export const CONFIG_UPDATE_TIMEOUT_MS = 30_000

/** How long a node may take to deliver a config block that the orderers have accepted. */
export const CONFIG_BLOCK_TIMEOUT_MS = 120_000

/** How long the ledger is watched for the effect of a request whose response was lost. It exceeds the time of a Raft election. */
export const LOST_RESPONSE_TIMEOUT_MS = 10_000
export const INITIAL_POLL_BACKOFF_MS = 20
export const MAX_POLL_BACKOFF_MS = 500

/** How long each step of a remote deployment is retried. Nodes may need this time to start, elect a leader and catch up. */
export const DEPLOY_TIMEOUT_MS = 30_000
export const DEPLOY_RETRY_INTERVAL_MS = 200

/** How long a remote deployment waits for an organization whose approval is not required. */
export const DEPLOY_GRACE_MS = 5_000
