import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { Child } from '../../packages/testkit/src/child.ts'

/** Usage is read from Linux's /proc, so that a node needs no instrumentation. On other systems every figure is NaN. */
const HAS_PROC = existsSync('/proc/self/schedstat')

/** The unit of the times in /proc/PID/stat. */
const TICK_US = 10_000

/** With this option, V8 prints the bytes that each thread has allocated on its heap at every garbage collection. */
export const TRACE_ALLOCATION = '--trace-gc-nvp'

/** CPU time in microseconds. */
export interface CpuTime {
  readonly total: number
  readonly mainThread: number
}

/** A process of a benchmark, whose CPU time and memory are observed from outside. Both include its children, which run chaincode. */
export class MeasuredProcess {
  readonly name: string
  readonly child: Child
  /** The bytes that were allocated on V8's heaps, and that reached an old generation. Both stay 0 without TRACE_ALLOCATION. */
  readonly heapBytes = { allocated: 0, promoted: 0 }

  private constructor(child: Child) {
    this.name = child.name
    this.child = child
    child.onLine((line) => {
      // V8 now and then prints a small negative amount as an unsigned number.
      for (const [, kind, bytes] of line.matchAll(/\b(allocated|promoted)\W+(\d+)/g))
        this.heapBytes[kind as 'allocated' | 'promoted'] += Number(BigInt.asIntN(64, BigInt(bytes!)))
    })
  }

  /** Runs the `heddle` command as a user does. To record a profile, set HEDDLE_BENCH_NODE_OPTIONS to `--cpu-prof`. */
  static heddle(name: string, cli: string, args: readonly string[], nodeOptions: readonly string[] = []): MeasuredProcess {
    const execArgv = [...nodeOptions, ...(process.env.HEDDLE_BENCH_NODE_OPTIONS?.split(' ').filter((each) => each !== '') ?? [])]
    return new MeasuredProcess(Child.node(name, cli, args, { execArgv, stderr: 'inherit' }))
  }

  /** Runs a script of this folder, by default with the benchmark's own V8 options. It is controlled through `ask`. */
  static script(name: string, file: string, execArgv: readonly string[] = process.execArgv): MeasuredProcess {
    const script = fileURLToPath(new URL(file, import.meta.url))
    return new MeasuredProcess(Child.node(name, script, [], { execArgv, ipc: 'json', stderr: 'inherit' }))
  }

  /** Returns a function that gives the CPU time used since this call. */
  startCpuTimer(): () => CpuTime {
    if (!HAS_PROC) return () => ({ total: Number.NaN, mainThread: Number.NaN })
    const [before, coarseBefore] = [this.threadTimes(), this.coarseTime()]
    return () => {
      const used = new Map([...this.threadTimes()].map(([id, time]) => [id, time - (before.get(id) ?? 0)]))
      // Only the coarse time includes the threads that have exited meanwhile.
      const total = Math.max(
        [...used.values()].reduce((sum, time) => sum + time),
        this.coarseTime() - coarseBefore - 2 * TICK_US,
      )
      return { total, mainThread: used.get(String(this.child.pid))! }
    }
  }

  /** The resident memory in MiB, now and at its highest. */
  memory(): { readonly current: number; readonly peak: number } {
    const statuses = HAS_PROC ? this.pids().map((pid) => procFile(`${pid}/status`)) : ['']
    const inEach = (field: string) =>
      statuses.map((status) => Number(new RegExp(`^${field}:\\s*(\\d+) kB`, 'm').exec(status)?.[1]))
    // A child may just have ended.
    const read = (field: string): number => inEach(field).reduce((sum, kilobytes) => sum + (kilobytes || 0)) / 1024
    return { current: read('VmRSS'), peak: read('VmHWM') }
  }

  /** Sends a message, and waits for the first reply that `pick` accepts. */
  async ask<T>(question: unknown, pick: (answer: object) => T | undefined, timeoutMs?: number): Promise<T> {
    const answer = await this.child.request(question, (each: object) => 'error' in each || pick(each) !== undefined, timeoutMs)
    if ('error' in answer) throw new Error(`${this.name}: ${answer.error}`)
    return pick(answer)!
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.child.stop('SIGTERM', 10_000)
  }

  private pids(): string[] {
    const { pid } = this.child
    return [String(pid), ...(procFile(`${pid}/task/${pid}/children`).match(/\d+/g) ?? [])]
  }

  /** Microseconds of user and system time, which are the fields 14 and 15 in proc_pid_stat(5). */
  private coarseTime(): number {
    const fields = this.pids().flatMap((pid) => procFile(`${pid}/stat`).split(') ').at(-1)!.split(' ').slice(11, 13))
    return fields.reduce((sum, ticks) => sum + Number(ticks), 0) * TICK_US
  }

  /** Microseconds on a CPU by thread ID. Unlike `stat`, `schedstat` is precise enough for an idle process. */
  private threadTimes(): Map<string, number> {
    const times = new Map<string, number>()
    for (const task of globSync(
      this.pids().map((pid) => `${pid}/task/*`),
      { cwd: '/proc' },
    )) {
      const nanoseconds = Number.parseInt(procFile(`${task}/schedstat`), 10)
      if (!Number.isNaN(nanoseconds)) times.set(basename(task), nanoseconds / 1000)
    }
    return times
  }
}

/** Returns an empty text for a thread or process that has just exited. */
export function procFile(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8')
  } catch {
    return ''
  }
}
