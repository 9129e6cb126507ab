// Bugs in the two chained examples, each as a change to one line of the source.
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { definePlugin } from '@heddle/consensus-kit'
import { type ChainedOrderingOptions, orderingFromQuorum } from '@heddle/consensus-kit/quorum'

type Bug = readonly [protocol: 'simplex' | 'jolteon', find: string, replace: string]

export const chainedBugs: Readonly<Record<string, Bug>> = {
  'Simplex finalizes a round that it has nullified': ['simplex', " && !host.hasVoted('nullify', round)", ''],
  'Simplex lets a link skip rounds that are not nullified': ['simplex', 'skipped < round;', 'false;'],
  'Simplex checks only the last skipped round': ['simplex', 'skipped = last + 1;', 'skipped = Math.max(last + 1, round - 1);'],
  'Simplex accepts a parent that is not notarized': ['simplex', 'notarized(last)?.value !== parent', 'false'],
  'Simplex decides on a notarization': ['simplex', "host.certificate('finalize', round)", 'notarized(round)'],
  'Simplex does not pass on the certificate of its round': ['simplex', ', proof: host.state?.votes', ''],
  'Jolteon decides by one certificate': ['jolteon', 'host.decide(certificate, parent)', 'host.decide(certificate)'],
  'Jolteon decides across a gap in the rounds': ['jolteon', ' && host.linkOf(parent)!.round === round - 1', ''],
  'Jolteon votes after its timeout': ['jolteon', " && !host.hasVoted('timeout') && ", ' && '],
  'Jolteon ignores the certificates that timeouts report': ['jolteon', ' && lockRound <= last', ''],
  'Jolteon does not save its highest certificate': ['jolteon', 'host.save(high)', ''],
  'Jolteon counts one report too few': ['jolteon', 'proof).length >= host.quorum', 'proof).length >= host.quorum - 1'],
  'Jolteon accepts a parent without a certificate': ['jolteon', "host.certificate('vote', last)?.value !== parent", 'false'],
}

export async function pluginWith([protocol, find, replace]: Bug) {
  const source = readFileSync(new URL(`../src/${protocol}.ts`, import.meta.url), 'utf8')
  if (source.split(find).length !== 2) throw new Error(`${protocol}.ts must have ${find} once`)
  // A module from a data: URL cannot import packages, and only the plugin around a protocol needs any.
  const code = stripTypeScriptTypes(source.replace(find, replace).replace(/^import [^']*'.*'$|^export default [\s\S]*/gm, ''))
  const module = await import(`data:text/javascript,${encodeURIComponent(`${code}\nexport { STEPS, ${protocol} }`)}`)
  const options: ChainedOrderingOptions = { chained: true, steps: module.STEPS, join: module[protocol] }
  const capabilities = { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } } as const
  return definePlugin<'ordering'>({
    name: protocol,
    provides: 'ordering',
    capabilities,
    create: () => orderingFromQuorum(options),
  })
}
