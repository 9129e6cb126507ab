import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { ChaincodeHandler } from '../protocol/chaincode-handler.ts'
import type { LoadedChaincode } from '../shim/chaincode.ts'
import type { ChaincodeStub } from '../shim/chaincode-stub.ts'
import { thrownResponse } from '../shim/response.ts'
import { CONTEXT } from '../shim/stub-context.ts'
import { observerOf, observeStub, type StubObserver } from './observed-stub.ts'
import { type ShimPackage, silenceShim } from './shim-package.ts'
import { connectShim } from './shim-stream.ts'

/** fabric-shim's ChaincodeInterface. */
export interface ShimChaincode {
  Init?(stub: ShimStub): unknown
  Invoke(stub: ShimStub): unknown
}

/** The members of fabric-shim's stub that are used here. */
interface ShimStub {
  readonly txId: string
  readonly channel_id: string
  readonly handler: {
    readonly msgQueueHandler: { readonly txQueues: Readonly<Record<string, unknown>> }
    handleQueryStateClose(id: string, channelId: string, txId: string): Promise<unknown>
  }
}

/** The runtime around the chaincode enforces these limits. */
const UNLIMITED = { concurrent: Infinity, pendingRequests: Infinity, abandoned: Infinity }

/**
 * Runs a chaincode on its own fabric-shim, in this thread. The chaincode gets the shim's stub, whose requests reach the
 * ledger through Fabric's chaincode protocol. Heddle's stub only carries the invocation and the ledger here.
 *
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export function runOnShim(name: string, shim: ShimPackage, chaincode: ShimChaincode): Promise<LoadedChaincode> {
  const { promise, resolve, reject } = Promise.withResolvers<LoadedChaincode>()
  let mspId = ''
  const observers = new Map<string, StubObserver>()
  const guarded = (method: ShimChaincode['Invoke']) => (stub: ShimStub) => {
    // The shim reads this from the environment, which peers in one process share.
    Object.defineProperty(stub, 'getMspID', { value: () => mspId, writable: true, configurable: true })
    const observer = observers.get(stub.txId)
    observers.delete(stub.txId)
    if (observer !== undefined) observeStub(chaincode, stub, observer)
    return respond(stub, () => method.call(chaincode, stub), observer)
  }
  const invoke = (stub: ChaincodeStub) => {
    const context = stub[CONTEXT]()
    mspId = context.mspId
    const observer = observerOf(context.ledger)
    if (observer !== undefined) observers.set(stub.txId, observer)
    return handler.invoke(context.invocation, context.ledger)
  }
  const handler = new ChaincodeHandler({
    chaincode: name,
    limits: UNLIMITED,
    stream: {
      send(message) {
        // Neither side expects to be called while it is sending.
        queueMicrotask(() => deliver(message))
        return true
      },
      drained: async () => {},
      pause: () => {},
      resume: () => {},
      end: () => {},
    },
    rejectionReason: () => undefined,
    ready: () => resolve({ init: invoke, invoke }),
    ended: (cause) => reject(new ChaincodeError('CHAINCODE_LOAD_FAILED', cause.message, { chaincode: name }, { cause })),
  })
  silenceShim(shim)
  const methods = { Init: guarded(chaincode.Init ?? chaincode.Invoke), Invoke: guarded(chaincode.Invoke) }
  const deliver = connectShim(shim, name, methods, (message) => handler.receive(message))
  return promise
}

/**
 * Calls the chaincode. On Fabric, a chaincode that throws or returns what cannot be encoded never answers, and the
 * client waits until the timeout. Here the client gets the error.
 */
async function respond(stub: ShimStub, call: () => unknown, observer: StubObserver | undefined): Promise<unknown> {
  const { handler, channel_id: channelId, txId } = stub
  try {
    const returned = (await call()) as { thrown?: unknown; message?: unknown } | undefined
    observer?.onThrow(returned?.thrown ?? returned?.message)
    const response = encodable(returned)
    // The shim sends one request at a time, and the response overtakes any that the chaincode did not await. An empty
    // request goes behind them, so that no write is lost.
    if (handler.msgQueueHandler.txQueues[channelId + txId] !== undefined) await handler.handleQueryStateClose('', channelId, txId)
    return response
  } catch (error) {
    observer?.onThrow(error)
    const { status, message } = thrownResponse(error)
    return { status, message }
  }
}

function encodable(returned: unknown): unknown {
  const { status, message, payload } = (returned ?? {}) as { status?: unknown; message?: unknown; payload?: unknown }
  // The shim reports a missing response itself.
  if (!status) return undefined
  if (!Number.isInteger(status) || Math.abs(status as number) >= 2 ** 31)
    throw new Error('the status of a response must be an integer')
  return {
    status,
    message: message === undefined || message === null ? '' : thrownResponse(message).message,
    payload: bytesOf(payload),
  }
}

function bytesOf(payload: unknown): Uint8Array {
  if (!payload) return Buffer.alloc(0)
  if (ArrayBuffer.isView(payload)) return Buffer.from(payload as Uint8Array)
  // The protobuf libraries of all shims take a string for base64.
  if (typeof payload === 'string' && /^[\w+/=\s.-]*$/.test(payload)) return Buffer.from(payload, 'base64')
  throw new Error('the payload of a response must be a Buffer')
}
