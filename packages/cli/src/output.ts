import process from 'node:process'
import { escapeControls } from '@heddle/api/terminal'
import { ignoreOutputErrors, onBrokenPipe } from './exit.ts'
import { SIGNAL_DEBOUNCE_MS } from './limits.ts'

/** A command's output. Data goes to standard output and everything else to standard error. */
export interface Output {
  print(text: string | Uint8Array): void
  json(value: unknown): void
  log(line: string): void
}

interface Log {
  write(text: string): void
}

/** Set in a command that runs nodes. */
let logs: { readonly stdout: Log; readonly stderr: Log } | undefined

/** The output of the process. Any text may come from the ledger or from another node. Only a result that goes to a pipe or a file stays as it is. */
export const terminal: Output = {
  print(text) {
    if (logs !== undefined) logs.stdout.write(Buffer.from(text).toString())
    else process.stdout.write(process.stdout.isTTY ? escapeControls(Buffer.from(text).toString()) : text)
  },
  json: (value) => terminal.print(`${JSON.stringify(value)}\n`),
  log: (line) => void (logs?.stderr ?? process.stderr).write(escapeControls(`heddle: ${line}\n`)),
}

/** Makes all further output a log, so that nodes keep running while nothing reads it. */
export function outputAsLog(stdout: Log, stderr: Log): void {
  logs = { stdout, stderr }
  ignoreOutputErrors()
}

/** Resolves when the user interrupts the command or its output pipe is closed. A second signal ends the process immediately. */
export function signaled(): Promise<void> {
  return new Promise((resolve) => {
    let first: number | undefined
    const onSignal = (signal: NodeJS.Signals): void => {
      first ??= performance.now()
      resolve()
      if (performance.now() - first < SIGNAL_DEBOUNCE_MS) return
      for (const each of SIGNALS) process.removeListener(each, onSignal)
      process.kill(process.pid, signal)
    }
    for (const signal of SIGNALS) process.on(signal, onSignal)
    // Closing the terminal stops the command. Without a terminal it keeps running, because Node resets the signal
    // handling that `nohup` sets up.
    const hasTerminal = [process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY)
    process.on('SIGHUP', () => hasTerminal && resolve())
    onBrokenPipe(resolve)
  })
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Until the result is disposed, a signal makes the process exit instead of killing it, so that its temporary files are removed. */
export function exitOnSignal(): Disposable {
  const exit = (signal: NodeJS.Signals): never => process.exit(signal === 'SIGINT' ? 130 : 143)
  for (const signal of SIGNALS) process.on(signal, exit)
  return {
    [Symbol.dispose]() {
      for (const signal of SIGNALS) process.off(signal, exit)
    },
  }
}

/** Formats rows as a table whose columns are as wide as their widest cell. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths: number[] = []
  for (const row of rows) for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length)
  return rows
    .map(
      (row) =>
        `${row
          .map((cell, i) => cell.padEnd(widths[i]!))
          .join('  ')
          .trimEnd()}\n`,
    )
    .join('')
}

/** Returns a key for display. A composite key is shown as its parts in brackets. */
export function shownKey(key: string): string {
  const isComposite = key.length > 1 && key.startsWith('\0') && key.endsWith('\0')
  return printable(isComposite ? `[${key.slice(1, -1).replaceAll('\0', ' ')}]` : key)
}

/** Escapes all control characters, so that a value stays on its line and cannot imitate other output. */
export function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

/** Quotes a word for a POSIX shell, if necessary. */
export function quoted(word: string): string {
  return /^[\w@./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}
