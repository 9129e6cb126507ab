import { constants, fstatSync, openSync, writeSync } from 'node:fs'
// Imported rather than global, so that a test with fake global timers keeps its log.
import { setTimeout } from 'node:timers'
import { escapeControls } from '../model/escape-controls.ts'

/** The output that waits for a slow reader. Further lines are dropped. */
const MAX_QUEUED_BYTES = 1 << 20
const RETRY_MS = 20
/** How long an exiting process waits for the reader to take its last lines. */
const EXIT_WAIT_MS = 1_000
// biome-ignore lint/suspicious/noControlCharactersInRegex: a color begins with the escape character
const COLOR = /\u001b\[[\d;]*m/g

/**
 * Standard output or standard error as a log, which never blocks or ends the process. A line is written at once if possible, so that the
 * last ones before a crash are not lost. While the reader is slow or gone, or the disk is full, lines wait up to a limit and are then dropped.
 */
export class LogStream {
  /** Each is called with the number of lines that have just been dropped. */
  readonly onDropped = new Set<(lines: number) => void>()
  private readonly queue: Buffer[] = []
  private queuedBytes = 0
  private unreportedLines = 0
  private fd: number | undefined
  private retry: NodeJS.Timeout | undefined

  /** @param open returns a descriptor whose writes do not block */
  constructor(private readonly open: () => number) {}

  /** Writes whole lines, without colors and with other control characters escaped. */
  write(text: string): void {
    const bytes = Buffer.from(escapeControls(text.replace(COLOR, '')))
    if (this.queuedBytes + bytes.length > MAX_QUEUED_BYTES) this.flush()
    if (this.queuedBytes > 0 && this.queuedBytes + bytes.length > MAX_QUEUED_BYTES) this.drop(bytes)
    else this.enqueue(bytes)
    // While a retry is due, the reader is most likely still behind, and a failed write costs an exception.
    if (this.retry === undefined) this.flush()
  }

  private enqueue(bytes: Buffer): void {
    this.queue.push(bytes)
    this.queuedBytes += bytes.length
  }

  private drop(bytes: Buffer): void {
    const lines = bytes.toString('latin1').split('\n').length - 1
    this.unreportedLines += lines
    for (const listener of this.onDropped) listener(lines)
  }

  /** Returns whether a reader has yet to take what is queued. */
  private flush(): boolean {
    try {
      this.fd ??= this.open()
      for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
        const written = writeSync(this.fd, next)
        this.queuedBytes -= written
        if (written < next.length) this.queue[0] = next.subarray(written)
        else this.queue.shift()
        if (this.queue.length === 0 && this.unreportedLines > 0) this.reportDropped()
      }
      return false
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code === 'EPIPE') {
        for (const bytes of this.queue.splice(0)) this.drop(bytes)
        this.queuedBytes = 0
      } else if (this.retry === undefined) this.flushLater()
      return code === 'EAGAIN'
    }
  }

  private reportDropped(): void {
    const msg = 'the log could not be written, so lines were dropped'
    this.enqueue(Buffer.from(`${JSON.stringify({ level: 'warn', time: new Date(), dropped: this.unreportedLines, msg })}\n`))
    this.unreportedLines = 0
  }

  private flushLater(): void {
    const atExit = (): void => {
      const pause = new Int32Array(new SharedArrayBuffer(4))
      for (let waitedMs = 0; this.flush() && waitedMs < EXIT_WAIT_MS; waitedMs++) Atomics.wait(pause, 0, 0, 1)
    }
    process.once('exit', atExit)
    this.retry = setTimeout(() => {
      this.retry = undefined
      process.off('exit', atExit)
      this.flush()
    }, RETRY_MS).unref()
  }
}

/**
 * Node blocks on a terminal. It does not on a pipe, but any process that shares the pipe can change that. Linux can open both again, with
 * flags of their own. A file must keep its descriptor, which has the position.
 */
function nonBlocking(fd: 1 | 2): number {
  const status = fstatSync(fd)
  if (process.platform === 'linux' && (status.isCharacterDevice() || status.isFIFO())) {
    try {
      return openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
    } catch {
      // It belongs to another user, or has no reader.
    }
  }
  // Node makes a pipe or a socket non-blocking when it creates the stream.
  void process[fd === 1 ? 'stdout' : 'stderr']
  return fd
}

/** Standard output, for a process that uses it only as a log. */
export const standardOutput: LogStream = new LogStream(() => nonBlocking(1))
/** The log of this process. */
export const standardError: LogStream = new LogStream(() => nonBlocking(2))

/**
 * Writes a line to standard error beside the node's log, such as the output of a chaincode. It never blocks or throws, and escapes control
 * characters. If the log cannot take the line, it is dropped and counted.
 */
export function writeLogLine(line: string): void {
  standardError.write(`${line}\n`)
}
