import { utf8Text } from './utf8.ts'

/** One call of the ledger by a chaincode. Long values are cut, and private values are replaced by their size. */
export interface TracedCall {
  /** The method and its arguments, such as `getState("a")`. */
  readonly call: string
  /** What it returned or threw, if anything. */
  readonly result?: string | undefined
  /** `FILE:LINE:COLUMN` in the chaincode, if its runtime can tell. */
  readonly at?: string | undefined
}

/** What an invocation did. Only networks with `debug.traces` record it. */
export interface Trace {
  /** The chaincode's own frames in the stack of the error that it threw, innermost first. */
  readonly stack: readonly string[]
  /** Its last calls of the ledger, in order. */
  readonly calls: readonly TracedCall[]
  /** The number of calls before those. */
  readonly omitted: number
}

export const MAX_TRACED_CALLS = 50
const MAX_TEXT_CHARS = 500

/** Returns a trace as lines of text. */
export function formatTrace({ stack, calls, omitted }: Trace): string {
  return [
    ...(stack.length === 0 ? [] : ['The chaincode threw:', ...stack.map((frame) => `    at ${frame}`)]),
    calls.length === 0 ? 'It did not call the ledger.' : 'Its calls of the ledger:',
    ...calls.flatMap(({ call, result, at }, i) => [
      `  ${omitted + i + 1}. ${call}${result === undefined ? '' : ` -> ${result}`}`,
      ...(at === undefined ? [] : [`       from ${at}`]),
    ]),
  ].join('\n')
}

/** Decodes the JSON of a trace from another process, bounded and without control characters. Returns undefined if it is not one. */
export function decodeTrace(bytes: Uint8Array): Trace | undefined {
  const text = (value: string): string => value.slice(0, MAX_TEXT_CHARS).replace(/\p{Cc}/gu, ' ')
  try {
    const { stack, calls, omitted } = JSON.parse(utf8Text(bytes)) as Trace
    return {
      stack: stack.slice(0, MAX_TRACED_CALLS).map(text),
      calls: calls
        .slice(0, MAX_TRACED_CALLS)
        .map(({ call, result, at }) => ({ call: text(call), result: result && text(result), at: at && text(at) })),
      omitted: Number(omitted),
    }
  } catch {
    return undefined
  }
}
