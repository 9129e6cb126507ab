import { registerSuite, ruleTimeout, type SuiteOptions, type TestApi } from '../test-api.ts'
import { buildTests } from './builds.ts'
import { containmentTests } from './containment.ts'
import { type ChaincodeRuntimeSubject, Harness } from './harness.ts'
import { ledgerTests } from './ledger-access.ts'
import { responseTests } from './responses.ts'

export type { ChaincodeRuntimeSubject } from './harness.ts'

/** The options of {@link chaincodeRuntimeConformance}. */
export interface ChaincodeRuntimeSuite extends SuiteOptions {
  readonly name: string
  /** The plugin's `isolated` capability. An isolated runtime survives infinite loops, exits and errors outside invocations. */
  readonly isolated: boolean
  /** Creates a runtime that has not been started. */
  create(): Promise<ChaincodeRuntimeSubject> | ChaincodeRuntimeSubject
}

/** Matches the tests that only an isolated runtime can pass. */
const ONLY_ISOLATED = /^isolated: /

/**
 * Registers the conformance tests of a chaincode runtime: valid, invalid and missing responses, ledger access,
 * concurrency, loading and stopping.
 */
export function chaincodeRuntimeConformance(api: TestApi, suite: ChaincodeRuntimeSuite): void {
  const tests = { ...responseTests, ...ledgerTests, ...containmentTests, ...buildTests }
  const skips = [...(suite.skips ?? [])]
  if (!suite.isolated) {
    for (const test of Object.keys(tests).filter((name) => ONLY_ISOLATED.test(name)))
      skips.push({ test, reason: 'the runtime is not isolated' })
  }
  const timeoutMs = ruleTimeout(suite)
  const create = async (): Promise<Harness> => Harness.open(await suite.create(), timeoutMs)
  const name = `ChaincodeRuntime: ${suite.name}`
  // The harness's own timeout comes first, because its message says what it waited for.
  registerSuite(
    api,
    {
      name,
      rules: tests,
      create,
      dispose: (harness) => harness.dispose(),
      features: ({ runtime }) => ({ build: runtime.build }),
    },
    { ...suite, skips, timeoutMs: 2 * timeoutMs },
  )
}
