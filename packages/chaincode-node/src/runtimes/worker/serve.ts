import type { Invocation } from '@heddle/api/chaincode-runtime'
import { InFlightMap } from '@heddle/api/internal/concurrency/in-flight'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import type { LoadedChaincode } from '../../shim/chaincode.ts'
import { compact, plainError } from '../../shim/ledger-messages.ts'
import { loadChaincode } from '../../shim/load-module.ts'
import { RemoteLedger } from '../../shim/remote-ledger.ts'
import { runInvocation } from '../../shim/run-invocation.ts'
import { StrayErrors } from '../../shim/stray-errors.ts'
import { bufferCollector } from './buffer-collector.ts'
import { Inbox } from './inbox.ts'
import { unpackInvocation } from './packed-invocation.ts'
import { batching, EXITED_BY, type FromWorker, markStarted, type ToWorker, type WorkerSetup } from './protocol.ts'

/** A message whose response and written values have this size is posted alone. */
const LARGE_MESSAGE_BYTES = 1024 * 1024
/** Its arrays of this size are moved instead of cloned, so that they leave no garbage here. They are the stub's copies, which only a trace refers to. */
const MIN_MOVED_BYTES = 64 * 1024

type Result = Extract<FromWorker, readonly ['operations' | 'done', ...unknown[]]>

/** The connection of a thread or process to the peer. */
export interface HostPort {
  post(message: FromWorker, transfer?: ArrayBuffer[]): void
  listen(receive: (messages: readonly ToWorker[]) => void): void
  /** Blocks until the host has dealt with all earlier messages. */
  waitForHost(): void
  /** Makes `progress` known to a host that does not share its memory. */
  publishProgress?(): void
}

/** Loads a chaincode, and runs the host's invocations on it. Call it once, in a thread or process that does nothing else. */
export async function serveInvocations(setup: WorkerSetup, port: HostPort): Promise<void> {
  const post = (message: FromWorker): void => port.post(message)
  const inbox: Inbox = new Inbox(() => postInBatch.flush(), bufferCollector(setup.progress, port.publishProgress))
  const postInBatch = batching(postBatch, () => inbox.drained)
  const running = new InFlightMap<number, { readonly ledger: RemoteLedger; readonly mspId: string }>()
  const strays = new StrayErrors(setup.name)

  process.on('exit', () => {
    Atomics.store(setup.progress, EXITED_BY, strays.current ?? -1)
    port.publishProgress?.()
  })

  /** If a chaincode passed a value that cannot be cloned, only its invocation fails. */
  function postBatch(messages: readonly Result[], transfer?: ArrayBuffer[]): void {
    try {
      port.post(['batch', messages], transfer)
    } catch (error) {
      if (messages.length === 1) post(['done', messages[0]![1], [], undefined, plainError(error)])
      else for (const message of messages) postBatch([message])
    }
  }

  /** After a large message this waits for the host, which can then refuse a caller's excess before more of it is produced. */
  function postResult(message: Result, { isTraced }: Invocation): void {
    const arrays = message[3] === undefined ? [] : [message[3].payload]
    for (const operation of message[2]) for (const part of operation) if (part instanceof Uint8Array) arrays.push(part)
    if (arrays.reduce((sum, { length }) => sum + length, 0) < LARGE_MESSAGE_BYTES) return void postInBatch(message)
    postInBatch.flush()
    postBatch(
      [message],
      arrays.flatMap(({ length, buffer }) => (length < MIN_MOVED_BYTES || isTraced ? [] : (buffer as ArrayBuffer))),
    )
    port.waitForHost()
  }

  function receive(chaincode: LoadedChaincode, message: ToWorker): void {
    if (message[0] === 'invoke') {
      const invocation = unpackInvocation(message[2])
      const mspId = decoded(() => SerializedIdentity.decode(invocation.creator).mspid) ?? ''
      inbox.add(mspId, () => void run(chaincode, message[1], invocation, mspId))
    } else if (message[0] === 'answers') {
      const task = running.get(message[1])
      if (task !== undefined) inbox.add(task.mspId, () => task.ledger.receive(message[2]))
    } else inbox.add('', () => post(['pong']))
  }

  async function run(chaincode: LoadedChaincode, id: number, invocation: Invocation, mspId: string): Promise<void> {
    const ledger = new RemoteLedger((operations) => postResult(['operations', id, operations], invocation), invocation)
    running.set(id, { ledger, mspId })
    markStarted(setup.progress, id)
    try {
      const { status, message, payload } = await strays.run(id, () => runInvocation(chaincode, invocation, ledger, setup.mspId))
      postResult(['done', id, ledger.finish(), { status, message, payload: compact(payload) }, undefined], invocation)
    } catch (error) {
      postInBatch(['done', id, [], undefined, plainError(error)])
    }
    running.delete(id)
  }

  try {
    const source = setup.export === undefined ? {} : { export: setup.export }
    const chaincode = await loadChaincode(setup.name, { kind: 'module', url: setup.url, ...source })
    port.listen((messages) => {
      for (const message of messages) receive(chaincode, message)
    })
    strays.catchExceptions()
    post(['ready'])
  } catch (error) {
    post(['failed', plainError(error)])
  }
}
