import process from 'node:process'

const EXIT_DELAY_MS = 1_000

/** The exit statuses, as listed by the README and `heddle help exit-codes`. */
export const Exit = Object.freeze({
  OK: 0,
  FAILED: 1,
  USAGE: 2,
  RETRY: 3,
  OUTCOME_UNKNOWN: 4,
  INTERRUPTED: 130,
  BROKEN_PIPE: 141,
})

export const EXIT_MEANINGS: Readonly<Record<number, string>> = Object.freeze({
  [Exit.OK]: 'success',
  [Exit.FAILED]: 'failed or rejected: the error gives a code, its meaning and what to do',
  [Exit.USAGE]: 'invalid usage: an unknown command or option, or a missing or malformed argument',
  [Exit.RETRY]: 'no effect, because the network was unreachable or busy: the command can be retried',
  [Exit.OUTCOME_UNKNOWN]: 'a transaction was sent and its outcome is unknown: check its status before sending another',
  [Exit.INTERRUPTED]: 'interrupted by Ctrl-C before completion (commands that run until Ctrl-C exit with 0)',
  [Exit.BROKEN_PIPE]: 'the output pipe was closed, as in `heddle blocks list` piped to `head -1`',
})

/** Returns the exit status for an error, based on what the caller should do. */
export function statusOf({ code, duty }: { readonly code: string; readonly duty: string }): number {
  if (code === 'COMMAND_BAD_ARGUMENT') return Exit.USAGE
  if (duty === 'retry') return Exit.RETRY
  if (duty === 'ask-status') return Exit.OUTCOME_UNKNOWN
  return Exit.FAILED
}

/** Ends a command once its output is written. gRPC would keep the process alive while a handshake with a hung node lasts. */
export function exitSoon(status: number, delayMs = EXIT_DELAY_MS): void {
  process.exitCode = status
  const exit = (): void => void setTimeout(() => process.exit(), delayMs).unref()
  if (isOutputOptional) exit()
  else process.stdout.write('', () => process.stderr.write('', exit))
}

let isOutputOptional = false

/** Keeps the process running when its output cannot be written, and lets it exit without waiting for a reader. */
export function ignoreOutputErrors(): void {
  isOutputOptional = true
}

let atBrokenPipe: (() => void) | undefined

/**
 * Registers a graceful stop for a long-running command whose output pipe is closed. Other commands exit silently, as on
 * SIGPIPE.
 */
export function onBrokenPipe(stop: () => void): void {
  atBrokenPipe = stop
}

/** Handles write errors on standard output and standard error, such as a closed pipe or a full disk. */
export function watchPipes(): void {
  const broken = (error: NodeJS.ErrnoException): void => {
    if (isOutputOptional) return
    if (error.code !== 'EPIPE') {
      // A long-running command goes on without its output. For any other command, the output is the result.
      if (atBrokenPipe !== undefined) return
      process.stderr.write(`heddle: the output cannot be written: ${error.message}\n`)
      process.exit(Exit.FAILED)
    }
    process.exitCode = Exit.BROKEN_PIPE
    if (atBrokenPipe === undefined) process.exit(Exit.BROKEN_PIPE)
    atBrokenPipe()
  }
  process.stdout.on('error', broken)
  process.stderr.on('error', broken)
}
