import { type ErrorData, errorFamily } from '../model/errors.ts'

/** The stub throws these to the chaincode. If the chaincode does not catch one, it becomes a response with status 500. */
const STUB_ERRORS = {
  CHAINCODE_BAD_KEY: {
    duty: 'fix-input',
    meaning: 'A key, or a component of a composite key, is empty, is too long, or contains a forbidden character.',
  },
  CHAINCODE_BAD_ARGUMENT: {
    duty: 'fix-input',
    meaning: 'A stub method was called with an argument of the wrong type or out of range.',
  },
  CHAINCODE_VALUE_TOO_LARGE: { duty: 'fix-input', meaning: 'A value, metadata entry or event exceeds the size limit.' },
  CHAINCODE_RESULTS_TOO_LARGE: { duty: 'fix-input', meaning: 'The reads and writes of a transaction exceed the limit.' },
  CHAINCODE_READS_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'A transaction reads more than `limits.readBytes`, or one call returns more than `limits.responseBytes`.',
  },
  CHAINCODE_QUERY_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'A query returned more results than the limit allows. Use pagination.',
  },
  CHAINCODE_TOO_MANY_QUERIES: {
    duty: 'fix-chaincode',
    meaning: 'An invocation has more open queries than the limit allows. Close the iterators.',
  },
  CHAINCODE_UNKNOWN_QUERY: { duty: 'fix-chaincode', meaning: 'The chaincode read from a query that is closed or exhausted.' },
  CHAINCODE_BAD_BOOKMARK: { duty: 'fix-input', meaning: 'A bookmark is outside the range of its query.' },
  CHAINCODE_PAGED_QUERY_AND_WRITE: {
    duty: 'fix-chaincode',
    meaning:
      'A transaction both writes and runs a paginated query. Paginated queries are allowed only in read-only transactions.',
  },
  CHAINCODE_QUERY_NOT_SUPPORTED: {
    duty: 'fix-config',
    meaning: 'The state database of this peer does not support rich queries.',
  },
  CHAINCODE_HISTORY_NOT_SUPPORTED: { duty: 'fix-config', meaning: 'This peer does not store key history.' },
  PRIVATE_DATA_UNKNOWN_COLLECTION: {
    duty: 'fix-config',
    meaning:
      "The collection is not in the chaincode's definition, and is not the implicit collection of an organization of the channel.",
  },
  PRIVATE_DATA_NOT_ALLOWED: {
    duty: 'fix-chaincode',
    meaning:
      'Chaincode used private data during initialization, or purged a key on a channel without the application capability V2_5.',
  },
  PRIVATE_DATA_QUERY_AND_WRITE: {
    duty: 'fix-chaincode',
    meaning:
      'A transaction both writes and runs a range or rich query on private data. Such queries are allowed only in read-only transactions.',
  },
  PRIVATE_DATA_ACCESS_DENIED: {
    duty: 'fix-input',
    meaning:
      "The client is not a member of the collection. To admit other clients, set `memberOnlyRead` or `memberOnlyWrite` to false. For an implicit collection, its owner lists the chaincode in the organization's `sharedImplicitCollections`.",
  },
  PRIVATE_DATA_UNAVAILABLE: {
    duty: 'tell-operator',
    meaning:
      'The hash of a private value is committed, but this peer does not have the value: it is not a member of the collection, or has not received the value yet. A range or query fails if the peer lacks any current value of the collection. A gateway tries the other peers of the members.',
  },
  CHAINCODE_INVOCATION_ENDED: { duty: 'fix-chaincode', meaning: 'The stub was used after its invocation had ended.' },
} as const

