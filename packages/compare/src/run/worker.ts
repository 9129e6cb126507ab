// Loads one plugin and runs its experiments, in a thread that its parent can end.
import { parentPort, workerData } from 'node:worker_threads'
import { loadPlugin } from '@heddle/sdk'
import { type Experiment, loadTarget, measure, Rng, type SimulationTarget } from '@heddle/testkit/simulator'
import { figuresOf } from './figures.ts'
import { kafkaModel } from './kafka-model.ts'

/** What a parent learns of a plugin that has loaded. */
export interface Loaded {
  readonly nodes: { readonly min: number; readonly max?: number }
  readonly isKafka: boolean
}

const PROGRESS_INTERVAL_MS = 100

// A run creates many expected errors, and their stacks would take a tenth of its time.
Error.stackTraceLimit = 0

const target: SimulationTarget = workerData
const port = parentPort!
// A target that is a subject, or that cannot be loaded, is left to `loadTarget`.
const loaded = await loadPlugin('ordering', { use: target.module, options: target.options ?? {} }).catch(() => undefined)
const isKafka = loaded?.name === '@heddle/consensus-kafka'
const subject = isKafka ? kafkaModel(loaded.plugin, loaded.options as object) : await loadTarget(target)
const { options } = subject.plan?.(new Rng('comparison')) ?? {}

let reportedAt = 0
function onProgress(): void {
  if (performance.now() - reportedAt < PROGRESS_INTERVAL_MS) return
  reportedAt = performance.now()
  port.postMessage('progress')
}

// A rejection ends the thread, which the parent reports for this experiment.
port.on('message', (experiment: Experiment) => {
  void measure(subject, experiment, { options, onProgress }).then((result) => port.postMessage(figuresOf(result, experiment)))
})
port.postMessage({ nodes: subject.plugin.capabilities.nodes, isKafka } satisfies Loaded)
