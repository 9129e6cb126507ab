import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import type { StateDB } from '@heddle/api/state-db'
import { X509IdentityProvider } from '@heddle/identity-x509'
import { BlockFileStore, MemoryHistory, openPeerChannel } from '@heddle/sdk/testing'
import { keyedHashSigner } from '@heddle/testkit'
import { peerContext } from './stores.ts'

const VECTORS = new URL('../../../packages/core/test/vectors/', import.meta.url)
const { TRANSACTIONS_FILTER, COMMIT_HASH } = BlockMetadataIndex

/** The names of the ledgers that were recorded from Hyperledger Fabric. */
export const RECORDED_LEDGERS = ['fabric-ledger', 'fabric-ledger-2', 'fabric-bft-ledger', 'fabric-ledger-1.4']

/** Lets a peer validate and commit a recorded ledger on a store, and requires Fabric's flags and commit hash in every block. */
export async function replayRecorded(name: string, state: StateDB): Promise<void> {
  const files = readdirSync(new URL(name, VECTORS)).filter((file) => file.endsWith('.block'))
  const [genesis, ...blocks] = files.sort().map((file) => Block.decode(readFileSync(new URL(`${name}/${file}`, VECTORS))))
  const { environment, signatures } = peerContext()
  const store = await BlockFileStore.open({ ...environment, folder: 'blocks' }, {})
  const channel = await openPeerChannel({
    channel: genesis!.envelope(0).channelId,
    genesis: genesis!,
    store,
    state,
    history: new MemoryHistory(),
    environment,
    signer: keyedHashSigner('Org1MSP', 'peer', 'peer0.org1'),
    provider: new X509IdentityProvider(signatures),
    sources: { directory: undefined as never, orderers: () => [] },
    pendingBlocks: 8,
  })
  try {
    const none = new Uint8Array(0)
    for (const block of blocks) {
      await channel.host.receive(block.withMetadata({ [TRANSACTIONS_FILTER]: none, [COMMIT_HASH]: none }), 'recording')
      assert.equal(channel.host.height, block.number + 1, `block ${block.number} was refused`)
    }
    await channel.committer.reach(files.length)
    const results = (block: Block) =>
      [TRANSACTIONS_FILTER, COMMIT_HASH].map((index) => Buffer.from(block.metadataAt(index)).toString('hex'))
    for (const block of blocks)
      assert.deepEqual(results((await store.get(block.number))!), results(block), `block ${block.number}`)
  } finally {
    await channel.stop()
    await signatures.close()
  }
}
