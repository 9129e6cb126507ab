import assert from 'node:assert/strict'
import { needs, type Rules } from '../test-api.ts'
import { FakeLedgerError } from './fake-ledger.ts'
import type { Harness } from './harness.ts'

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** Asserts that the chaincode still responds. */
async function assertAlive(harness: Harness, instance: Awaited<ReturnType<Harness['load']>>): Promise<void> {
  assert.equal(text((await harness.invoke(instance, ['text'])).payload), 'grüße')
}

/** Returns the reason with which the endorser aborts an invocation. */
const timeoutError = (): Error => new FakeLedgerError('CHAINCODE_TIMEOUT', 'the invocation timed out')

async function errorCode(outcome: unknown): Promise<unknown> {
  return ((await outcome) as { error?: { code?: unknown } }).error?.code
}

/** Asserts that a hanging invocation was either interrupted by another one's fault, or continues until its timeout. */
async function assertBystander(harness: Harness, { abort, outcome }: Awaited<ReturnType<Harness['start']>>): Promise<void> {
  abort.abort(timeoutError())
  const code = await harness.settled(errorCode(outcome), 'the other invocation to settle')
  assert.ok(code === 'CHAINCODE_INTERRUPTED' || code === 'CHAINCODE_TIMEOUT', `code ${String(code)}`)
}

/** Tests unresponsive chaincode and the shutdown of a runtime. */
export const containmentTests: Rules<Harness> = {
  'a hanging invocation does not block others, before or after its timeout': async (harness) => {
    const specimen = await harness.load()
    const { abort } = await harness.start(specimen, 'hangs')
    await assertAlive(harness, specimen)
    abort.abort(timeoutError())
    await assertAlive(harness, specimen)
  },

  'isolated: terminates an infinite loop at its timeout and responds again': async (harness) => {
    const specimen = await harness.load()
    const { abort, outcome } = await harness.start(specimen, 'loops')
    abort.abort(timeoutError())
    const code = await harness.settled(errorCode(outcome), 'the loop to be terminated')
    assert.ok(code === 'CHAINCODE_TIMEOUT' || code === 'CHAINCODE_CRASHED', `code ${String(code)}`)
    await assertAlive(harness, specimen)
  },

  'isolated: an infinite loop does not block other chaincodes': async (harness) => {
    const [looping, other] = [await harness.load('looping'), await harness.load('other')]
    const { abort, outcome } = await harness.start(looping, 'loops')
    await assertAlive(harness, other)
    abort.abort(timeoutError())
    await harness.settled(errorCode(outcome), 'the loop to be terminated')
  },

  'isolated: process.exit terminates the chaincode, not the host': async (harness) => {
    const specimen = await harness.load()
    const { outcome } = await harness.start(specimen, 'exits')
    assert.equal(await harness.settled(errorCode(outcome), 'the chaincode to exit'), 'CHAINCODE_CRASHED')
    await assertAlive(harness, specimen)
  },

  'isolated: an uncaught exception is not blamed on other invocations': needs('javascript', async (harness) => {
    const specimen = await harness.load()
    const other = await harness.start(specimen, 'hangs')
    const { outcome } = await harness.start(specimen, 'throwsOutside')
    const code = await harness.settled(errorCode(outcome), 'the invocation to fail')
    // A runtime that cannot tell which invocation threw interrupts them all.
    assert.ok(code === 'CHAINCODE_CRASHED' || code === 'CHAINCODE_INTERRUPTED', `code ${String(code)}`)
    await assertAlive(harness, specimen)
    await assertBystander(harness, other)
  }),

  'isolated: an unhandled rejection fails no other invocation': needs('javascript', async (harness) => {
    const specimen = await harness.load()
    const other = await harness.start(specimen, 'hangs')
    await harness.start(specimen, 'rejectsOutside')
    // By the second response, the runtime has seen the rejection.
    await assertAlive(harness, specimen)
    await assertAlive(harness, specimen)
    other.abort.abort(timeoutError())
    assert.equal(await harness.settled(errorCode(other.outcome), 'the other invocation to settle'), 'CHAINCODE_TIMEOUT')
  }),

  'isolated: tells the other invocations to retry after a crash': async (harness) => {
    const specimen = await harness.load()
    const other = await harness.start(specimen, 'hangs')
    const { outcome } = await harness.start(specimen, 'exits')
    await harness.settled(errorCode(outcome), 'the chaincode to exit')
    await assertBystander(harness, other)
    await assertAlive(harness, specimen)
  },

  'closing one chaincode does not affect others': async (harness) => {
    const [closed, other] = [await harness.load('closed'), await harness.load('other')]
    await harness.settled(closed.close(), 'close()')
    await harness.settled(closed.close(), 'close()')
    await assertAlive(harness, other)
  },

  'rejects invocations after stop with CHAINCODE_RUNTIME_STOPPED': async (harness) => {
    const specimen = await harness.load()
    await assertAlive(harness, specimen)
    await harness.settled(harness.runtime.stop(), 'stop()')
    await harness.settled(harness.runtime.stop(), 'stop()')
    await assert.rejects(harness.invoke(specimen, ['text']), { code: 'CHAINCODE_RUNTIME_STOPPED' })
  },

  'stop does not wait for a hanging invocation': async (harness) => {
    const specimen = await harness.load()
    await harness.start(specimen, 'hangs')
    await harness.settled(harness.runtime.stop(), 'stop()')
  },
}
