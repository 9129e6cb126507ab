import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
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
  /** The specimen chaincode in the runtime's own language. The rules that are about JavaScript are then skipped. */
  readonly specimen?: ChaincodeSource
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
  const without = [...(suite.without ?? []), ...(suite.specimen === undefined ? [] : ['javascript' as const])]
  const timeoutMs = ruleTimeout(suite)
  const create = async (): Promise<Harness> => Harness.open(await suite.create(), timeoutMs, suite.specimen)
  const name = `ChaincodeRuntime: ${suite.name}`
  // The harness's own timeout comes first, because its message says what it waited for.
  registerSuite(
    api,
    {
      name,
      rules: tests,
      create,
      dispose: (harness) => harness.dispose(),
      features: ({ runtime }) => ({ build: runtime.build, javascript: true }),
    },
    { ...suite, skips, without, timeoutMs: 2 * timeoutMs },
  )
}
