// Fabric's chaincode protocol has no field for a trace. A thread or process puts it in front of the payload of a failed response, and the
// peer takes it out again.

import type { ChaincodeResponse, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { decodeTrace } from '@heddle/api/internal/model/trace'
import { RESPONSE_CODE } from '../shim/response.ts'
import { Recorder } from './recorder.ts'

const MARK = Buffer.from('\0heddle-trace\0')

/** Runs an invocation, and packs its trace into the response if that is a failure. */
export async function runTraced(
  ledger: LedgerAccess,
  run: (ledger: LedgerAccess) => Promise<ChaincodeResponse>,
): Promise<ChaincodeResponse> {
  const recorder = new Recorder(ledger)
  const response = await run(recorder.ledger)
  if (response.status < RESPONSE_CODE.ERRORTHRESHOLD) return response
  const json = Buffer.from(`${JSON.stringify(recorder.trace(response.thrown))}\0`)
  return { ...response, payload: Buffer.concat([MARK, json, response.payload]) }
}

/** Moves a packed trace from the payload to `trace`. */
export function unpackTrace(response: ChaincodeResponse): ChaincodeResponse {
  const { payload } = response
  if (!MARK.equals(payload.subarray(0, MARK.length))) return response
  const end = payload.indexOf(0, MARK.length)
  const trace = decodeTrace(payload.subarray(MARK.length, end))
  return trace === undefined ? response : { ...response, payload: payload.subarray(end + 1), trace }
}
