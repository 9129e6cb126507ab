import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Child, type ChildOptions } from '../../../packages/testkit/src/child.ts'

export const HEDDLE = fileURLToPath(new URL('../../../packages/cli/dist/main.js', import.meta.url))
/** What a server of the `heddle` command prints when it is up, with `--json` or without. */
const READY = /"event":"ready"|Ctrl-C/
const START_TIMEOUT_MS = 300_000
const STOP_TIMEOUT_MS = 120_000

/** A program and its arguments. */
type Command = readonly string[]

/** The processes of one test. A server has a name, and its output goes to `NAME.log` in the folder. */
export class Processes {
  readonly folder: string
  readonly servers = new Map<string, Child>()
  private readonly exits: string[] = []

  constructor(folder: string) {
    this.folder = folder
  }

  /** Runs a command to its end, and returns its output, which also goes to `commands.log`. */
  run(command: Command, options?: ChildOptions): Promise<string> {
    this.append('commands', `$ ${command.join(' ')}`)
    return this.spawn(command.join(' '), 'commands', command, options).output()
  }

  /** Starts a server without waiting for it. */
  begin(name: string, command: Command, options?: ChildOptions): Child {
    const child = this.spawn(name, name, command, options)
    this.servers.set(name, child)
    return child
  }

  /** Starts a server, and waits for the line that says that it is up. */
  async serve(name: string, command: Command, options?: ChildOptions, ready: RegExp = READY): Promise<Child> {
    const child = this.begin(name, command, options)
    await child.waitForLine((line) => ready.test(line), START_TIMEOUT_MS)
    return child
  }

  /** Sends SIGKILL to those of the servers that run. */
  async kill(...names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.end(name, 'SIGKILL')))
  }

  /** Sends SIGTERM. Fails unless the servers exit cleanly, and no server has ever exited by itself. */
  async stop(...names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.end(name, 'SIGTERM')))
    assert.deepEqual(this.unexpectedExits, [])
  }

  /** A suspended server does not respond, but its connections stay open. */
  suspend(...names: readonly string[]): void {
    for (const name of names) this.servers.get(name)!.signal('SIGSTOP')
  }

  resume(...names: readonly string[]): void {
    for (const name of names) this.servers.get(name)!.signal('SIGCONT')
  }

  /** Describes each server that has exited by itself, or has not stopped cleanly. */
  get unexpectedExits(): string[] {
    return [...this.exits, ...[...this.servers.values()].flatMap((child) => (child.isRunning ? [] : child.describeExit()))]
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill(...this.servers.keys())
  }

  private spawn(name: string, log: string, [program = '', ...args]: Command, options?: ChildOptions): Child {
    const child = new Child(name, program, args, { cwd: this.folder, ...options, stderr: 'lines' })
    child.onLine((line) => this.append(log, line))
    return child
  }

  private append(log: string, line: string): void {
    appendFileSync(join(this.folder, `${log}.log`), `${line}\n`)
  }

  private async end(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.servers.get(name)
    if (child === undefined) return
    this.servers.delete(name)
    const wasRunning = child.isRunning
    const status = await child.stop(signal, STOP_TIMEOUT_MS)
    if (!wasRunning || status !== (signal === 'SIGTERM' ? 0 : signal)) this.exits.push(child.describeExit())
  }
}
