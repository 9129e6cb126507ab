import { HeddleError, messageOf, setMessage } from '@heddle/api/internal/model/errors'
import { formatTrace, type Trace } from '@heddle/api/internal/model/trace'
import { escapeControls } from '@heddle/api/terminal'
import { withAdvice } from './advice.ts'

/**
 * Gives the error of a call the stack of its caller, followed by the chaincode's trace if it has one. The error is created later and
 * elsewhere, so its own stack says nothing of the application. Call this synchronously from the public method.
 */
export function withCallerStack<T>(call: Promise<T>): Promise<T> {
  const site = { stack: '' }
  Error.captureStackTrace?.(site, withCallerStack)
  return call.catch((error: unknown) => {
    if (!(error instanceof HeddleError)) throw error
    setMessage(error, withAdvice(messageOf(error)))
    const { trace } = error.data as { trace?: Trace }
    const frames = String(site.stack).split('\n').slice(1)
    error.stack = [
      `${error.name}: ${error.message}`,
      ...frames,
      ...(trace === undefined ? [] : [escapeControls(formatTrace(trace))]),
    ].join('\n')
    throw error
  })
}
