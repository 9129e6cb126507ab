import { manualClock, silentLogger, systemClock } from '@heddle/api/utilities'
import { expect, it, vi } from 'vitest'
import {
  MAX_CHILD_STEPS,
  MAX_WARNINGS_PER_MINUTE,
  NOTABLE_STEP_MS,
  RECENT_STEPS,
  SLOW_STEP_MS,
  WAIT_CHECK_INTERVAL_MS,
} from './limits.ts'
import { RecentSteps } from './recent-steps.ts'

const idOf = (n: number): string => `${n}`.padStart(64, '0')

function recorder(levels = ['warn']) {
  const clock = manualClock()
  const logger = { ...silentLogger, warn: vi.fn(), debug: vi.fn(), isEnabled: (level: string) => levels.includes(level) }
  return { clock, logger, steps: new RecentSteps({ node: 'peer0', channel: 'main', clock, logger }) }
}

it('forgets quick steps first, and keeps no quick query', async () => {
  const { clock, steps } = recorder()
  steps.begin('endorse', { transactionId: idOf(1) }).end()
  const slow = steps.begin('endorse', { transactionId: idOf(2) })
  await clock.advance(NOTABLE_STEP_MS)
  slow.end()
  for (let i = 0; i < RECENT_STEPS; i++) steps.begin('evaluate', { transactionId: idOf(3) }).end()
  const counts = () => [1, 2, 3].map((n) => steps.find(idOf(n), undefined).length)
  expect(counts()).toEqual([1, 1, 0])
  for (let i = 0; i < RECENT_STEPS; i++) steps.begin('endorse', { transactionId: idOf(4) }).end()
  expect(counts()).toEqual([0, 1, 0])
})

it('bounds the children of a step, and ignores a malformed ID', () => {
  const { steps } = recorder()
  const step = steps.begin('endorse', { transactionId: idOf(1) })
  for (let i = 0; i < 1_000; i++) step.child('chaincode', 'callee').end()
  expect(steps.find(idOf(1), undefined)[0]!.children).toHaveLength(MAX_CHILD_STEPS)
  steps.begin('order', { transactionId: 'x'.repeat(65) }).end()
  expect(steps.find('x'.repeat(65), undefined)).toEqual([])
})

it('tells the caller whenever a call turns out to wait for something else', async () => {
  const { clock, steps } = recorder()
  const problems: string[] = []
  const step = steps.begin('gateway endorse', { transactionId: idOf(1), problems })
  const [first, second] = [step.child('call endorser', 'peer1'), step.child('call endorser', 'peer2')]
  await clock.advance(3 * WAIT_CHECK_INTERVAL_MS)
  first.end()
  await clock.advance(WAIT_CHECK_INTERVAL_MS)
  second.end()
  step.end()
  await clock.advance(3 * WAIT_CHECK_INTERVAL_MS)
  expect(problems).toEqual(['peer0 was waiting for peer1, peer2', 'peer0 was waiting for peer2'])
})

it('does not keep the process alive for a step that never ends', () => {
  const steps = new RecentSteps({ node: 'peer0', channel: 'main', clock: systemClock, logger: silentLogger })
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const before = timers()
  const step = steps.begin('gateway submit', { transactionId: idOf(1), problems: [] })
  expect(timers()).toBe(before)
  step.end()
})

it('warns of slow transactions by their IDs, and counts those beyond its limit', async () => {
  const { clock, logger, steps } = recorder()
  const commit = async (count: number) => {
    const step = steps.beginCommit(7)
    const child = step.child('validate')
    await clock.advance(SLOW_STEP_MS)
    child.end()
    step.committed(
      Array.from({ length: count }, (_, i) => idOf(i)),
      new Uint8Array(count).fill(11),
    )
  }
  steps.beginCommit(6).committed([idOf(100)], Uint8Array.of(0))
  await commit(MAX_WARNINGS_PER_MINUTE + 5)
  expect(logger.warn).toHaveBeenCalledTimes(MAX_WARNINGS_PER_MINUTE)
  expect(logger.warn.mock.calls[0]![0]).toMatchObject({
    txId: idOf(0),
    block: 7,
    code: 'MVCC_READ_CONFLICT',
    children: [{ step: 'validate', ms: SLOW_STEP_MS }],
  })
  await clock.advance(60_000)
  await commit(1)
  expect(logger.warn.mock.lastCall![0]).toMatchObject({ omitted: 5 })
  expect(logger.debug).not.toHaveBeenCalled()
})
