import { ManualClock } from '@heddle/api/internal/environment/clock'
import { testPeer } from '../../../../../core/test/support/endorse/endorsement.fixture.ts'
import { WorkerRuntime } from '../../../../src/runtimes/worker/worker-runtime.ts'
import { SystemClock } from './system-clock.fixture.ts'

// A program whose author forgot to stop the runtime.
const runtime = new WorkerRuntime('Org1MSP', new SystemClock())
const peer = testPeer({ runtime, clock: new ManualClock() })
await peer.define('cc', { kind: 'module', url: new URL('./hostile-chaincode.fixture.ts', import.meta.url).href })
await peer.invoke({ args: ['prints'] })
