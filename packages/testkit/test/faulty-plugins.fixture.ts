import type { Plugin, PluginKind } from '@heddle/api/utilities'
import { type ConformanceOptions, conformance } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'

type Body = (context?: { skip(note: string): void }) => Promise<void> | void

/** The bug, the start of the rule that must report it, the plugin, and the expected explanation. */
export type Fault = readonly [bug: string, rule: string, plugin: Plugin<PluginKind, never>, explanation: RegExp]

/** Returns the explanation of a rule that times out while it waits for `what`. */
export const hang = (what: RegExp): RegExp => new RegExp(`^timed out .*${what.source}`)

/** Returns the tests and the skipped titles that `conformance` registers. */
export function collect(plugin: Plugin<PluginKind, never>, options: ConformanceOptions) {
  const tests = new Map<string, Body>()
  const skipped: string[] = []
  const add = Object.assign((title: string, body: Body) => void tests.set(title, body), {
    skip: (title: string) => skipped.push(title),
  })
  conformance(plugin, { ...options, describe: (_name, body) => body(), it: add })
  return { tests, skipped }
}

/** Tests that the named rule reports each bug. */
export function testFaults(kind: string, faults: readonly Fault[], options: ConformanceOptions): void {
  describe(`conformance reports ${kind} that`, () => {
    for (const [bug, rule, plugin, explanation] of faults) {
      it(bug, async () => {
        const { tests } = collect(plugin, explanation.source.startsWith('^timed out') ? { ...options, timeoutMs: 500 } : options)
        const [title, body] = [...tests].find(([each]) => each.startsWith(rule))!
        const { message } = await Promise.resolve(body()).then(
          () => expect.unreachable('the rule passed'),
          (error: Error) => error,
        )
        const [first, ...rest] = message.split('\n')
        expect(first).toMatch(/^broken rule/)
        expect(first).toContain(title)
        expect(rest.join('\n')).toMatch(explanation)
      })
    }
  })
}

/** Registers the rules whose titles match, for the correct plugin behind some faulty ones. None may be left untested. */
export function testCorrect(plugin: Plugin<PluginKind, never>, rules: RegExp, options: ConformanceOptions): void {
  describe(`the correct ${plugin.name}`, () => {
    for (const [title, body] of collect(plugin, { ...options, strict: true }).tests)
      if (rules.test(title)) it(title, () => body({ skip: (note) => expect.unreachable(note) }))
  })
}
