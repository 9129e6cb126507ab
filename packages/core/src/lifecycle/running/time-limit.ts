import type { ChaincodeInstance } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import type { Clock } from '@heddle/api/utilities'

/**
 * Wraps a chaincode with a timeout, in milliseconds, that is shorter than the endorser's. On timeout the invocation's
 * signal aborts.
 */
export function withTimeLimit(instance: ChaincodeInstance, name: string, limit: number, clock: Clock): ChaincodeInstance {
  const deadlines = new Deadlines(clock, limit)
  return {
    get notReadyReason() {
      return instance.notReadyReason
    },
    close: () => instance.close(),
    invoke(invocation, ledger, signal) {
      const abort = new AbortController()
      const forward = () => abort.abort(signal.reason)
      signal.addEventListener('abort', forward, { once: true })
      const running = instance.invoke(invocation, ledger, abort.signal)
      if (!(running instanceof Promise)) {
        signal.removeEventListener('abort', forward)
        return running
      }
      return new Promise<ChaincodeResponse>((resolve, reject) => {
        const expire = () => {
          const { txId } = invocation
          const error = new ChaincodeError('CHAINCODE_TIMEOUT', `chaincode ${name} did not answer within ${limit} ms`, {
            chaincode: name,
            txId,
            timeLimit: limit,
          })
          abort.abort(error)
          reject(error)
        }
        const deadline = deadlines.set({ expire })
        const settle = () => {
          deadlines.cancel(deadline)
          signal.removeEventListener('abort', forward)
        }
        running.then(resolve, reject).finally(settle)
      })
    },
  }
}
