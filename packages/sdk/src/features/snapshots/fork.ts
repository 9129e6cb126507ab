import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { Block } from '@heddle/api/ledger'
import { isContentNamespace } from '@heddle/api/ledger'
import { LEGACY_LIFECYCLE_NAMESPACE } from '@heddle/core/internal/lifecycle/definitions'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '@heddle/core/internal/validate/config-state'
import type { StateEntry } from './format.ts'
import type { SnapshotReader } from './snapshot-reader.ts'
import type { SnapshotContent } from './snapshot-writer.ts'

/** Whether a fork carries over a namespace of the public state. Chaincode definitions name the other network's organizations. */
export function isForkedNamespace(namespace: string): boolean {
  return isContentNamespace(namespace) && namespace !== LEGACY_LIFECYCLE_NAMESPACE
}

/**
 * Returns a snapshot of a new channel's genesis block that also holds the public chaincode state of another ledger. Every peer derives
 * the same one. Key-level endorsement policies are dropped, because the new channel could not satisfy them.
 */
export function forkContent(genesis: Block, source: SnapshotReader): SnapshotContent {
  const config = genesis.envelope(0)
  async function* entries(): AsyncIterable<StateEntry> {
    const metadata = undefined
    yield { namespace: CONFIG_NAMESPACE, key: CONFIG_KEY, value: config.data, metadata, version: { blockNumber: 0, txNumber: 0 } }
    const version = { blockNumber: 0, txNumber: 1 }
    for await (const batch of source.publicState())
      for (const entry of batch) if (isForkedNamespace(entry.namespace)) yield { ...entry, metadata, version }
  }
  return {
    channel: config.channelId,
    block: 0,
    blockHash: Buffer.from(genesis.hash()).toString('hex'),
    previousBlockHash: '',
    commitHash: '',
    entries: entries(),
    transactionIds: () => [[ledgerTransactionId(config)!]],
  }
}
