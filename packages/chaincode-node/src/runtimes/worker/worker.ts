import { parentPort, workerData } from 'node:worker_threads'
import type { ChaincodeResponse, Invocation } from '@heddle/api/chaincode-runtime'
import { Mutex } from '@heddle/api/internal/concurrency/mutex'
import type { LoadedChaincode } from '../../shim/chaincode.ts'
import { compact, type LedgerOperation, plainError } from '../../shim/ledger-messages.ts'
import { loadChaincode } from '../../shim/load-module.ts'
import { RemoteLedger } from '../../shim/remote-ledger.ts'
import { runInvocation } from '../../shim/run-invocation.ts'
import { StrayErrors } from '../../shim/stray-errors.ts'
import { unpackInvocation } from './packed-invocation.ts'
import { batching, EXITED_BY, type FromWorker, LAST_STARTED, type ToWorker, type WorkerSetup } from './protocol.ts'

/** A response of this size is posted alone. */
const LARGE_RESPONSE_BYTES = 1024 * 1024

const setup = workerData as WorkerSetup
const port = parentPort!
const post = (message: FromWorker): void => port.postMessage(message)
const postInBatch = batching(postBatch)
const running = new Map<number, RemoteLedger>()
const largeResponses = new Mutex()
let onSynced: (() => void) | undefined
const strays = new StrayErrors(setup.name)

process.on('exit', () => Atomics.store(setup.progress, EXITED_BY, strays.current ?? -1))

/** If a chaincode passed a value that cannot be cloned, only its invocation fails. */
function postBatch(messages: readonly Extract<FromWorker, readonly ['operations' | 'done', ...unknown[]]>[]): void {
  try {
    post(['batch', messages])
  } catch (error) {
    if (messages.length === 1) post(['done', messages[0]![1], [], undefined, plainError(error)])
    else for (const message of messages) postBatch([message])
  }
}

/** Posts one large response at a time, so that the host can refuse a caller's excess before all of it has been copied. */
function postLarge(id: number, operations: readonly LedgerOperation[], response: ChaincodeResponse): Promise<void> {
  return largeResponses.run(async () => {
    const payload = new Uint8Array(response.payload)
    port.postMessage(['done', id, operations, { ...response, payload }, undefined] satisfies FromWorker, [payload.buffer])
    post(['sync'])
    await new Promise<void>((resolve) => (onSynced = resolve))
  })
}

async function run(chaincode: LoadedChaincode, id: number, invocation: Invocation): Promise<void> {
  const ledger = new RemoteLedger((operations) => postInBatch(['operations', id, operations]), invocation)
  running.set(id, ledger)
  Atomics.store(setup.progress, LAST_STARTED, id)
  try {
    const { status, message, payload } = await strays.run(id, () => runInvocation(chaincode, invocation, ledger, setup.mspId))
    if (payload.length >= LARGE_RESPONSE_BYTES) await postLarge(id, ledger.finish(), { status, message, payload })
    else postInBatch(['done', id, ledger.finish(), { status, message, payload: compact(payload) }, undefined])
  } catch (error) {
    postInBatch(['done', id, [], undefined, plainError(error)])
  }
  running.delete(id)
}

try {
  const source = setup.export === undefined ? {} : { export: setup.export }
  const chaincode = await loadChaincode(setup.name, { kind: 'module', url: setup.url, ...source })
  port.on('message', (messages: readonly ToWorker[]) => {
    for (const message of messages) {
      if (message[0] === 'invoke') void run(chaincode, message[1], unpackInvocation(message[2]))
      else if (message[0] === 'answers') running.get(message[1])?.receive(message[2])
      else if (message[0] === 'synced') onSynced?.()
      else post(['pong'])
    }
  })
  strays.catchExceptions()
  post(['ready'])
} catch (error) {
  post(['failed', plainError(error)])
}
