// Rates and changes of leader depend on the machine, so they are only printed.
// @module-tag extended

import { afterAll, it } from 'vitest'
import { isFull, keepsFolders } from '../support/settings.ts'
import { proxyLinks } from './links.ts'
import { type Experiment, formatTable, type Measurement, measure } from './measure.ts'

/** The target is 1.5. A busy machine orders less for the same heartbeats, and a change of leader repeats some batches. */
const MAX_COPIES = 3

const clients = [
  { ordering: 'raft', sendTo: 'follower' },
  { ordering: 'bft', sendTo: 'all' },
  { ordering: 'bft', sendTo: 'follower' },
] as const
const variants: Partial<Experiment>[] = isFull ? [{}, { envelopeBytes: 100_000 }, { orderers: 7 }] : [{}]
const experiments = variants.flatMap((variant) =>
  clients.flatMap((client) =>
    [1, 10].map(
      (megabits): Experiment => ({
        ...client,
        megabits,
        orderers: 4,
        envelopeBytes: 10_000,
        seconds: isFull ? 40 : 10,
        ...variant,
      }),
    ),
  ),
)

const measurements: Measurement[] = []
afterAll(() => console.log(formatTable(measurements.flat())))

for (const [i, experiment] of experiments.entries()) {
  const { orderers, ordering, megabits, envelopeBytes, sendTo } = experiment
  const name = `${orderers} orderers of ${ordering} at ${megabits} Mbit/s order what they accept, with envelopes of ${envelopeBytes} bytes sent to ${sendTo}`
  it.concurrent(name, { tags: megabits > 1 ? ['extended'] : [] }, async ({ expect }) => {
    const measurement = await measure(experiment, proxyLinks, keepsFolders)
    measurements[i] = measurement
    const { full, overload, recovery, stored } = measurement
    expect([full.failures, overload.failures, recovery.failures]).toEqual([{}, {}, {}])
    expect(stored, 'the chain has the accepted envelopes and no others').toBe(full.ordered + overload.ordered + recovery.ordered)
    expect(Math.max(full.copies, overload.copies)).toBeLessThan(MAX_COPIES)
    expect(recovery.refused, 'envelopes refused after the overload').toBe(0)
  })
}
