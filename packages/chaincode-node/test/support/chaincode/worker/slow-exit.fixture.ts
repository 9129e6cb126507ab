import { ManualClock } from '@heddle/api/internal/environment/clock'
import { testPeer } from '../../../../../core/test/support/endorse/endorsement.fixture.ts'
import { WorkerRuntime } from '../../../../src/runtimes/worker/worker-runtime.ts'
import { SystemClock } from './system-clock.fixture.ts'

// A program that stops its runtime while the thread is in an uninterruptible operation.
const runtime = new WorkerRuntime('Org1MSP', new SystemClock())
const peer = testPeer({ runtime, clock: new ManualClock() })
await peer.define('cc', { kind: 'module', url: new URL('./hostile-chaincode.fixture.ts', import.meta.url).href })
await peer.invoke({ args: ['lingers'] })
await runtime.stop()
console.log('stopped')
