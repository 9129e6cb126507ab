// Mutates one implementation of each port, with the conformance suite as its only test.
import { expect, it } from 'vitest'
import { isFull } from '../support/settings.ts'
import { sampleOf, verdicts } from './campaign.ts'
import { REFERENCES } from './references.ts'
import { EQUIVALENT } from './survivors.ts'

for (const name of Object.keys(REFERENCES)) {
  const explained = Object.keys(EQUIVALENT[name]!)

  it(`each survivor that is explained is in the sample of ${name}`, () => {
    expect(sampleOf(name).map(({ change }) => change)).toEqual(expect.arrayContaining(explained))
  })

  it(`the suite kills the mutants of ${name}`, { timeout: 0 }, async ({ skip, annotate }) => {
    skip(!isFull, 'it takes minutes, so it needs --full')
    const mutants = sampleOf(name)
    const survivors: string[] = []
    for await (const [change, killer] of verdicts(name, mutants)) if (killer === undefined) survivors.push(change)
    expect(survivors.filter((change) => !explained.includes(change))).toEqual([])
    // An explained mutant does not count, even if this run has killed it.
    await annotate(`${mutants.length - explained.length} of ${mutants.length} mutants were killed`)
  })
}
