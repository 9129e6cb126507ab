import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Commands, Reply } from './campaign-nodes.ts'

/** The code of a call whose process has ended. */
const DIED = 'DIED'
/** LevelDB ends the process with these at a damaged table. */
const EXPECTED_SIGNALS = ['SIGKILL', 'SIGABRT', 'SIGSEGV', 'SIGBUS']

type Result<K extends keyof Commands> = Promise<Awaited<ReturnType<Commands[K]>>>

/** A call that has failed in a way that Heddle intends. */
export class Refusal extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(`${code}: ${message}`)
    this.code = code
  }
}

/** The process of the campaign's nodes. Like a service manager, this starts it again when it has died or its start has failed. */
export class NodeProcess {
  /** The first thing that must never happen: an uncaught exception, or an error without a code. */
  fault: Error | undefined
  private running: { readonly child: ChildProcess; readonly opened: Promise<unknown> } | undefined
  private readonly calls = new Map<number, PromiseWithResolvers<unknown>>()
  private nextId = 0
  private isEnded = false
  private readonly args: string[]
  private readonly env: NodeJS.ProcessEnv
  private readonly note: (event: string) => void

  constructor(args: string[], env: NodeJS.ProcessEnv, note: (event: string) => void) {
    this.args = args
    this.env = env
    this.note = note
  }

  /** @throws Refusal, or the fault */
  async call<K extends keyof Commands>(command: K, ...args: Parameters<Commands[K]>): Result<K> {
    if (this.fault !== undefined || this.isEnded) throw this.fault ?? new Refusal(DIED, 'the search is over')
    this.running ??= this.start()
    const { child, opened } = this.running
    await opened
    return this.send(child, command, args) as Result<K>
  }

  async kill(): Promise<void> {
    const child = this.running?.child
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  end(): Promise<void> {
    this.isEnded = true
    return this.kill()
  }

  private start(): NonNullable<NodeProcess['running']> {
    const env = { ...process.env, ...this.env }
    const child = fork(join(import.meta.dirname, 'campaign-nodes.ts'), this.args, { execArgv: [], env })
    child.on('message', ({ id, result, error }: Reply) => {
      const call = this.calls.get(id)
      this.calls.delete(id)
      if (error === undefined) return call?.resolve(result)
      if (error.code !== undefined) return call?.reject(new Refusal(error.code, error.message))
      this.fault ??= new Error(`untyped error: ${error.message}`)
      call?.reject(this.fault)
    })
    child.on('exit', (code, signal) => {
      this.running = undefined
      if (signal !== 'SIGKILL') this.note(`the process ends by ${signal ?? `exit code ${code}`}`)
      if (!EXPECTED_SIGNALS.includes(signal!)) this.fault ??= new Error(`the process has crashed with exit code ${code}`)
      for (const call of this.calls.values()) call.reject(new Refusal(DIED, `the process has ended by ${signal}`))
      this.calls.clear()
    })
    const opened = this.send(child, 'open', []).catch(async (error: unknown) => {
      if (this.running?.child === child) await this.kill()
      throw error
    })
    return { child, opened }
  }

  private send(child: ChildProcess, command: keyof Commands, args: unknown[]): Promise<unknown> {
    if (child.exitCode !== null || child.signalCode !== null) return Promise.reject(new Refusal(DIED, 'the process has ended'))
    const [id, call] = [this.nextId++, Promise.withResolvers()]
    this.calls.set(id, call)
    child.send({ id, command, args }, () => {})
    return call.promise
  }
}
