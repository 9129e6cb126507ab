import { ManualClock } from '@heddle/api/internal/environment/clock'
import { testPeer } from '../../../../../core/test/support/endorse/endorsement.fixture.ts'
import { processes } from '../../../../src/runtimes/process/process-runtime.ts'
import { PooledRuntime } from '../../../../src/runtimes/worker/pooled-runtime.ts'
import { THREADS } from '../../../../src/runtimes/worker/thread-isolate.ts'
import { SystemClock } from './system-clock.fixture.ts'

// A program whose author forgot to stop the runtime.
const kind =
  process.argv[2] === 'process' ? processes({ node: { configuration: undefined, folder: undefined }, env: {} }) : THREADS
const runtime = new PooledRuntime(kind, 'Org1MSP', new SystemClock(), {})
const peer = testPeer({ runtime, clock: new ManualClock() })
await peer.define('cc', { kind: 'module', url: new URL('./hostile-chaincode.fixture.ts', import.meta.url).href })
await peer.invoke({ args: ['prints'] })
