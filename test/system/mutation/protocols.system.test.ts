// Mutates Byzantine protocols, with the fuzzer as their only test. These are bugs that nobody has chosen, so the fuzzer is not tuned for them.
import { expect, it } from 'vitest'
import { isFull } from '../support/settings.ts'
import { HARMLESS, MISSED } from './protocol-survivors.ts'
import { fuzzMutant, PROTOCOLS, protocolMutants } from './protocols.ts'

for (const name of Object.keys(PROTOCOLS)) {
  it(`each survivor that is explained is a mutant of ${name}`, () => {
    const explained = Object.keys({ ...HARMLESS[name], ...MISSED[name] })
    expect(protocolMutants(name).map(({ change }) => change)).toEqual(expect.arrayContaining(explained))
  })

  it(`the fuzzer kills the mutants of ${name}`, { timeout: 0 }, async ({ skip, annotate }) => {
    skip(!isFull, 'it takes minutes, so it needs --full')
    const mutants = protocolMutants(name)
    const unexplained = mutants.filter(({ change }) => !(change in { ...HARMLESS[name], ...MISSED[name] }))
    const survivors: string[] = []
    for (const mutant of unexplained) if ((await fuzzMutant(name, mutant)).violations.length === 0) survivors.push(mutant.change)
    expect(survivors).toEqual([])
    await annotate(`${unexplained.length} of ${mutants.length} mutants were killed`)
  })
}
