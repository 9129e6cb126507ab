// Mutates one implementation of each port, with the conformance suite as its only test.
import { expect, it } from 'vitest'
import { isFull } from '../support/settings.ts'
import { sampleOf, verdicts } from './campaign.ts'
import { REFERENCES } from './references.ts'
import { EQUIVALENT } from './survivors.ts'

for (const name of Object.keys(REFERENCES)) {
  it(`the suite kills the mutants of ${name}`, { timeout: 0 }, async ({ skip, annotate }) => {
    skip(!isFull, 'it takes minutes, so it needs --full')
    const mutants = sampleOf(name)
    const survivors: string[] = []
    for await (const [change, killer] of verdicts(name, mutants)) if (killer === undefined) survivors.push(change)
    await annotate(`${mutants.length - survivors.length} of ${mutants.length} mutants were killed`)
    expect(new Set(survivors)).toEqual(new Set(Object.keys(EQUIVALENT[name]!)))
  })
}
