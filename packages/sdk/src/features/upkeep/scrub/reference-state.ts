import type { IdentityProvider, StateDB } from '@heddle/api'
import { type Block, isLocalNamespace } from '@heddle/api/ledger'
import { ConfigEnvelope } from '@heddle/api/model'
import type { StateWrite } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { withListsFromChain } from '@heddle/core/internal/channel/config/earlier-lists'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { COLLECTION_HISTORY_NAMESPACE } from '@heddle/core/internal/commit/collection-history'
import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { EXPIRY_NAMESPACE } from '@heddle/core/internal/commit/private-expiry'
import { firstPage } from '@heddle/core/internal/commit/state-scan'
import { StateWriter } from '@heddle/core/internal/commit/state-writer'
import { BlockValidator } from '@heddle/core/internal/validate/block-validator'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '@heddle/core/internal/validate/config-state'
import type { UpdateBatch } from '@heddle/core/internal/validate/update-batch'
import type { ValidatedBlock } from '@heddle/core/internal/validate/validated-block'
import { restoreState } from '../../snapshots/restore-state.ts'
import type { SnapshotReader } from '../../snapshots/snapshot-reader.ts'

/** Lists the namespaces to compare, because a state can list only the keys of one. A key is `#` and a name. */
const NAMESPACES = '\u0000namespaces'
/** The keys that the peer's state lacks, as JSON of the namespace and the key. A deletion of the key removes its entry. */
const ABSENT = '\u0000absent'
const LISTED = { value: Uint8Array.of(1), metadata: undefined, version: { blockNumber: 0, txNumber: 0 } }

/** The store of a reference state. */
export interface ScratchState {
  open(): Promise<StateDB>
  remove(): Promise<void>
}

export interface ReferenceDeps {
  readonly ledger: Pick<PeerLedger, 'channel' | 'blocks'>
  readonly provider: IdentityProvider
  readonly base: SnapshotReader | undefined
}

/**
 * The state that the blocks give, in a store of its own. It is built with the code that commits, so a difference from the peer's state is
 * damage and not another reading of the rules. It has the hashes of private data, but no values, which erasure would not reach.
 */
export class ReferenceState {
  readonly state: StateDB
  /** The number of the next block. */
  height = 0
  private readonly writer: StateWriter
  /** It caches parts of the state, so it is only good for the block after the last that it has validated. */
  private validator: { readonly instance: BlockValidator; readonly next: number } | undefined
  private config: ChannelConfig | undefined

  constructor(
    store: StateDB,
    private readonly deps: ReferenceDeps,
  ) {
    const listing = (writes: readonly StateWrite[]): StateWrite[] =>
      [...new Set(writes.map(({ namespace }) => namespace))]
        .filter((name) => !isLocalNamespace(name) || name === EXPIRY_NAMESPACE || name === COLLECTION_HISTORY_NAMESPACE)
        .map((name) => ({ namespace: NAMESPACES, key: `#${name}`, ...LISTED }))
    const explained = (writes: readonly StateWrite[]): StateWrite[] =>
      writes.flatMap((write) => (write.value === undefined ? { ...write, ...absentKey(write.namespace, write.key) } : []))
    this.state = wrapPort(store, {
      commit: (writes, savePoint) => store.commit([...writes, ...listing(writes), ...explained(writes)], savePoint),
    })
    this.writer = new StateWriter(this.state)
  }

  /** @param pause awaited after each batch of the base snapshot */
  async open(pause: () => Promise<void>): Promise<void> {
    const { base } = this.deps
    const saved = (await this.state.savePoint())?.blockNumber ?? -1
    const lastHash = Buffer.from((await this.writer.lastHash()) ?? []).toString('hex')
    if (base !== undefined && saved <= base.info.block && lastHash !== base.info.blockHash)
      await restoreState(base, this.state, pause)
    await this.writer.open()
    this.height = ((await this.state.savePoint())?.blockNumber ?? -1) + 1
  }

  async commit(block: Block, updates: UpdateBatch): Promise<void> {
    await this.writer.commit(block, updates)
    if (updates.has(CONFIG_NAMESPACE, CONFIG_KEY)) this.config = undefined
    this.height++
  }

  /** Validates the next block, as the peer did when the block was new. */
  async validate(block: Block): Promise<ValidatedBlock> {
    const { blocks } = this.deps.ledger
    const knownTransactions = async (ids: readonly string[]): Promise<ReadonlySet<string>> => {
      const earlier = new Set<string>()
      for (const id of await blocks.knownTransactions(ids))
        if (((await blocks.transaction(id))?.blockNumber ?? -1) < block.number) earlier.add(id)
      return earlier
    }
    this.config ??= await this.loadConfig()
    const instance =
      this.validator?.next === block.number
        ? this.validator.instance
        : new BlockValidator(this.deps.ledger.channel, this.deps.provider)
    this.validator = { instance, next: block.number + 1 }
    return instance.validate(instance.prepare(block), { config: this.config, state: this.state, knownTransactions })
  }

  /** Returns the first namespace from `start` on that the blocks have written to. */
  async namespaceFrom(start: string): Promise<string | undefined> {
    return (await this.firstKey(NAMESPACES, `#${start}`))?.slice(1)
  }

  /** Remembers keys that the peer's state lacks, until a block deletes them. */
  noteAbsent(namespace: string, keys: readonly string[]): Promise<void> {
    return this.writer.amend(keys.map((key) => ({ ...absentKey(namespace, key), ...LISTED })))
  }

  /** Returns one of those keys that no block has deleted so far. */
  async unexplained(): Promise<[namespace: string, key: string] | undefined> {
    const key = await this.firstKey(ABSENT, '')
    return key === undefined ? undefined : JSON.parse(key)
  }

  private async firstKey(namespace: string, start: string): Promise<string | undefined> {
    return (await firstPage(this.state.range(namespace, start, ''), 1))[0]?.key
  }

  private async loadConfig(): Promise<ChannelConfig> {
    const { ledger, provider, base } = this.deps
    const { config } = ConfigEnvelope.decode((await this.state.get(CONFIG_NAMESPACE, CONFIG_KEY))!.value)
    const chain = { height: () => this.height, block: (number: number) => ledger.blocks.get(number) }
    return withListsFromChain(channelConfigFrom(ledger.channel, config!, provider), chain, async () => base?.nodeLists())
  }
}

function absentKey(namespace: string, key: string): Pick<StateWrite, 'namespace' | 'key'> {
  return { namespace: ABSENT, key: JSON.stringify([namespace, key]) }
}
