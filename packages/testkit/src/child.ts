import { type ChildProcess, type Serializable, spawn } from 'node:child_process'
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import process from 'node:process'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'

const WAIT_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 20_000
const STDERR_TAIL_CHARS = 4_000

export interface ChildOptions {
  /** Variables added to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv
  readonly cwd?: string
  /** The user and group that run the child. Only root can set them. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined
  /** Opens an IPC channel with this serialization. */
  readonly ipc?: 'json' | 'advanced'
  /** By default the end of standard error is collected. `lines` also treats it as standard output; `inherit` only passes it through. */
  readonly stderr?: 'lines' | 'inherit'
}

export interface NodeOptions extends ChildOptions {
  /** Options for Node itself. Those of this process are not inherited. */
  readonly execArgv?: readonly string[]
}

/**
 * A child process of a campaign or benchmark. It never outlives this process, even if this process is killed with SIGKILL.
 *
 * A wait sees only the lines and messages that arrive after the call. It rejects if the child exits first or the timeout expires; a timeout of
 * `Infinity` disables the limit.
 */
export class Child {
  /** Identifies the child in error messages. */
  readonly name: string
  /** Resolves with the exit code, the signal or the spawn error once the child has exited and all its output has been read. */
  readonly exited: Promise<number | string>
  /** The last few thousand characters of standard error. */
  stderr = ''
  private readonly process: ChildProcess
  private readonly events = new EventEmitter().setMaxListeners(0)
  private status: number | string | undefined

  /** Starts a Node script with the Node of this process. */
  static node(name: string, script: string | URL, args: readonly string[] = [], options: NodeOptions = {}): Child {
    const path = script instanceof URL ? fileURLToPath(script) : script
    return new Child(name, process.execPath, [...(options.execArgv ?? []), path, ...args], options)
  }

