import { describe, it } from 'vitest'
import { systemClock } from '../../api/src/environment/clock.ts'
import type { ChaincodeRuntime } from '../../api/src/ports/chaincode.ts'
import { InlineRuntime } from '../../chaincode-node/src/runtimes/inline/inline-runtime.ts'
import { WorkerRuntime } from '../../chaincode-node/src/runtimes/worker/worker-runtime.ts'
import { chaincodeRuntimeConformance } from '../src/chaincode-runtime-conformance/suite.ts'

const runtimes: readonly (readonly [string, boolean, () => ChaincodeRuntime])[] = [
  ['inline', false, () => new InlineRuntime('Org1MSP')],
  ['worker', true, () => new WorkerRuntime('Org1MSP', systemClock)],
]
for (const [name, isolated, open] of runtimes) {
  chaincodeRuntimeConformance(
    { describe, it },
    {
      name,
      isolated,
      create() {
        const runtime = open()
        return { runtime, dispose: () => runtime.stop() }
      },
    },
  )
}
