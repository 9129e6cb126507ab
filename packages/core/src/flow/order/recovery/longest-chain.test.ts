import { beforeAll, expect, it } from 'vitest'
import { plainSigner } from '../../../../test/support/channel/plain-identity.fixture.ts'
import {
  envelope,
  HeldStore,
  settled,
  testEnvironment,
  testGenesis,
  testOrderer,
} from '../../../../test/support/order/ordering.fixture.ts'
import { systemClock } from '../../../adapters/environment/clock.ts'
import { InProcessHub } from '../../../adapters/environment/in-process-transport.ts'
import { Block } from '../../../model/block.ts'
import { SeekContentType, SeekInfo } from '../../../model/messages/orderer.ts'
import { PrunedError } from '../../../ports/block-store.ts'
import { OrderError } from '../errors.ts'
import type { RecoveryRecord } from './channel-recovery.ts'

const { identity } = plainSigner('OrdererMSP', 'orderer', 'orderer0')

/** Extends a chain by one block for each text. */
async function extend(blocks: readonly Block[], texts: string, channel = 'trade'): Promise<readonly Block[]> {
  const store = new HeldStore([...blocks])
  await using orderer = await testOrderer({ name: 'maker', store, options: { channel } })
  for (const text of texts) {
    const ordered = orderer.host.broadcast(await envelope(text, { channel }))
    await settled()
    orderer.consensus.decideAll()
    await ordered
  }
  return store.blocks
}

let common: readonly Block[]
let long: readonly Block[]
let fork: readonly Block[]
beforeAll(async () => {
  common = await extend([testGenesis({ channel: 'trade' })], 'abc')
  long = await extend(common, 'defgh')
  fork = await extend(common, 'xyz')
})

interface Peer {
  readonly blocks: readonly Block[]
  /** The first block that it has not pruned. */
  readonly first?: number
  /** It proves its blocks, and fails when it is asked for their transactions. */
  readonly withholds?: true
}

/** Starts a sole orderer with some blocks among peers, of which those that are undefined do not answer. */
async function start(own: readonly Block[], peers: Record<string, Peer | undefined>, record?: Omit<RecoveryRecord, 'clear'>) {
  const hub = new InProcessHub()
  for (const [name, peer] of Object.entries(peers)) {
    if (peer === undefined) continue
    const { blocks, first = 0, withholds } = peer
    const transport = hub.connect({ name, identity: Buffer.from(name) })
    await transport.start()
    transport.onStream('deliver', 'trade', async function* (_from, request) {
      const { start, stop, contentType } = SeekInfo.decode(request)
      const [from, to] = [start, stop].map((each) => Number(each!.specified?.number ?? blocks.length - 1)) as [number, number]
      if (from < first) throw PrunedError.of(`block ${from}`, first)
      if (withholds && contentType === SeekContentType.BLOCK && from < blocks.length)
        throw new OrderError('ORDER_UNAVAILABLE', 'no')
      for (const block of blocks.slice(from, to + 1)) yield block.encode()
      if (to >= blocks.length) throw new OrderError('ORDER_BLOCK_NOT_FOUND', 'not yet', { height: blocks.length })
    })
  }
  const transport = hub.connect({ name: 'orderer0', identity })
  await transport.start()
  const environment = { ...testEnvironment(transport), clock: systemClock }
  const recovery = record && { ...record, clear: async () => {} }
  return testOrderer({ store: new HeldStore([...own]), options: { environment, recovery, peers: () => Object.keys(peers) } })
}

const recovering = { isRestored: false, lost: [] }
const diverged = (block: number) => ({ code: 'ORDER_CHAIN_DIVERGED', message: expect.stringContaining(`--set-aside ${block}\``) })

it('fetches the longest chain into an empty ledger', async () => {
  await using orderer = await start(common.slice(0, 1), { short: { blocks: common }, long: { blocks: long } })
  expect(orderer.host.status()).toMatchObject({ height: long.length, notReadyReason: undefined, halted: undefined })
})

it('ignores blocks that the orderers of this channel have not signed', async () => {
  const [next, last] = [long[common.length]!, long.at(-1)!]
  const other = await extend([testGenesis({ channel: 'other' })], 'abcdefgh', 'other')
  const forged = Block.of({ ...next.header, dataHash: last.header.dataHash }, last.data, next.metadata)
  await using orderer = await start(common, {
    forger: { blocks: [...common, forged] },
    boaster: {
      blocks: [...long, Block.of({ ...last.header, number: long.length }, last.data, last.metadata)],
      first: long.length,
    },
    stranger: { blocks: other, first: other.length - 1 },
  })
  expect(orderer.host.status()).toMatchObject({ height: common.length, notReadyReason: undefined, halted: undefined })
})

it.each([
  ['longer', () => ({ blocks: long }), 4],
  ['shorter', () => ({ blocks: long.slice(0, 5) }), 4],
  ['pruned up to the fork', () => ({ blocks: long, first: 5 }), 4],
])('halts at the first block that differs from a chain that is %s', async (_, peer, block) => {
  await using orderer = await start(fork, { peer: peer() }, recovering)
  expect(orderer.host.status()).toMatchObject({ height: fork.length, halted: diverged(block) })
})

it('halts if two peers contradict each other', async () => {
  await using orderer = await start(common, { one: { blocks: long }, other: { blocks: fork } })
  await expect.poll(() => orderer.host.status().halted).toEqual(diverged(4))
})

it('takes nothing from a lost peer that contradicts another', async () => {
  await using orderer = await start(common, { gone: { blocks: long }, peer: { blocks: fork } }, { ...recovering, lost: ['gone'] })
  expect(orderer.host.status()).toMatchObject({ notReadyReason: undefined, halted: undefined })
  expect(orderer.host.tip.headerHash).toEqual(fork.at(-1)!.hash())
})

it('keeps ordering beside a contradicting peer if it has lost nothing', async () => {
  await using orderer = await start(long, { peer: { blocks: fork } })
  expect(orderer.host.status()).toMatchObject({ notReadyReason: undefined, halted: undefined })
})

it.each<[string, () => Peer | undefined, string]>([
  ['does not answer', () => undefined, 'peer, which does not answer'],
  ['has pruned the next block', () => ({ blocks: long, first: 7 }), 'peer, which has block 8 but has pruned'],
  ['proves a block and withholds it', () => ({ blocks: long, withholds: true }), 'peer, which has block 4'],
])('waits for a peer that %s', async (_, peer, reason) => {
  await using orderer = await start(common, { peer: peer() }, recovering)
  expect(orderer.host.status()).toMatchObject({ notReadyReason: expect.stringContaining(reason), halted: undefined })
  await expect(orderer.host.broadcast(await envelope('fork'))).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
})
