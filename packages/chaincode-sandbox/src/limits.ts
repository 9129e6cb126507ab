// Changing a price or a limit changes where an invocation ends, so peers with different values can disagree.

/** The fuel that the host charges for its own work. One unit is about as much work as one bytecode instruction. */
export const PRICE = {
  /** Any call out of the engine. */
  hostCall: 170,
  /** Each value that enters or leaves the engine, such as a key of a query result. */
  value: 40,
  /** Each byte of such a value. */
  byte: 1,
  /** Each call of the ledger, apart from its arguments and results. */
  ledgerCall: 4_000,
  /** Each time that the chaincode waits for the ledger, which takes two messages between threads. */
  ledgerWait: 10_000,
  /** A ledger call that may scan the state or run another chaincode. */
  ledgerQuery: 50_000,
  /** A digest, random bytes, or a line of output. */
  service: 2_000,
  certificate: 100_000,
} as const

/** The least fuel for loading a chaincode, which parses all of its modules. */
export const LOAD_FUEL = 100_000_000
/** The depth of calls inside the engine. It stops recursion in built-in functions such as `JSON.parse`. */
export const MAX_ENGINE_DEPTH = 4_000
/** The stack of a sandbox thread, which must hold {@link MAX_ENGINE_DEPTH} frames from either of V8's compilers. */
export const THREAD_STACK_MB = 32
/** The part of the engine's 1 MiB stack that JavaScript may use before it gets a RangeError. */
export const SCRIPT_STACK_BYTES = 512 * 1024
/** How deeply a value that leaves the engine may be nested. */
export const MAX_VALUE_DEPTH = 5
/** The console output of one invocation. The rest is dropped. */
export const MAX_OUTPUT_CHARS = 64 * 1024
/** The length at which a stack trace or a load error is cut. */
export const MAX_TRACE_CHARS = 8 * 1024
/** The total size of a chaincode's modules and source maps. */
export const MAX_PROGRAM_BYTES = 32 * 1024 * 1024
/** An engine whose memory grew by more than this is not reused, because WebAssembly memory cannot shrink. */
export const MAX_RETAINED_GROWTH_BYTES = 4 * 1024 * 1024
/** The time for collecting a chaincode's modules and loading them. */
export const LOAD_TIMEOUT_MS = 120_000
