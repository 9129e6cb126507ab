import type { Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'

/** The state behind a stub. */
export interface StubContext {
  readonly invocation: Invocation
  readonly ledger: LedgerAccess
  /** The organization of the peer that runs the chaincode. */
  readonly mspId: string
  args?: string[]
  buffers?: Buffer[]
  creator?: { mspid: string; idBytes: Uint8Array }
  transient?: Map<string, Buffer>
}

/**
 * The key of a function that returns a stub's context. Frameworks proxy, copy, derive from and freeze stubs. A private
 * field would not survive the first three, and a deep copy or freeze does not reach into a closure.
 */
export const CONTEXT: unique symbol = Symbol('context')
