import process from 'node:process'
import { Worker } from 'node:worker_threads'
import { messageOf } from '@heddle/api/utilities'
import type { Experiment, SimulationTarget } from '@heddle/testkit/simulator'
import type { Figures } from './figures.ts'
import type { Loaded } from './worker.ts'

/** Garbage is short-lived, so a large young generation avoids copying it. The other limit ends a plugin that only allocates. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 192, maxOldGenerationSizeMb: 2048 }

/** Runs a plugin in a thread of its own, which it replaces if the plugin hangs, exits or runs out of memory. */
export class PluginThread implements AsyncDisposable {
  private readonly target: SimulationTarget
  private readonly timeoutMs: number
  private worker: Worker | undefined

  /** @param timeoutMs the real time after which a plugin counts as hung if virtual time has not advanced */
  constructor(target: SimulationTarget, timeoutMs: number) {
    this.target = target
    this.timeoutMs = timeoutMs
  }

  /** @throws Error if the plugin cannot be loaded or simulated */
  load(): Promise<Loaded> {
    const script = new URL(import.meta.url.endsWith('.ts') ? './worker.ts' : './worker.js', import.meta.url)
    const worker = new Worker(script, { workerData: this.target, resourceLimits: RESOURCE_LIMITS, stdout: true })
    // Standard output may be JSON.
    worker.stdout.on('data', (text) => process.stderr.write(text))
    // Between two requests, a failure has no result to go into.
    worker.on('error', () => {}).on('exit', () => (this.worker = this.worker === worker ? undefined : this.worker))
    this.worker = worker
    return this.answer(worker)
  }

  /** It never rejects: a failure of the thread is a result of the experiment. */
  async run(experiment: Experiment): Promise<Figures> {
    try {
      if (this.worker === undefined) await this.load()
      this.worker!.postMessage(experiment)
      return await this.answer(this.worker!)
    } catch (error) {
      return { safe: null, live: false, problem: messageOf(error) }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker?.terminate()
  }

  private async answer<T>(worker: Worker): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const hung = (): void => reject(new Error(`it hangs: ${this.timeoutMs / 1000} s have passed without progress`))
    const watchdog = setTimeout(hung, this.timeoutMs)
    const receive = (message: T | 'progress'): void => (message === 'progress' ? void watchdog.refresh() : resolve(message))
    const exited = (code: number): void => reject(new Error(`it has ended its process with status ${code}`))
    worker.on('message', receive).on('error', reject).on('exit', exited)
    try {
      return await promise
    } catch (error) {
      await worker.terminate()
      throw error
    } finally {
      clearTimeout(watchdog)
      worker.off('message', receive).off('error', reject).off('exit', exited)
    }
  }
}
