import { readdirSync, readFileSync } from 'node:fs'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, SerializedIdentity } from '@heddle/api/model'
import { inProcessHub } from '@heddle/api/transport'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { MemoryHistory } from '@heddle/storage/internal/history/memory-history'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { expect, it, vi } from 'vitest'
import { openPeerChannel } from '../../../../sdk/src/compose/standalone.ts'
import { LocalDirectory } from '../../../../sdk/src/rpc/local-directory.ts'
import { PULL, Request, Response, Status } from './protocol.ts'

const VECTORS = new URL('../../../test/vectors/fabric-bft-ledger/', import.meta.url)
const blocks = readdirSync(VECTORS)
  .filter((name) => name.endsWith('.block'))
  .sort()
  .map((name) => Block.decode(readFileSync(new URL(name, VECTORS))))

interface Delivered {
  readonly peer: number
  readonly client: number
  readonly block: number
  readonly tx: number
  readonly namespace: string
  readonly collection: string
  readonly rwset: string
}

/** What Fabric's DeliverWithPrivateData returned after the last block, for valid transactions. A peer pulls no others. */
const delivered = readFileSync(new URL('private-data.jsonl', VECTORS), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Delivered)
  .filter(({ block, tx }) => blocks[block]!.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[tx] === 0)

function clientOf(mspId: string): Uint8Array {
  const creators = blocks.slice(1, 10).flatMap((block) => block.data.map((_, index) => block.envelope(index).creator))
  return creators.findLast((creator) => SerializedIdentity.decode(creator).mspid === mspId)!
}

it("a new peer of Org2 obtains the private data of Fabric's ledger, and delivers to each client what Fabric's peer did, by the current definitions", async () => {
  const hub = inProcessHub()
  const [transport, holder] = ['peer', 'holder'].map((name) => hub.connect({ name, identity: new Uint8Array(0) }))
  await Promise.all([transport!.start(), holder!.start()])
  holder!.onRequest(PULL, 'ch1', async (_from, request) => {
    const answers = Request.decode(request).references.map(({ blockNumber, txNumber, collection }) => {
      const set = delivered.find((each) => each.block === blockNumber && each.tx === txNumber && each.collection === collection)
      return set === undefined ? { status: Status.MISSING } : { status: Status.OK, rwset: Buffer.from(set.rwset, 'hex') }
    })
    return Response.encode({ answers })
  })
  const environment = {
    clock: systemClock,
    random: seededRandom('peer'),
    disk: memoryDisk(),
    transport: transport!,
    logger: silentLogger,
    metrics: noMetrics,
  }
  const channel = await openPeerChannel({
    channel: 'ch1',
    genesis: blocks[0]!,
    store: await BlockFileStore.open({ ...environment, folder: 'blocks' }, {}),
    state: new MemoryStateDB(),
    history: new MemoryHistory(),
    environment,
    signer: { mspId: 'Org2MSP', identity: new Uint8Array(0), sign: () => new Uint8Array(0) },
    provider: new X509IdentityProvider(new InlineSignaturePool()),
    sources: { directory: new LocalDirectory(), orderers: () => [] },
    pendingBlocks: 8,
    peers: () => [{ node: 'holder', mspId: 'Org2MSP' }],
  })
  channel.privateData.start()
  try {
    for (const block of blocks.slice(1)) await channel.committer.receive(block, 'the test')
    await channel.committer.reach(blocks.length)
    await vi.waitFor(async () => expect(await channel.privateData.missing()).toEqual([]), { timeout: 60_000 })
    for (const client of [1, 2]) {
      const reader = clientOf(`Org${client}MSP`)
      const actual: string[] = []
      for (const { number } of blocks)
        for (const { txNumber, collection, rwset } of await channel.privateData.readable(number, reader))
          actual.push(`${number} ${txNumber} ${collection} ${Buffer.from(rwset).toString('hex')}`)
      // Fabric sends an empty set where all keys were purged, and Heddle sends none.
      const sent = delivered.filter((each) => each.peer === 2 && each.client === client && each.rwset !== '')
      // Heddle differs on purpose. Org1's client does not get Org2's implicit collection. Org2 was added to `org1only` later, so
      // its client also gets the earlier values, as it does from chaincode.
      const isAdded = ({ peer, collection }: Delivered) => peer === 2 && collection === 'org1only'
      const expected =
        client === 1
          ? sent.filter(({ collection }) => collection !== '_implicit_org_Org2MSP')
          : [...sent.filter((each) => !isAdded(each)), ...delivered.filter((each) => each.client === 1 && isAdded(each))]
      expect(actual.sort()).toEqual(
        expected.map(({ block, tx, collection, rwset }) => `${block} ${tx} ${collection} ${rwset}`).sort(),
      )
    }
  } finally {
    await channel.privateData.stop()
    await channel.stop()
  }
})
