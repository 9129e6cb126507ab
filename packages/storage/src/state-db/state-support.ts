import type { StateSupport } from '@heddle/api/internal/ports/state-support'
import type { IndexDefinition } from '@heddle/api/state-db'
import { remoteProvider } from './remote/remote-provider.ts'
import { applyNamedIndex } from './rich-query/named-index.ts'
import type { OrderedIndex } from './rich-query/ordered-index.ts'
import { withSnapshots } from './snapshots/with-snapshots.ts'

/** A peer passes the same definitions with each query, until the chaincode changes. */
const ordered = new WeakMap<IndexDefinition, OrderedIndex>()

export const stateSupport: StateSupport = {
  withSnapshots,
  withCache: remoteProvider,
  applyNamedIndex,
  async unindexedFields(text, definitions) {
    // Many networks never run a rich query.
    const [{ parseQuery }, { planAlternatives, planQuery }, { OrderedIndex }] = await Promise.all([
      import('./rich-query/parse-query.ts'),
      import('./rich-query/index-plan.ts'),
      import('./rich-query/ordered-index.ts'),
    ])
    const query = parseQuery(text)
    for (const each of definitions) if (!ordered.has(each)) ordered.set(each, new OrderedIndex(each))
    const indexes = definitions.map((each) => ordered.get(each)!)
    return (planQuery(indexes, query) ?? planAlternatives(indexes, query)) === undefined
      ? query.conditions.map(({ field }) => field)
      : undefined
  },
}
