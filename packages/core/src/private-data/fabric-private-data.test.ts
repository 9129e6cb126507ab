import { readdirSync, readFileSync } from 'node:fs'
import type { StateDB } from '@heddle/api'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { BlockWriteSet, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { Block, implicitCollectionOwner, privateNamespace } from '@heddle/api/ledger'
import { BlockMetadataIndex, KVRWSet, ProposalResponse, StaticCollectionConfig } from '@heddle/api/model'
import { silentLogger as logger, noMetrics, seededRandom } from '@heddle/api/utilities'
import type { ChaincodeStub } from '@heddle/chaincode-node'
import { InlineRuntime } from '@heddle/chaincode-node/internal/runtimes/inline/inline-runtime'
import { KeyEndorsementPolicy } from '@heddle/chaincode-node/internal/shim/key-endorsement-policy'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { beforeAll, describe, expect, it } from 'vitest'
import { collectionConfigs } from '../../../sdk/src/config/collections.ts'
import {
  actionOf,
  fakeConfig,
  fakeProvider,
  identityBytes,
  NOW,
  object,
  signedProposal,
} from '../../test/support/endorse/endorsement.fixture.ts'
import { PeerLedger } from '../commit/peer-ledger.ts'
import { firstPage } from '../commit/state-scan.ts'
import { Endorser } from '../endorse/endorser.ts'
import { readDefinition } from '../lifecycle/definitions.ts'
import { replay } from '../validate/replay.ts'
import { readCollection } from './collections.ts'
import { NOT_AVAILABLE } from './complete-reads.ts'
import { gapCountKey, INDEX_NAMESPACE, indexDelete } from './index-layout.ts'
import { missingValues } from './missing-values.ts'

interface Recorded {
  readonly note: string
  readonly client: number
  readonly peers: readonly number[]
  readonly simulatedAfterBlock?: number
  readonly steps: readonly string[]
  readonly value?: string
  readonly answer?: string
  readonly error?: string
}

const VECTORS = new URL('../../test/vectors/fabric-bft-ledger/', import.meta.url)
const lines = <T>(file: string): T[] =>
  readFileSync(new URL(file, VECTORS), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as T)
const blocks = readdirSync(VECTORS)
  .filter((name) => name.endsWith('.block'))
  .sort()
  .map((name) => Block.decode(readFileSync(new URL(name, VECTORS))))
const transactions = lines<Recorded & { block: number; tx: number }>('transactions.jsonl').filter(({ steps }) =>
  steps?.some((step) => step.startsWith('pvt')),
)
/** Distribution is not part of the ledger. */
const answers = lines<Recorded>('answers.jsonl').filter(
  ({ steps, note }) => steps !== undefined && !note.startsWith('requiredPeerCount'),
)
const delivered = lines<{
  peer: number
  client: number
  block: number
  tx: number
  namespace: string
  collection: string
  rwset: string
}>('private-data.jsonl')

const COLLECTIONS = ['shared', 'short', 'long', 'org1only']

/** The chaincode `kv` of the recorded network: each argument is a stub call, and the response is all that was read. */
async function kv(stub: ChaincodeStub): Promise<string> {
  const seen: string[] = []
  const policy = (mspId: string) => {
    const built = new KeyEndorsementPolicy()
    built.addOrgs('PEER', mspId)
    return built.getPolicy()
  }
  for (const step of stub.getArgs()) {
    const [call, a, b, c] = step.split(' ') as [string, string, string, string]
    if (call === 'put') await stub.putState(a, b)
    else if (call === 'get') seen.push(String(await stub.getState(a)))
    else if (call === 'setvp') await stub.setStateValidationParameter(a, policy(b))
    else if (call === 'pvtput') await stub.putPrivateData(a, b, stub.getTransient().get('value')!)
    else if (call === 'pvtget') seen.push(String(await stub.getPrivateData(a, b)))
    else if (call === 'pvthash') seen.push((await stub.getPrivateDataHash(a, b)).toString('hex'))
    else if (call === 'pvtdel') await stub.deletePrivateData(a, b)
    else if (call === 'pvtpurge') await stub.purgePrivateData(a, b)
    else if (call === 'pvtsetvp') await stub.setPrivateDataValidationParameter(a, b, policy(c))
    else if (call === 'pvtrange') for await (const { key } of stub.getPrivateDataByRange(a, b, c)) seen.push(key)
    else throw new Error(`unknown step ${step}`)
  }
  return seen.join('')
}

/** The peer of one organization, without a network. */
class TestPeer {
  readonly mspId: string
  readonly disk = memoryDisk()
  ledger!: PeerLedger

  constructor(organization: number) {
    this.mspId = `Org${organization}MSP`
  }

  /** Opens the ledger. An empty state is rebuilt from the disk. */
  async open(state: StateDB = new MemoryStateDB()): Promise<void> {
    const { disk } = this
    const random = seededRandom(1)
    const stored = await BlockFileStore.open({ disk, folder: 'blocks', random, logger })
    const privateStore = new PrivateFileStore(disk, 'private', random)
    this.ledger = await PeerLedger.open({
      channel: 'ch1',
      blocks: stored,
      state,
      privateStore,
      clock: new ManualClock(),
      logger,
    })
  }

  async simulate({ client, steps, value = '' }: Recorded) {
    const sets: PrivateWriteSet[] = []
    const chaincode = await new InlineRuntime(this.mspId).load('kv', object(kv))
    const channel = {
      name: 'ch1',
      config: fakeConfig(['Org1MSP', 'Org2MSP']),
      view: () => this.ledger.snapshot(),
      hasTransaction: () => false,
      chaincode: () => chaincode,
      distribute: async (_txId: string, written: readonly PrivateWriteSet[]) => void sets.push(...written),
    }
    const signer = { mspId: this.mspId, identity: Uint8Array.of(1), sign: () => Uint8Array.of(2) }
    const endorser = new Endorser(
      signer,
      fakeProvider,
      { clock: new ManualClock(NOW), metrics: noMetrics },
      { channel: () => channel },
    )
    const proposal = {
      channel: 'ch1',
      chaincode: 'kv',
      args: steps,
      creator: identityBytes(`Org${client}MSP`),
      transient: { value: Buffer.from(value) },
    }
    const response = await endorser.processProposal(signedProposal(proposal)).catch((error) => {
      expect(error.code).toBe('PRIVATE_DATA_UNAVAILABLE')
      return ProposalResponse.decode(ProposalResponse.encode({ response: { status: 500, message: error.message } }))
    })
    return { response, sets }
  }

  /** Commits a block with those of its write sets whose collections this peer is a member of. */
  async commit(block: Block, sets: readonly BlockWriteSet[]): Promise<void> {
    const { ledger } = this
    if (block.number === 0) return void (await ledger.commitGenesis(block))
    const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
    const collections = await Promise.all(sets.map((set) => readCollection(ledger.state, set.namespace, set.collection)))
    await ledger.privateData.prepare(block, flags, async () =>
      sets.filter((_, i) => collections[i]!.members.includes(this.mspId)),
    )
    await ledger.commit({ block, flags, updates: await replay(block, ledger.state) })
    await this.gaps()
  }

  /** Returns the number of missing values of each collection, after checking it against the hashes and the values. */
  async gaps(): Promise<number[]> {
    const { state } = this.ledger
    const size = async (namespace: string) => (await firstPage(state.range(namespace, '', ''), 100)).length
    const gaps: number[] = []
    for (const collection of COLLECTIONS) {
      gaps.push((await size(hashedNamespace('kv', collection))) - (await size(privateNamespace('kv', collection))))
      expect(await missingValues(state, { namespace: 'kv', collection })).toBe(gaps.at(-1))
    }
    return gaps
  }

  async missing(collection: string): Promise<string[]> {
    const found: string[] = []
    for await (const set of this.ledger.privateData.missing('kv', collection)) found.push(`${set.blockNumber}:${set.txNumber}`)
    return found
  }

  async delivered(): Promise<string[]> {
    const sets = await Promise.all(blocks.map(({ number }) => this.ledger.privateData.get(number)))
    return sets.flatMap((ofBlock, block) =>
      ofBlock.map((set) => `${block}:${set.txNumber} ${set.collection} ${Buffer.from(set.rwset).toString('hex')}`),
    )
  }

  async hasBytes(text: string): Promise<boolean> {
    for (const name of await this.disk.list('private')) {
      const file = await this.disk.open(`private/${name}`)
      if (Buffer.from(await file.read(0, file.size)).includes(text)) return true
    }
    return false
  }
}

describe('the private data of a recorded Fabric network', () => {
  const peers = [new TestPeer(1), new TestPeer(2)] as const
  const [one, two] = peers
  /** The write sets that the simulations produced, by block. */
  const written = new Map<number, BlockWriteSet[]>(blocks.map(({ number }) => [number, []]))
  const different: string[] = []
  let compared = 0

  const fabricDelivered = (peer: number) =>
    delivered
      .filter((each) => each.peer === peer && each.client === 1)
      .map(({ block, tx = 0, collection, rwset }) => `${block}:${tx} ${collection} ${rwset}`)

  async function check(recorded: Recorded & { block?: number; tx?: number }): Promise<void> {
    const { block, tx = 0, note, answer, error } = recorded
    const { response, sets } = await peers[recorded.peers[0]! - 1]!.simulate(recorded)
    const { message, payload } = response.response!
    const action = block === undefined ? undefined : blocks[block]!.envelope(tx).transaction.actions[0]!
    // Fabric's messages have a prefix with the transaction ID, and misspell one word.
    const isSame =
      error === undefined
        ? message === '' &&
          Buffer.from(payload).toString() === answer &&
          (action === undefined || Buffer.from(action.results).equals(actionOf(response).results))
        : message !== '' &&
          error.replace('unsuppored', 'unsupported').endsWith(message.replace(/^cannot read collection .*?: /, ''))
    if (!isSame) different.push(`${block}:${tx} ${note}: ${message || Buffer.from(payload)}`)
    // An endorser sends nothing to another organization's implicit collection.
    const sent = sets.filter(({ collection }) =>
      [undefined, `Org${recorded.peers[0]}MSP`].includes(implicitCollectionOwner(collection)),
    )
    if (block !== undefined) written.get(block)!.push(...sent.map((set) => ({ ...set, txNumber: tx })))
    compared++
  }

  beforeAll(async () => {
    for (const { namespace, collection, block, tx = 0, rwset } of delivered)
      if (namespace === '_lifecycle')
        written.get(block)!.push({ namespace, collection, txNumber: tx, rwset: Buffer.from(rwset, 'hex') })
    for (const peer of peers) await peer.open()
    for (const block of blocks) {
      for (const peer of peers) await peer.commit(block, written.get(block.number)!)
      // This block makes Org2 a member of `org1only`.
      if (block.number === 32) {
        expect(await two.missing('org1only')).toEqual(['5:3'])
        const sets = (await one.ledger.privateData.get(5)).map((set) => ({ ...set, blockNumber: 5 }))
        const forged = {
          ...sets.find(({ txNumber }) => txNumber === 3)!,
          rwset: KVRWSet.encode({ writes: [{ key: 'a', value: Buffer.from('forged') }] }),
        }
        expect(await two.ledger.privateData.restore([forged, { ...forged, rwset: Uint8Array.of(0xff) }])).toEqual({
          restored: 0,
          mismatched: 2,
        })
        expect(await two.ledger.privateData.restore(sets)).toEqual({ restored: 1, mismatched: 0 })
      }
      for (const recorded of [...transactions, ...answers])
        if (recorded.simulatedAfterBlock === block.number) await check(recorded)
    }
  })

  it('gives the read-write sets, answers and errors that Fabric gave, but no empty range for values that it lacks', () => {
    expect(different).toEqual([expect.stringContaining(`range at a peer that is no member: ${NOT_AVAILABLE}`)])
    expect(compared).toBe(transactions.length + answers.length)
    expect(compared).toBeGreaterThan(90)
  })

  it("encodes a collection as Fabric's peer command does", async () => {
    const policy = "OR('Org1MSP.member','Org2MSP.member')"
    const [short] = collectionConfigs([
      { name: 'short', policy, maxPeerCount: 3, blockToLive: 3, memberOnlyRead: true, memberOnlyWrite: true },
    ])
    const committed = (await readDefinition(one.ledger.state, 'kv'))!.collections.find(({ name }) => name === 'short')!
    expect(StaticCollectionConfig.encode(short!)).toEqual(StaticCollectionConfig.encode(committed))
  })

  it('delivers the write sets that Fabric delivered: before erasure, after it, and after a rebuild of the state', async () => {
    // Unlike Fabric's, a peer does not reconcile the write sets of invalid transactions.
    const expected = [fabricDelivered(1), fabricDelivered(2).filter((line) => !line.startsWith('5:4 '))]
    const stillDelivers = async () => expect(await Promise.all(peers.map((peer) => peer.delivered()))).toEqual(expected)
    const hex = (value: string) => Buffer.from(value).toString('hex')
    const gone = transactions.flatMap(({ value }) =>
      value === undefined || delivered.some(({ rwset }) => rwset.includes(hex(value))) ? [] : value,
    )
    const stored = async () => (await Promise.all(gone.map((value) => one.hasBytes(value)))).filter(Boolean).length
    await stillDelivers()
    expect(await stored()).toBeGreaterThan(10)
    for (const peer of peers) await peer.ledger.privateData.stop()
    await stillDelivers()
    expect(await stored()).toBe(0)
    for (const peer of peers) {
      await peer.ledger.blocks.close()
      await peer.open()
    }
    await stillDelivers()
    for (const collection of COLLECTIONS) expect(await one.missing(collection)).toEqual([])
    expect(await one.gaps()).toEqual([0, 0, 0, 0])
  })

  it('counts the missing values when it opens a state of release 0.5', async () => {
    const old = new TestPeer(1)
    await old.open()
    for (const block of blocks) await old.commit(block, [])
    const { state } = old.ledger
    const expected = await old.gaps()
    const keys = COLLECTIONS.map((collection) => gapCountKey({ namespace: 'kv', collection }))
    const version = { blockNumber: blocks.length - 1, txNumber: 1000 }
    await state.commit(
      keys.map((key) => indexDelete(key, version)),
      version,
    )
    expect(await old.gaps()).toEqual(expected)
    await old.ledger.blocks.close()
    await old.open(state)
    expect((await state.getMany(INDEX_NAMESPACE, keys)).map((each) => Number(Buffer.from(each!.value).toString()))).toEqual(
      expected,
    )
    expect(Math.max(...expected)).toBeGreaterThan(0)
  })

  it('restores no purged key, no expired value and no stale value to a peer that missed everything', async () => {
    const late = new TestPeer(1)
    await late.open()
    for (const block of blocks) await late.commit(block, [])
    expect(await late.ledger.privateData.incompleteCollections()).toContainEqual({ namespace: 'kv', collection: 'shared' })
    await late.ledger.privateData.restore(
      [...written].flatMap(([blockNumber, sets]) => sets.map((set) => ({ ...set, blockNumber }))),
    )
    expect(await late.gaps()).toEqual([0, 0, 0, 0])
    for (const collection of COLLECTIONS) {
      expect(await late.missing(collection)).toEqual([])
      const values = async ({ ledger }: TestPeer) =>
        (await ledger.state.range(privateNamespace('kv', collection), '', '').next(100)).map(({ key, value, version }) => [
          key,
          String(Buffer.from(value)),
          version.blockNumber,
          version.txNumber,
        ])
      expect(await values(late)).toEqual(await values(one))
    }
    const served = await one.delivered()
    expect((await late.delivered()).filter((line) => !line.includes('Org2MSP') && !served.includes(line))).toEqual([])
  })
})
