import { describe, it } from 'vitest'
import { systemClock } from '../../api/src/environment/clock.ts'
import { WorkerRuntime } from '../../chaincode-node/src/runtimes/worker/worker-runtime.ts'
import { chaincodeRuntimeConformance } from '../src/chaincode-runtime-conformance/suite.ts'

// conformance.slow.test.ts runs the same rules on the inline runtime.
chaincodeRuntimeConformance(
  { describe, it },
  {
    name: 'worker',
    isolated: true,
    create() {
      const runtime = new WorkerRuntime('Org1MSP', systemClock)
      return { runtime, dispose: () => runtime.stop() }
    },
  },
)
