import { hash } from 'node:crypto'
import { expect, it } from 'vitest'
import { SAMPLE_BURST } from './limits.ts'
import { transactionSampler } from './sampling.ts'

const ids = Array.from({ length: 20_000 }, (_, i) => hash('sha256', `${i}`))
const at = (rate: string | undefined, sampler?: string) =>
  transactionSampler({ OTEL_TRACES_SAMPLER_ARG: rate, OTEL_TRACES_SAMPLER: sampler })

it('chooses its rate of the transactions, and the same ones on every node', () => {
  const chosen = ids.filter(at('0.01'))
  expect(chosen.length).toBeGreaterThan(160)
  expect(chosen.length).toBeLessThan(240)
  expect(ids.toReversed().filter(at('0.01')).toReversed()).toEqual(chosen)
})

it('keeps to twice its rate if a client sends only IDs that would be chosen', () => {
  const chosen = ids.map((id) => `0000000${id.slice(7)}`).filter(at('0.01'))
  expect(chosen.length).toBeLessThanOrEqual(0.02 * ids.length + SAMPLE_BURST)
})

it.each([
  [undefined, undefined, ids.length],
  [' ', undefined, ids.length],
  ['half', undefined, ids.length],
  ['-1', undefined, ids.length],
  ['0', undefined, 0],
  ['1', 'parentbased_always_off', 0],
])('with the rate %j and the sampler %j, chooses %d', (rate, sampler, count) => {
  expect(ids.filter(at(rate, sampler))).toHaveLength(count)
})
