// The Byzantine protocols that are mutated.
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { definePlugin } from '@heddle/consensus-kit'
import { type OrderingFromQuorumOptions, orderingFromQuorum } from '@heddle/consensus-kit/quorum'
import { type FuzzOptions, type FuzzReport, fuzzProtocol } from '@heddle/testkit'
import { type Mutant, mutantsOf, type Operator } from './mutants.ts'
import { urlOf } from './references.ts'

/** Each protocol's file, and an expression for its `steps` and `join` in the scope of that file. */
export const PROTOCOLS: Readonly<Record<string, readonly [file: string, options: string]>> = {
  tendermint: ['examples/byzantine-ordering/src/tendermint.ts', '{ steps: STEPS, join: (host) => new Tendermint(host) }'],
  ibft: ['examples/byzantine-ordering/test/ibft.fixture.ts', '{ steps: IBFT_STEPS, join: (host) => new Ibft(host) }'],
  hotstuff: [
    'examples/byzantine-ordering/test/hotstuff.fixture.ts',
    '{ steps: HOTSTUFF_STEPS, join: (host) => new HotStuff(host) }',
  ],
  template: ['packages/cli/templates/byzantine-ordering.ts', '{ steps: STEPS, join: (host) => new TwoStep(host) }'],
}

const OPERATORS: readonly Operator[] = [
  [/\bif \((?=.*\))/g, 'if (true || '],
  [/!(?=host\.|this\.)/g, ''],
  [/\bhost\.quorum\b/g, '(host.quorum - 1)'],
  [/\bhost\.faults \+ 1\b/g, 'host.faults'],
  [/(?<=\?\.value) === (?:value|vote\.value)\b/g, ' !== undefined'],
  [/, proof: [\w.?]+/g, ''],
]

const SCHEDULES = 20_000

/** Returns the mutants of a protocol, without those that only switch on one of its planted bugs. */
export function protocolMutants(name: string): Mutant[] {
  // A module from a data: URL cannot import packages, and only the plugin around a protocol needs any.
  const source = readFileSync(urlOf(PROTOCOLS[name]![0]), 'utf8').replace(/^import [^']*'.*'$|^export default [\s\S]*/gm, '')
  return mutantsOf(source, OPERATORS).filter(({ change }) => !/\bbug !== |\bthis\.bug = /.test(change))
}

export async function fuzzMutant(
  name: string,
  { source }: Mutant,
  options: FuzzOptions = { schedules: SCHEDULES },
): Promise<FuzzReport> {
  const code = `${stripTypeScriptTypes(source)}\nexport default ${PROTOCOLS[name]![1]}`
  const protocol: OrderingFromQuorumOptions = (await import(`data:text/javascript,${encodeURIComponent(code)}`)).default
  const capabilities = { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } } as const
  return fuzzProtocol(
    definePlugin<'ordering'>({ name, provides: 'ordering', capabilities, create: () => orderingFromQuorum(protocol) }),
    options,
  )
}
