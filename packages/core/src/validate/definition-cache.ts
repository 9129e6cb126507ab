import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { StateReader } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import type { LimitListener } from '../extension-points/interop-rules.ts'
import { DefinitionError } from '../lifecycle/definition-errors.ts'
import { LEGACY_LIFECYCLE_NAMESPACE, type LedgerDefinition, readDefinition } from '../lifecycle/definitions.ts'
import { limitBehind } from './errors.ts'
import type { UpdateBatch } from './update-batch.ts'

/** The capacity of the cache. A channel has few chaincodes, and undefined names are not cached. */
const MAX_CACHED_DEFINITIONS = 1_000

/** A cache of the chaincode definitions in the committed state, filled on demand. */
export class DefinitionCache {
  private readonly cache = new BoundedMap<string, LedgerDefinition>(MAX_CACHED_DEFINITIONS)

  /**
   * Returns the definition of a chaincode, or undefined if there is none or it is unreadable. Fabric's peer exits on an
   * unreadable definition; here all peers have the same state and therefore reach the same result.
   */
  async get(state: StateReader, name: string, onLimit?: LimitListener): Promise<LedgerDefinition | undefined> {
    return this.cache.get(name) ?? (await this.read(state, name, onLimit))
  }

  /** Evicts what a block's updates change. Call it before the next block is validated. */
  invalidate(updates: UpdateBatch): void {
    if (updates.touches(LIFECYCLE_NAMESPACE) || updates.touches(LEGACY_LIFECYCLE_NAMESPACE)) this.cache.clear()
  }

  private async read(state: StateReader, name: string, onLimit?: LimitListener): Promise<LedgerDefinition | undefined> {
    let definition: LedgerDefinition | undefined
    try {
      definition = await readDefinition(state, name)
    } catch (error) {
      onLimit?.(limitBehind(error))
      if (error instanceof DefinitionError) return undefined
      throw error
    }
    if (definition === undefined) return undefined
    this.cache.set(name, definition)
    return definition
  }
}
