import { interceptStart } from '../../fabric/started-package.ts'
import { serveChaincode } from '../../protocol/chaincode-side.ts'
import type { LoadedChaincode } from '../../shim/chaincode.ts'
import { loadChaincode } from '../../shim/load-module.ts'
import { runInvocation } from '../../shim/run-invocation.ts'
import { StrayErrors } from '../../shim/stray-errors.ts'

/** The chaincode of a process. */
export interface ProcessSetup {
  /** The name in error messages. */
  readonly name: string
  /** The ID under which it registers. */
  readonly id: string
  readonly mspId: string
  /** The file URL of its code. */
  readonly url: string
  /** Whether `url` is the entry point of a Fabric package, which Node runs next. Otherwise it is a module to load. */
  readonly isEntryPoint: boolean
}

/**
 * Makes this process run one chaincode for a peer, in Fabric's chaincode protocol.
 *
 * @param send delivers an encoded message to the peer; it is first called when the chaincode has loaded
 * @returns the function that handles an encoded message from the peer
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export async function runChaincodeProcess(
  { name, id, mspId, url, isEntryPoint }: ProcessSetup,
  send: (message: Uint8Array) => void,
): Promise<(message: Uint8Array) => void> {
  const loading: Promise<LoadedChaincode> = isEntryPoint
    ? interceptStart(name, url)
    : loadChaincode(name, { kind: 'module', url })
  const strays = new StrayErrors(name)
  const chaincode = await loading
  strays.catchExceptions()
  let count = 0
  return serveChaincode(
    id,
    (invocation, ledger) => strays.run(++count, () => runInvocation(chaincode, invocation, ledger, mspId)),
    send,
  )
}
