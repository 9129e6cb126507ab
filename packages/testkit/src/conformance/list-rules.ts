import type { Plugin, PluginKind } from '@heddle/api/utilities'
import { conformance } from './conformance.ts'
import { PORT_SUITES } from './port-suites.ts'

/** With these capabilities, the suite of each kind registers all of its rules. */
const EVERY_CAPABILITY = { faultModel: 'byzantine', nodes: { min: 1 } }

/**
 * Returns the rules that {@link conformance} has for a kind of plugin, as text with one line for each suite and rule. It runs none of them.
 *
 * @example
 * console.log(listRules('stateDb'))
 *
 * @throws TypeError if there is no such kind
 */
export function listRules(kind: PluginKind): string {
  if (!Object.hasOwn(PORT_SUITES, kind))
    throw new TypeError(`there is no kind of plugin "${kind}"; use one of ${Object.keys(PORT_SUITES).join(', ')}`)
  const lines: string[] = []
  const add = (title: string): void => void lines.push(`  ${title.split(' (not tested: ')[0]}`)
  const plugin = { name: kind, provides: kind, capabilities: EVERY_CAPABILITY, create() {} }
  conformance(plugin as unknown as Plugin<PluginKind, never>, {
    describe(name, body) {
      lines.push(name.slice(0, name.lastIndexOf(': ')))
      body()
    },
    it: Object.assign(add, { skip: add }),
  })
  return lines.join('\n')
}
