import { readFileSync } from 'node:fs'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { Child } from '../../confinement/child.ts'
import { confine } from '../../confinement/confine.ts'
import { encodeFrame, FrameDecoder } from '../../confinement/frames.ts'
import type { NodePaths } from '../../confinement/read-policy.ts'
import type { Isolate, IsolateEvents } from '../worker/isolate.ts'
import { COLLECTION, EXITED_BY, type FromWorker, type ToWorker, type WorkerSetup } from '../worker/protocol.ts'
import { FILES_FD, FROM_PEER_FD, SETUP_VARIABLE, TO_PEER_FD } from './sockets.ts'

const MEGABYTE = 1024 * 1024
/** What a process takes besides its old heap and its buffers: Node itself, the young heap, and garbage that it has yet to collect. */
const OVERHEAD_MB = 192
/** Fabric's containers run in UTC without a locale, which Node.js takes as `en-US`, as it does this one. */
const REGION = { TZ: 'UTC', LANG: 'C.UTF-8' }
/** The peer's flags that say how code is compiled and reported. Others, such as `--env-file` or `--import`, would undo the confinement. */
const INHERITED_FLAG = /^--(enable-source-maps|experimental-transform-types|no-warnings|no-deprecation)$/

/** What a process gets from its runtime. */
export interface ProcessDeps {
  readonly node: NodePaths
  readonly env: Readonly<Record<string, string>>
}

/** A confined child process that runs one chaincode module. */
export class ProcessIsolate implements Isolate {
  private readonly child: Child
  private readonly progress: Int32Array
  private isKept = true
  private isTerminating = false

  constructor({ progress, ...setup }: WorkerSetup, memoryLimit: number, events: IsolateEvents, { node, env }: ProcessDeps) {
    this.progress = progress
    const launcher = new URL(import.meta.url.endsWith('.ts') ? './module-main.ts' : './module-main.js', import.meta.url)
    const confinement = confine({ launcher, module: fileURLToPath(setup.url.startsWith('file:') ? setup.url : launcher) }, node)
    this.child = new Child({
      command: process.execPath,
      args: [
        ...process.execArgv.filter((flag) => INHERITED_FLAG.test(flag)),
        ...[`--max-old-space-size=${memoryLimit}`, '--max-semi-space-size=8', ...confinement.args],
      ],
      cwd: process.cwd(),
      env: { ...REGION, ...env, ...confinement.env, [SETUP_VARIABLE]: JSON.stringify(setup) },
      user: undefined,
      sockets: 3,
      onLine: events.line,
    })
    const files = this.child.socket(FILES_FD)
    if (files !== undefined) confinement.serve(files)
    // A socket fails only when the process ends, which is reported below.
    for (const fd of [FROM_PEER_FD, TO_PEER_FD]) this.child.socket(fd)?.on('error', () => {})
    this.child.socket(FROM_PEER_FD)?.resume()

    let cause: unknown
    const decoder = new FrameDecoder(memoryLimit * MEGABYTE)
    const receive = (value: unknown): void => {
      const message = value as FromWorker
      if (message?.[0] === 'progress') this.update(message[1])
      else events.message(message)
    }
    this.child.socket(TO_PEER_FD)?.on('data', (chunk: Buffer) => {
      try {
        if (cause === undefined) decoder.push(chunk, receive)
      } catch (error) {
        cause = error
        this.child.kill()
      }
    })
    void this.child.exited.then(({ status, description }) => {
      const isOutOfMemory = status === undefined && this.child.withOutput('').includes('heap out of memory')
      const why = isOutOfMemory ? `its heap exceeded the limit of ${memoryLimit} MB` : `it ${description}`
      events.exit(status, cause ?? new Error(why))
    })
  }

  get hasReportedProgress(): boolean {
    return this.progress[EXITED_BY] !== 0
  }

  post(messages: readonly ToWorker[]): void {
    this.child.socket(FROM_PEER_FD)?.write(encodeFrame(messages))
  }

  unblock(): void {
    this.child.socket(TO_PEER_FD)?.write(new Uint8Array(1))
  }

  /** V8 limits the heap. This catches buffers, which can take as much again. Only Linux tells the size of another process cheaply. */
  async usedMegabytes(): Promise<number> {
    const [, kilobytes] = /^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${this.child.pid}/status`, 'latin1'))!
    return (Number(kilobytes) / 1024 - OVERHEAD_MB) / 2
  }

  keepAlive(isKept: boolean): void {
    if (isKept === this.isKept || this.isTerminating) return
    this.isKept = isKept
    this.child.keepAlive(isKept)
  }

  terminate(): Promise<unknown> {
    this.keepAlive(true)
    this.isTerminating = true
    this.child.kill()
    return this.child.exited
  }

  /** The ring of started invocations matters only at the end, and until then the peer has its own marks in it. */
  private update(progress: Int32Array): void {
    if (progress[EXITED_BY] === 0) this.progress[COLLECTION] = progress[COLLECTION]!
    else this.progress.set(progress)
  }
}