  constructor(name: string, command: string, args: readonly string[], { env, cwd, user, ipc, stderr }: ChildOptions = {}) {
    this.name = name
    const child = spawn(command, args, {
      cwd,
      ...user,
      env: { ...process.env, ...env },
      serialization: ipc,
      stdio: ['pipe', 'pipe', stderr === 'inherit' ? 'inherit' : 'pipe', ...(ipc === undefined ? [] : ['ipc' as const])],
    })
    this.process = child
    track(child)
    // A write to a child that has died fails; the exit is what gets reported.
    child.stdin!.on('error', () => {})
    this.readLines(child.stdout!)
    if (stderr === 'lines') this.readLines(child.stderr!)
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr = `${this.stderr}${text}`.slice(-STDERR_TAIL_CHARS)
    })
    child.on('message', (message) => this.events.emit('message', message))
    let spawnError: string | undefined
    child.on('error', (error) => {
      if (child.pid === undefined) spawnError = error.message
    })
    this.exited = new Promise((resolve) =>
      child.once('close', (code, signal) => {
        this.status = spawnError ?? signal ?? code!
        this.events.emit('exit')
        resolve(this.status)
      }),
    )
  }

  get pid(): number | undefined {
    return this.process.pid
  }

  get isRunning(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null
  }

  /** Describes how the child exited, with the end of its standard error. */
  describeExit(): string {
    return `${this.name} exited with ${this.status}${this.stderrSuffix()}`
  }

  /** Calls the listener for each line of output. A last line without a newline is dropped, because a kill may have truncated it. */
  onLine(listener: (line: string) => void): void {
    this.events.on('line', listener)
  }

  onMessage<T>(listener: (message: T) => void): void {
    this.events.on('message', listener)
  }

  /** Resolves with the next line of output that matches. */
  waitForLine(matches: (line: string) => boolean = () => true, timeoutMs = WAIT_TIMEOUT_MS): Promise<string> {
    return this.wait('line', matches, timeoutMs)
  }

  /** Resolves with the next IPC message that matches. */
  waitForMessage<T>(matches: (message: T) => boolean = () => true, timeoutMs = WAIT_TIMEOUT_MS): Promise<T> {
    return this.wait('message', matches, timeoutMs)
  }

  /** Sends an IPC message and resolves with the next message that matches. */
  request<T>(message: unknown, matches?: (reply: T) => boolean, timeoutMs?: number): Promise<T> {
    this.send(message)
    return this.waitForMessage(matches, timeoutMs)
  }

  /** Sends an IPC message. It is lost if the child has exited. */
  send(message: unknown): void {
    this.process.send(message as Serializable, () => {})
  }

  writeLine(line: string): void {
    this.process.stdin!.write(`${line}\n`)
  }

  /** Waits for the child to exit and resolves with its lines of output. Rejects unless the exit code is 0. */
  async output(): Promise<string> {
    const lines: string[] = []
    this.onLine((line) => lines.push(line))
    if ((await this.exited) !== 0) throw new Error([this.describeExit(), ...lines].join('\n'))
    return lines.join('\n')
  }

  /** Sends a signal and returns whether the child was still running. */
  signal(signal: NodeJS.Signals): boolean {
    return this.process.kill(signal)
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await this.exited
  }

  /** Requests a graceful exit, by a signal or by closing standard input, and kills the child after the timeout. Resolves like `exited`. */
  stop(how: NodeJS.Signals | 'close-stdin' = 'SIGTERM', timeoutMs = STOP_TIMEOUT_MS): Promise<number | string> {
    if (how === 'close-stdin') this.process.stdin!.end()
    else this.signal(how)
    const timer = setTimeout(() => this.signal('SIGKILL'), timeoutMs)
    return this.exited.finally(() => clearTimeout(timer))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill()
  }

  private stderrSuffix(): string {
    return this.stderr === '' ? '' : `:\n${this.stderr.trimEnd()}`
  }

  private readLines(stream: Readable): void {
    let partial = ''
    stream.setEncoding('utf8').on('data', (text: string) => {
      const lines = text.split('\n')
      lines[0] = partial + lines[0]
      partial = lines.pop()!
      for (const line of lines) this.events.emit('line', line)
    })
  }

  private async wait<T>(event: 'line' | 'message', matches: (value: T) => boolean, timeoutMs: number): Promise<T> {
    if (this.status !== undefined) throw new Error(this.describeExit())
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const onValue = (value: T): void => {
      try {
        if (matches(value)) resolve(value)
      } catch (error) {
        reject(error)
      }
    }
    const onExit = (): void => reject(new Error(this.describeExit()))
    const onTimeout = (): void => reject(new Error(`${this.name} did not respond within ${timeoutMs} ms${this.stderrSuffix()}`))
    const timer = Number.isFinite(timeoutMs) ? setTimeout(onTimeout, timeoutMs) : undefined
    this.events.on(event, onValue).on('exit', onExit)
    try {
      return await promise
    } finally {
      clearTimeout(timer)
      this.events.off(event, onValue).off('exit', onExit)
    }
  }
}

/** Reads `+PID` and `-PID` lines. Its input closes when this process dies, and it then kills the processes that are still listed. */
const REAPER = `
const pids = new Set()
require('node:readline').createInterface({ input: process.stdin })
  .on('line', (line) => pids[line[0] === '+' ? 'add' : 'delete'](Number(line.slice(1))))
  .on('close', () => pids.forEach((pid) => { try { process.kill(pid, 'SIGKILL') } catch {} }))`

const running = new Set<ChildProcess>()
let reaper: Socket | undefined

// Registered on import, so that the children are dead before later exit handlers remove their folders.
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** Registers a child with the exit handler and with the reaper, which covers the signals that bypass exit handlers. */
function track(child: ChildProcess): void {
  if (child.pid === undefined) return
  reaper ??= startReaper()
  running.add(child)
  reaper.write(`+${child.pid}\n`)
  child.once('exit', () => {
    running.delete(child)
    reaper!.write(`-${child.pid}\n`)
  })
}

function startReaper(): Socket {
  // Detached, so that it survives a signal to the process group.
  const child = spawn(process.execPath, ['--input-type=commonjs', '-e', REAPER], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  child.unref()
  return (child.stdin as Socket).on('error', () => {}).unref()
}