/** Chaincode errors: those with which an endorsement fails, and those that the stub throws to the chaincode. */
export class ChaincodeError extends errorFamily('ChaincodeError', {
  CHAINCODE_NOT_DEFINED: {
    duty: 'fix-input',
    meaning: 'No definition of this chaincode is committed on the channel. Check the name.',
  },
  CHAINCODE_NOT_APPROVED: {
    duty: 'fix-config',
    meaning: "The peer's own organization has not approved the committed definition of this chaincode.",
  },
  CHAINCODE_NOT_INSTALLED: {
    duty: 'fix-config',
    meaning: 'The chaincode is defined on the channel, but this peer has no code for it.',
  },
  CHAINCODE_NOT_INITIALIZED: {
    duty: 'fix-input',
    meaning: 'The chaincode definition requires initialization. Invoke the chaincode once as init first.',
  },
  CHAINCODE_INIT_REFUSED: {
    duty: 'fix-input',
    meaning:
      'The chaincode was invoked as init, but its definition does not require initialization, or it is already initialized.',
  },
  CHAINCODE_LOAD_FAILED: {
    duty: 'fix-chaincode',
    meaning: 'The chaincode could not be loaded, or the loaded code is not a chaincode.',
  },
  CHAINCODE_NOT_DETERMINISTIC: {
    duty: 'fix-chaincode',
    meaning:
      'A test network ran the transaction again and got another result, so endorsers could disagree. The message names the difference. `debug: { determinism: false }` turns the check off.',
  },
  CHAINCODE_TIMEOUT: { duty: 'fix-chaincode', meaning: 'The chaincode did not respond within the invocation timeout.' },
  CHAINCODE_CRASHED: {
    duty: 'fix-chaincode',
    meaning:
      'The invocation exited its worker or process, exhausted its memory, or threw from a callback. A worker or process that has ended is restarted.',
  },
  CHAINCODE_INTERRUPTED: {
    duty: 'retry',
    meaning:
      'The worker or process of the chaincode ended while it was running several invocations, and this one is not known to be the cause. Nothing was endorsed.',
  },
  CHAINCODE_LIMIT_EXCEEDED: {
    duty: 'fix-chaincode',
    meaning: 'An invocation needs more fuel, memory or call depth than its runtime allows. `data.limit` names the limit.',
  },
  CHAINCODE_BAD_RESPONSE: {
    duty: 'fix-chaincode',
    meaning:
      'The chaincode returned an unsupported value. Return bytes, a string, nothing, or a response with status, message and payload.',
  },
  CHAINCODE_RESPONSE_TOO_LARGE: {
    duty: 'fix-chaincode',
    meaning: 'The payload or message of a chaincode response exceeds the size limit.',
  },
  CHAINCODE_CALLS_TOO_DEEP: { duty: 'fix-chaincode', meaning: 'Chaincode-to-chaincode calls exceed the nesting limit.' },
  CHAINCODE_TOO_MANY_CALLS: {
    duty: 'fix-chaincode',
    meaning: 'A transaction exceeds the limit on the number of chaincode-to-chaincode calls.',
  },
  CHAINCODE_CALL_REFUSED: {
    duty: 'fix-chaincode',
    meaning:
      'A call between chaincodes would give a typed contract a wrong result: it closes a cycle, it writes where writes are discarded, a write depends on its rich query, or an untyped callee would miss an earlier write.',
  },
  CHAINCODE_UNREACHABLE: {
    duty: 'retry',
    meaning: 'The chaincode runs in a separate process, and connecting to it timed out. The invocation did not run.',
  },
  CHAINCODE_OVERLOADED: {
    duty: 'retry',
    meaning:
      'The chaincode process has reached its limit of concurrent transactions, or is already running this one. The invocation did not run.',
  },
  CHAINCODE_PROTOCOL_BROKEN: {
    duty: 'fix-chaincode',
    meaning:
      'The chaincode process violated the protocol by sending a wrong name, a malformed message, or more than its limits allow. Its connection was closed.',
  },
  CHAINCODE_RUNTIME_STOPPED: { duty: 'retry', meaning: 'The chaincode runtime has been stopped.' },
  ...STUB_ERRORS,
}) {
  constructor(code: ChaincodeError['code'], message: string, data?: ErrorData, options?: ErrorOptions) {
    super(code, message, data, options)
    // Chaincode can write the message of an error that it catches into a block, so that text must stay exact.
    if (code in STUB_ERRORS) this.message = message
  }
}

/** The error for the bystanders of a crash. It omits the cause, which may contain another caller's data. */
export function interrupted(chaincode: string): ChaincodeError {
  const message = `chaincode ${chaincode} was restarted while it was running this invocation; try again`
  return new ChaincodeError('CHAINCODE_INTERRUPTED', message, { chaincode })
}

export function invocationEnded(): ChaincodeError {
  return new ChaincodeError('CHAINCODE_INVOCATION_ENDED', 'the stub was used after its invocation had ended')
}
