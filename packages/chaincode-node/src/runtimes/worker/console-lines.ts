import type { Readable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'

/** The length at which a line is split, so that endless output cannot fill memory. */
const MAX_LINE_CHARS = 16_384

/** Calls `onLine` for each line of a stream. Text after the last newline is passed on when the stream ends. */
export function forEachLine(stream: Readable, onLine: (line: string) => void): void {
  const decoder = new StringDecoder('utf8')
  let rest = ''
  stream.on('data', (chunk: Uint8Array) => {
    rest += decoder.write(Buffer.from(chunk))
    let from = 0
    for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n', from)) {
      onLine(rest.slice(from, end))
      from = end + 1
    }
    rest = rest.slice(from)
    for (; rest.length > MAX_LINE_CHARS; rest = rest.slice(MAX_LINE_CHARS)) onLine(rest.slice(0, MAX_LINE_CHARS))
  })
  stream.on('end', () => {
    rest += decoder.end()
    if (rest !== '') onLine(rest)
    rest = ''
  })
  // Terminating a thread may cut off its streams. The thread's owner already handles that.
  stream.on('error', () => {})
}
