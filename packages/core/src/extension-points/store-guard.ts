import { coreToken } from '@heddle/api/internal/ports/tokens'

/** The stores that can be rebuilt from the blocks. */
export type DerivedStore = 'state' | 'history' | 'index'

/** Extension point: may discard a store before a node opens it. The node then rebuilds the store from the blocks. */
export interface StoreGuard {
  /** It must leave the store either as it was or empty, and must not touch the blocks. A rejection keeps the channel closed. */
  beforeOpen(store: DerivedStore): Promise<void>
  /** Called before a peer rebuilds an empty state from blocks that it has. */
  beforeRebuild(): Promise<void>
}

export const StoreGuardToken = coreToken<StoreGuard>('StoreGuard')

export const NO_STORE_GUARD: StoreGuard = { beforeOpen: async () => {}, beforeRebuild: async () => {} }
