// `@heddle/compare`: runs ordering plugins through the same scenarios in virtual time, and reports the results.

export type { MeasuredFault, Work } from '@heddle/testkit/simulator'
export { type CompareOptions, type Contender, compare } from './compare.ts'
export { CompareError } from './errors.ts'
export { formatPage } from './report/page.ts'
export { type Figure, plots } from './report/plots.ts'
export { formatTables } from './report/tables.ts'
export type { Comparison, GrowthStep, Latencies, LoadCurve, LoadStep, Range, Result } from './results.ts'
export { type Conditions, SCENARIOS, type Scenario, type ScenarioChoice } from './scenarios.ts'
