import type { ChaincodeResponse, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { runTraced } from '../debug/remote-trace.ts'
import { type LoadedChaincode, responseOf } from './chaincode.ts'
import { ChaincodeStub } from './chaincode-stub.ts'

/**
 * Runs an invocation in a thread or process apart from the peer.
 *
 * @throws ChaincodeError CHAINCODE_BAD_RESPONSE
 */
export function runInvocation(
  chaincode: LoadedChaincode,
  invocation: Invocation,
  ledger: LedgerAccess,
  mspId: string,
): Promise<ChaincodeResponse> {
  const run = (seen: LedgerAccess) => responseOf(chaincode, new ChaincodeStub(invocation, seen, mspId), invocation.isInit)
  return invocation.isTraced === true ? runTraced(ledger, run) : run(ledger)
}
