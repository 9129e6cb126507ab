// A collection without `memberOnlyRead` gives its values to any client of the channel that asks a member's peer. Fabric's default is to leave
// it off. For a typed contract, whose tables are called private, a new collection has it on.

import type { CollectionDefinition } from '@heddle/core/internal/config/collections'
import type { DefinitionParameters } from './definition-parameters.ts'
import type { LifecycleClient } from './lifecycle-client.ts'
import type { LedgerSettings } from './upgrade.ts'

/** What {@link withReadDefault} needs to know of a deployment. */
export interface ReadDefaultDeps {
  /** The collections as the deployment names them. */
  readonly named: readonly CollectionDefinition[]
  readonly committed: LedgerSettings | undefined
  /** Reads the approvals of the channel's members. */
  readonly member: Pick<LifecycleClient, 'approvals'> | undefined
  /**
   * Returns whether the code is a typed contract; undefined if that is not known.
   *
   * @param decides whether the definition depends on the answer, and not only a warning
   */
  isTyped(decides: boolean): Promise<boolean | undefined>
}

/**
 * Turns on `memberOnlyRead` for the new collections of a typed contract that do not name it. A committed collection never changes: it
 * only gets a warning.
 *
 * All organizations must arrive at the same definition. Those that run the code get the same answer from it. One that does not follows
 * the approvals of the others, but only to the safer definition, so that an outsider cannot open a collection by approving first.
 */
export async function withReadDefault<P extends DefinitionParameters>(
  parameters: P,
  { named, committed, member, isTyped }: ReadDefaultDeps,
): Promise<{ readonly parameters: P; readonly warnings: readonly string[] }> {
  const isChosen = (name: string) => named.some((each) => each.name === name && each.memberOnlyRead !== undefined)
  const open = parameters.collections.filter(({ name, memberOnlyRead }) => !memberOnlyRead && !isChosen(name))
  if (open.length === 0) return { parameters, warnings: [] }
  const added = open.filter(({ name }) => committed?.collections.some((each) => each.name === name) !== true)
  const warning = (name: string, why: string, remedy: string): string =>
    `collection ${name} of chaincode ${parameters.name} lacks memberOnlyRead${why}, so clients of other organizations can read it through the chaincode. ${remedy}, or set it to false to keep that`
  const typed = await isTyped(added.length > 0)
  if (typed === false) return { parameters, warnings: [] }
  const collections = parameters.collections.map((each) => (added.includes(each) ? { ...each, memberOnlyRead: true } : each))
  const closed = { ...parameters, collections }
  if (typed) {
    const kept = open.filter((each) => !added.includes(each))
    return { parameters: closed, warnings: kept.map(({ name }) => warning(name, '', 'Set memberOnlyRead to true in an upgrade')) }
  }
  // The query fails for a sequence that is not the next one, which nobody has approved either.
  const approvals = added.length === 0 ? [] : await member?.approvals(closed).catch(() => [])
  if (approvals?.some(({ approves }) => approves)) return { parameters: closed, warnings: [] }
  const why = ', because no peer could tell whether that is a typed contract'
  return {
    parameters,
    warnings: added.map(({ name }) => warning(name, why, 'Have every organization set memberOnlyRead to true')),
  }
}
