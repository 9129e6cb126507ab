import type { ChaincodeError, Invocation } from '@heddle/api/chaincode-runtime'
import type { LedgerOperation, LedgerReply, NodePaths } from '@heddle/chaincode-node'
import type { Program } from '../program/program.ts'

/** The part of a load that is the same for every chaincode. The first thread of a process prepares it for the others. */
export interface Base {
  /** The WebAssembly.Module. */
  readonly engine: object
  readonly prelude: string
}

export interface ThreadSetup {
  readonly name: string
  readonly mspId: string
  /** The path of the main file, or the program that an earlier thread built from it. */
  readonly code: string | Program
  readonly node: NodePaths
  readonly export: string | undefined
  readonly fuel: number
  readonly memoryLimitBytes: number
}

/** How an invocation ended: with a response, or without one. */
export type Outcome =
  | { readonly status: number; readonly message: string; readonly payload: Uint8Array }
  | { readonly code: ChaincodeError['code']; readonly message: string; readonly limit?: string }

/** The result of running an invocation until it waits for the ledger or ends. */
export interface Step {
  readonly operations: readonly LedgerOperation[]
  /** Console output. */
  readonly output: string
  /** Undefined while the invocation waits for replies. */
  readonly outcome: Outcome | undefined
  /** Where the chaincode threw or was stopped, or ''. */
  readonly stack: string
  readonly fuelUsed: number
}

/** The thread answers `invoke` and `replies` with exactly one step, and `drop` with nothing. */
export type ToThread =
  | readonly ['invoke', id: number, invocation: Invocation]
  | readonly ['replies', id: number, replies: readonly LedgerReply[]]
  | readonly ['drop', id: number]

export type FromThread =
  | readonly ['ready', program: Program, output: string, base: Base]
  | readonly ['failed', reason: string]
  | readonly ['step', id: number, step: Step]
