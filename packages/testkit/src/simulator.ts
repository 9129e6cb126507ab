// The entry point `@heddle/testkit/simulator`: a deterministic simulator for ordering plugins.

export {
  type Attack,
  type Behavior,
  type Behaviors,
  type FaultyProcess,
  othersOf,
  type Tampering,
} from './simulator/byzantine/behavior.ts'
export { byzantineMinimum } from './simulator/byzantine/coverage.ts'
export type { AgreedBlock, Violation } from './simulator/chain-checker.ts'
export type { Diagram } from './simulator/diagram/diagram.ts'
export { diagramPage } from './simulator/diagram/page.ts'
export { recordDiagram } from './simulator/diagram/recorder.ts'
export type { EnvelopeRecord } from './simulator/envelope.ts'
export type { MessagePosition, Phase, SubjectHooks, World } from './simulator/hooks.ts'
export {
  type Experiment,
  MEASURED_FAULTS,
  type MeasuredFault,
  type Measurement,
  type Work,
} from './simulator/measure/experiment.ts'
export { CPU_COSTS } from './simulator/measure/machines.ts'
export { measure } from './simulator/measure/measure.ts'
export {
  type ByzantinePlan,
  concentrate,
  type Fault,
  type FaultKind,
  type Focus,
  type Plan,
  type PlanLimits,
  type SlowLinks,
} from './simulator/plan.ts'
export { Rng } from './simulator/rng.ts'
export type { SeedRange } from './simulator/runner/campaign.ts'
export { type FuzzRun, runFuzzer } from './simulator/runner/fuzz-run.ts'
export { type PoolOptions, runSeeds } from './simulator/runner/process-pool.ts'
export type { SeedReport, SeedRequest } from './simulator/runner/protocol.ts'
export { runSimulation, type SimulationRun } from './simulator/runner/run.ts'
export { loadTarget, type SimulationTarget } from './simulator/runner/target.ts'
export { type ShrinkResult, shrink } from './simulator/shrink.ts'
export type { MessageProbe } from './simulator/sim-network.ts'
export type { SimNode } from './simulator/sim-node.ts'
export { type Outcome, planOf, simulate } from './simulator/simulate.ts'
export type { Mutant, OrderingSubject } from './simulator/subject.ts'
