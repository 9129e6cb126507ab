// @module-tag extended

import { describe, it } from 'vitest'
import { systemClock } from '../../api/src/environment/clock.ts'
import { processes } from '../../chaincode-node/src/runtimes/process/process-runtime.ts'
import { PooledRuntime } from '../../chaincode-node/src/runtimes/worker/pooled-runtime.ts'
import { THREADS } from '../../chaincode-node/src/runtimes/worker/thread-isolate.ts'
import { chaincodeRuntimeConformance } from '../src/chaincode-runtime-conformance/suite.ts'

// conformance.slow.test.ts runs the same rules on the inline runtime.
for (const kind of [THREADS, processes({ node: { configuration: undefined, folder: undefined }, env: {} })])
  chaincodeRuntimeConformance(
    { describe, it },
    {
      name: kind.name,
      isolated: true,
      create() {
        const runtime = new PooledRuntime(kind, 'Org1MSP', systemClock, {})
        return { runtime, dispose: () => runtime.stop() }
      },
    },
  )
