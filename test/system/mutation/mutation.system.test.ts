// Mutates the plugins that `heddle plugin create` writes, with the conformance suite as their only test.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { isFull } from '../support/settings.ts'
import { mutantsOf } from './mutants.ts'

/** Ends a mutant that blocks the event loop. */
const MUTANT_TIMEOUT_MS = 120_000

const ONLY_LOGS = 'it changes only a log message'

/** For each template with logic of its own, the mutants that break no rule of the port, each with the reason. */
const SURVIVORS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'state-db': { 'range: without found.length = 0': 'the host does not read an iterator that it has closed' },
  'block-store': { 'read: async *read(from: number, to = this.height + 1): AsyncIterable<Block> {': 'slice stops at the end' },
  'chaincode-runtime': {
    'invoke: const milliseconds = clock.monotonic() + started': ONLY_LOGS,
    "invoke: if (false && milliseconds >= slow) logger.warn({ chaincode: name, milliseconds }, 'slow invocation')": ONLY_LOGS,
    "invoke: if (milliseconds > slow) logger.warn({ chaincode: name, milliseconds }, 'slow invocation')": ONLY_LOGS,
  },
  dissemination: {
    'join: without await this.leave(host.channel)': 'the host does not join a channel that it has not left',
    'leave: without this.clients.delete(channel)': 'stopping a client again does nothing',
  },
}

async function survives(url: URL, source: string): Promise<boolean> {
  await using child = Child.node('the suite', new URL('./run-suite.ts', import.meta.url), [url.href, source])
  await child.waitForLine((line) => line === 'loaded')
  return await child
    .waitForLine((line) => line === 'survived', MUTANT_TIMEOUT_MS)
    .then(
      () => true,
      () => false,
    )
}

for (const [template, explained] of Object.entries(SURVIVORS)) {
  it(`the suite kills the mutants of ${template}`, { timeout: 0 }, async ({ skip, annotate }) => {
    skip(!isFull, 'it takes minutes, so it needs --full')
    const url = new URL(`../../../packages/cli/templates/${template}.ts`, import.meta.url)
    const original = readFileSync(url, 'utf8')
    expect(await survives(url, original)).toBe(true)
    const mutants = mutantsOf(original)
    const survivors: string[] = []
    for (const { change, source } of mutants) if (await survives(url, source)) survivors.push(change)
    await annotate(`${mutants.length - survivors.length} of ${mutants.length} mutants were killed`)
    expect(survivors.sort()).toEqual(Object.keys(explained).sort())
  })
}
