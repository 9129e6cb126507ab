import type { Experiment, Measurement } from '@heddle/testkit/simulator'
import { expect, it } from 'vitest'
import { figuresOf } from './figures.ts'

const work = { messages: 12, bytes: 400, syncs: 2, signatures: 0, verifications: 4 }
const counts = { envelopeBytes: 40, leaderChanges: 0, refusals: 0, unknownOutcomes: 0 }
const figures = (transactions: Measurement['transactions'], rest: Partial<Measurement> = {}) =>
  figuresOf({ safe: true, live: true, transactions, work, faultAt: 100, ...counts, ...rest }, { duration: 10_000 } as Experiment)

it('divides the work among the transactions', () => {
  const { latency, perTransaction, amplification } = figures([1, 2, 3, 4].map((ms) => [0, ms]))
  expect(latency).toMatchObject({ p50: 2, p90: 4, max: 4 })
  expect(perTransaction).toEqual({ messages: 3, bytes: 100, syncs: 0.5, signatures: 0, verifications: 1 })
  expect(amplification).toBe(2.5)
})

it.each<[string, Measurement['transactions'], number]>([
  [
    'from the first transaction that waits',
    [
      [200, 700],
      [500, 401],
    ],
    700,
  ],
  ['from the fault, not before', [[0, 400]], 300],
  [
    'without the time in which nothing waits',
    [
      [200, 5],
      [5_000, 7],
    ],
    7,
  ],
  [
    'until any commit',
    [
      [200, 900],
      [300, 100],
    ],
    700,
  ],
])('counts a pause %s', (_, transactions, pause) => expect(figures(transactions).pause).toBe(pause))

it('gives no figures for a run that has left transactions behind, which would flatter it', () => {
  const result = figures(
    [
      [0, 1],
      [200, null],
    ],
    { live: false },
  )
  expect([result.latency, result.pause, result.perTransaction, result.timeline]).toEqual([
    undefined,
    undefined,
    undefined,
    [[0, 1]],
  ])
})
