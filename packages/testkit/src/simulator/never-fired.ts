import { attackCounter } from './byzantine/behavior.ts'
import { behaviorsOf } from './byzantine/behaviors.ts'
import { forgeries } from './byzantine/votes/forgeries.ts'
import type { CompleteSubject } from './complete-subject.ts'
import { faultCounter } from './names.ts'
import { LASTING_KINDS, ORDINARY_KINDS } from './plan.ts'
import { SLOW_LINKS } from './slow-links.ts'

/**
 * Returns the kinds of fault that have had no effect, according to the counts of a campaign. That includes those which the subject or
 * its fault model rules out, because a reader may expect them.
 *
 * @param actions the subject's own actions
 */
export function neverFired(
  subject: CompleteSubject,
  actions: Iterable<string>,
  counts: Readonly<Record<string, number>>,
): string[] {
  const isByzantine = subject.plugin.capabilities.faultModel === 'byzantine'
  const lasting = LASTING_KINDS.map((kind) => `lasting ${kind}`)
  const kinds = [...ORDINARY_KINDS, ...lasting, SLOW_LINKS, ...actions, ...(isByzantine ? ['split', 'reconfigure'] : [])]
  const behaviors = isByzantine ? Object.keys({ ...behaviorsOf(subject), ...forgeries }) : []
  return [...kinds.filter((kind) => !counts[faultCounter(kind)]), ...behaviors.filter((name) => !counts[attackCounter(name)])]
}
