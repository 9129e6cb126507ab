import { Child } from '../../child.ts'
import type { SeedReport, SeedRequest } from './protocol.ts'
import type { SimulationTarget } from './target.ts'

/**
 * The real time after which a seed is considered hung. It is hundreds of times the usual duration, to allow for a busy
 * machine.
 */
const SEED_TIMEOUT_MS = 600_000

/**
 * Garbage is short-lived, so a large young generation avoids copying it. A seed runs most code a few thousand times, so code is compiled
 * immediately and stays compiled. Single-threaded garbage collection leaves the other cores to the other children.
 */
export const V8_OPTIONS = ['--max-semi-space-size=64', '--always-sparkplug', '--no-flush-bytecode', '--single-threaded-gc']

/**
 * The memory use at which a process is replaced. A seed abandons its nodes as a crash does, so any global reference retains its whole world.
 * Node.js holds one to each signal from `AbortSignal.any` that has a listener.
 */
const MAX_RESIDENT_BYTES = 1024 ** 3

/** The processes on which `runSeeds` runs. */
export interface PoolOptions {
  readonly target: SimulationTarget
  readonly jobs: number
  readonly execArgv?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

/** A child process that runs one seed at a time. It is replaced when it hangs, dies or has grown too large. */
export class SeedProcess {
  private readonly options: Omit<PoolOptions, 'jobs'>
  private child: Child | undefined

  constructor(options: Omit<PoolOptions, 'jobs'>) {
    this.options = options
  }

  /** @throws Error if the child fails to start. */
  async run(request: SeedRequest, timeoutMs = SEED_TIMEOUT_MS): Promise<SeedReport> {
    const { target, execArgv = [], env = {} } = this.options
    this.child ??= await startChild(target, execArgv, env)
    const result = await this.child.request<SeedReport>(request, undefined, timeoutMs).catch((error: Error) => error.message)
    if (typeof result === 'string' || result.residentBytes > MAX_RESIDENT_BYTES) await this.stop()
    return typeof result === 'string' ? hangReport(request.seed, result) : result
  }

  async stop(): Promise<void> {
    await this.child?.kill()
    this.child = undefined
  }
}

/**
 * Runs seeds on a pool of child processes, until `report` returns false or all seeds have run.
 *
 * @throws Error if a child fails to start.
 */
export async function runSeeds(
  requests: Iterable<SeedRequest>,
  options: PoolOptions,
  report: (report: SeedReport, request: SeedRequest) => boolean,
): Promise<void> {
  const left = requests[Symbol.iterator]()
  let stopped = false
  const worker = async (): Promise<void> => {
    const child = new SeedProcess(options)
    try {
      for (let next = left.next(); next.done !== true && !stopped; next = left.next())
        if (!report(await child.run(next.value), next.value)) stopped = true
    } finally {
      await child.stop()
    }
  }
  await Promise.all(Array.from({ length: options.jobs }, worker))
}

async function startChild(target: SimulationTarget, execArgv: readonly string[], env: NodeJS.ProcessEnv): Promise<Child> {
  const script = new URL(import.meta.url.endsWith('.ts') ? './child.ts' : './child.js', import.meta.url)
  const child = Child.node('the simulation process', script, [JSON.stringify(target)], {
    execArgv: [...V8_OPTIONS, ...execArgv],
    env,
    ipc: 'json',
  })
  await child.waitForMessage(undefined, SEED_TIMEOUT_MS)
  return child
}

function hangReport(seed: number, message: string): SeedReport {
  return {
    seed,
    violations: [{ checker: 'hang', message, time: 0 }],
    counts: {},
    digest: '',
    events: 0,
    time: 0,
    residentBytes: 0,
  }
}
