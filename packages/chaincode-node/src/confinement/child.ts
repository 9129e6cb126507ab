import { type ChildProcess, type IOType, type SpawnOptions, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { Socket } from 'node:net'
import process from 'node:process'
import type { Duplex } from 'node:stream'
import { forEachLine } from '../runtimes/worker/console-lines.ts'

/** How long the peer reads the remaining output of a process that has ended, whose children may hold the pipes open. */
const OUTPUT_DRAIN_MS = 1000
/** How much of the end of a process's output goes into an error message. */
const MAX_OUTPUT_TAIL_CHARS = 4000

/** An account of the operating system. */
export interface OsUser {
  readonly name: string
  readonly uid: number
  readonly gid: number
}

/** How to start a {@link Child}. */
export interface ChildOptions {
  readonly command: string
  readonly args: readonly string[]
  readonly cwd: string
  /** The complete environment. */
  readonly env: NodeJS.ProcessEnv
  readonly user: OsUser | undefined
  /** The number of duplex sockets that the process gets, as file descriptors 3 and up. Default: 0. */
  readonly sockets?: number
  /** A string that is removed from the output. */
  readonly secret?: string
  onLine(line: string, stream: 'stdout' | 'stderr'): void
}

/** How a process ended. */
export interface Exit {
  readonly isSuccess: boolean
  /** Undefined if the process was ended by a signal, or did not start. */
  readonly status?: number | undefined
  /** Completes a sentence whose subject is the process, such as `exited with status 1`. */
  readonly description: string
}

/** On Windows, libuv puts children in a job object that ends with the parent. Other systems need a process group. */
const HAS_PROCESS_GROUPS = process.platform !== 'win32'

/**
 * Reads a process group ID, waits for the end of its input, and kills the group. The kernel closes that input however
 * the peer ends, including by SIGKILL.
 */
const REAPER_SCRIPT = 'read group || exit; read _; kill -s KILL -- "-$group"'

/**
 * Closes the file descriptors above its first argument and replaces itself with the command that follows. LevelDB opens
 * its files without `O_CLOEXEC`, so a child would inherit write access to the peer's databases, whatever its user or
 * permissions. Only the child can close them without a race, because LevelDB opens files on its own threads.
 */
const EXEC_SCRIPT = `for fd in /dev/fd/*; do
  [ "\${fd##*/}" -gt "$1" ] 2>/dev/null && eval "exec \${fd##*/}>&-"
done
unset PWD OLDPWD; shift; exec "$@"`
/** The shell starts its own error messages with this name. */
const EXEC_NAME = 'heddle-exec'
/** The shell's exit statuses for a command that it cannot run. */
const EXEC_ERRORS: Readonly<Record<number, string>> = { 126: 'EACCES', 127: 'ENOENT' }

/** Like `spawn`, but the process inherits no file descriptors other than those of `stdio`. */
function spawnClean(command: string, args: readonly string[], options: SpawnOptions & { stdio: IOType[] }): ChildProcess {
  if (!HAS_PROCESS_GROUPS) return spawn(command, args, options)
  // Debian's sh cannot name a descriptor above 9. Under the name sh, Bash reads no startup files.
  const shell = existsSync('/bin/bash') ? '/bin/bash' : '/bin/sh'
  return spawn(shell, ['-c', EXEC_SCRIPT, EXEC_NAME, `${options.stdio.length - 1}`, command, ...args], {
    ...options,
    argv0: 'sh',
  })
}

/** A child process that, together with its descendants, does not outlive this process. */
export class Child {
  /** Resolves when the process has ended and its output has been read. It never rejects. */
  readonly exited: Promise<Exit>
  private readonly process: ChildProcess
  private readonly reaper: ChildProcess | undefined
  private outputTail = ''
  private hasExited = false

  constructor({ command, args, cwd, env, user, sockets = 0, secret, onLine }: ChildOptions) {
    // The reaper runs as the peer's user and in its own session, so neither Ctrl-C nor a separate user can end it.
    const reaper = HAS_PROCESS_GROUPS
      ? spawn('/bin/sh', ['-c', REAPER_SCRIPT], { detached: true, env: {}, stdio: ['pipe', 'ignore', 'ignore'] })
      : undefined
    this.reaper = reaper
    // Without its reaper, the process would be unsupervised.
    reaper?.on('error', () => this.kill())
    reaper?.stdin?.on('error', () => {})
    try {
      this.process = spawnClean(command, args, {
        ...{ cwd, env, uid: user?.uid, gid: user?.gid, detached: HAS_PROCESS_GROUPS },
        stdio: ['ignore', ...Array<IOType>(2 + sockets).fill('pipe')],
      })
    } catch (error) {
      reaper?.stdin?.end()
      throw error
    }
    const child = this.process
    if (child.pid !== undefined) reaper?.stdin?.write(`${child.pid}\n`)
    for (const name of ['stdout', 'stderr'] as const) {
      const stream = child[name]
      if (!stream) continue
      forEachLine(stream, (raw) => {
        const line = secret === undefined ? raw : raw.replaceAll(secret, '***')
        this.outputTail = `${this.outputTail}\n${line}`.slice(-MAX_OUTPUT_TAIL_CHARS)
        onLine(line, name)
      })
    }
    this.exited = new Promise((resolve) => {
      let drain: NodeJS.Timeout | undefined
      child.on('error', (error) => {
        if (child.pid !== undefined) return
        reaper?.stdin?.end()
        resolve({ isSuccess: false, description: spawnFailure(error, cwd, user) })
      })
      child.on('exit', () => {
        // Descendants may still be running.
        this.kill()
        this.hasExited = true
        reaper?.kill('SIGKILL')
        drain = setTimeout(() => {
          for (const stream of child.stdio) stream?.destroy()
        }, OUTPUT_DRAIN_MS)
      })
      child.on('close', (status, signal) => {
        clearTimeout(drain)
        const code = EXEC_ERRORS[status ?? 0]
        if (code !== undefined && this.outputTail.startsWith(`\n${EXEC_NAME}: `)) {
          const message = this.outputTail.trim()
          this.outputTail = ''
          resolve({ isSuccess: false, description: spawnFailure({ code, message }, cwd, user) })
          return
        }
        const description = signal ? `was ended by ${signal}` : `exited with status ${status}`
        resolve({ isSuccess: status === 0, status: status ?? undefined, description })
      })
    })
  }

  /** Undefined if the process could not be started. */
  get pid(): number | undefined {
    return this.process.pid
  }

  /** Returns the peer's end of a file descriptor; undefined if the process has none or could not be started. */
  socket(fd: number): Duplex | undefined {
    return (this.process.stdio?.[fd] ?? undefined) as Duplex | undefined
  }

  /** Sets whether the process keeps this one alive, which it does at first. */
  keepAlive(isKept: boolean): void {
    const handles = [this.process, this.reaper].flatMap((each) => [each, ...((each?.stdio ?? []) as (Socket | null)[])])
    for (const handle of handles) if (handle && !('destroyed' in handle && handle.destroyed)) handle[isKept ? 'ref' : 'unref']()
  }

  /** Appends the end of the process's output to a message. */
  withOutput(message: string): string {
    const output = this.outputTail.trim()
    return output === '' ? message : `${message}:\n${output}`
  }

  /** Kills the process and its descendants. Chaincode keeps no state, so there is no graceful shutdown. */
  kill(): void {
    const { pid } = this.process
    if (pid === undefined || this.hasExited) return
    try {
      process.kill(HAS_PROCESS_GROUPS ? -pid : pid, 'SIGKILL')
    } catch {
      // The group is already empty.
    }
  }
}

function spawnFailure(
  { code, message }: Pick<NodeJS.ErrnoException, 'code' | 'message'>,
  cwd: string,
  user: OsUser | undefined,
): string {
  if (code === 'ENOENT') return "was not found; install it and add it to the peer's PATH"
  if (code === 'EACCES' && user !== undefined)
    return `cannot be run by user ${user.name} in ${cwd}; give that user access to the program and to that folder`
  return `could not be started: ${message}`
}
