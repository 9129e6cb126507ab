// The thread of a sandboxed chaincode. It loads the chaincode once, and starts every invocation from a snapshot of that.

import { setTimeout } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { stop as stopEsbuild } from 'esbuild'
import { Engine, Script, type Snapshot } from '../engine/engine.ts'
import { compileEngine } from '../engine/quickjs.ts'
import { LOAD_FUEL } from '../limits.ts'
import { buildPrelude, buildProgram } from '../program/build-program.ts'
import type { Program } from '../program/program.ts'
import { PRELUDE_NAME, StackTraces } from '../program/stack-traces.ts'
import { Execution, type Sandbox } from './execution.ts'
import type { Base, FromThread, ThreadSetup, ToThread } from './protocol.ts'

/** After a failed load, the time in which the thread collects the exit status of esbuild's process. */
const LINGER_MS = 200

const { setup, knownBase } = workerData as { setup: ThreadSetup; knownBase: Base | undefined }
const post = (message: FromThread): void => parentPort!.postMessage(message)

/** @throws Error with the reason */
function load(sandbox: Sandbox, base: Base): { snapshot: Snapshot; output: string } {
  const { main, contracts } = sandbox.program
  const engine = new Engine(base.engine, setup.memoryLimitBytes)
  const snapshots: Snapshot[] = []
  const { outcome, stack, output } = new Execution(sandbox, engine, Math.max(LOAD_FUEL, setup.fuel)).step(() => {
    engine.boot(new Script(PRELUDE_NAME, base.prelude))
    engine.call('evaluate', main)
    engine.call('prepare', setup.export, contracts)
    snapshots.push(engine.snapshot())
  })
  if (outcome !== undefined) throw new Error([outcome.message, stack, output].filter(Boolean).join('\n'))
  // A chaincode that is too large to warm up within the limits still runs, from the first snapshot.
  new Execution(sandbox, engine, LOAD_FUEL).step(() => {
    if (engine.call('warmUp', setup.export) === true) snapshots.push(engine.snapshot())
  })
  return { snapshot: snapshots.at(-1)!, output }
}

function serve(sandbox: Sandbox, base: Base, snapshot: Snapshot): void {
  const idle: Engine[] = []
  const running = new Map<number, Execution>()
  const newEngine = (): Engine => {
    const engine = new Engine(base.engine, setup.memoryLimitBytes)
    engine.restore(snapshot)
    return engine
  }
  const release = (id: number): void => {
    const engine = running.get(id)?.engine
    running.delete(id)
    if (engine === undefined || !engine.isReusable(snapshot)) return
    engine.restore(snapshot)
    idle.push(engine)
  }
  parentPort!.on('message', ([kind, id, argument]: ToThread) => {
    if (kind === 'drop') return release(id)
    if (kind === 'invoke') running.set(id, new Execution(sandbox, idle.pop() ?? newEngine(), setup.fuel, argument))
    const step = running.get(id)!.advance(kind === 'invoke' ? 'invoke' : 'receive', argument)
    post(['step', id, step])
    if (step.outcome !== undefined) release(id)
  })
}

async function build(): Promise<[Program, Base]> {
  try {
    const program = typeof setup.code === 'string' ? await buildProgram(setup.code, setup.node) : setup.code
    return [program, knownBase ?? { prelude: await buildPrelude(), engine: compileEngine() }]
  } finally {
    // Each thread has its own esbuild process, so a source file that crashes it affects no other chaincode.
    await stopEsbuild()
  }
}

try {
  const [program, base] = await build()
  const sandbox = { setup, program, traces: new StackTraces(program) }
  const { snapshot, output } = load(sandbox, base)
  serve(sandbox, base, snapshot)
  post(['ready', program, output, base])
} catch (error) {
  post(['failed', (error as Error).message])
  await setTimeout(LINGER_MS)
}
