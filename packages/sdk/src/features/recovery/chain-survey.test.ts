import { once } from 'node:events'
import { PrunedError } from '@heddle/api/block-store'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { CATCH_UP_SOURCE_TIMEOUT_MS, CATCH_UP_TIMEOUTS_PER_ORGANIZATION } from '@heddle/api/internal/ordering/limits'
import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import { Block } from '@heddle/api/ledger'
import { SeekContentType, SeekInfo } from '@heddle/api/model'
import type { Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { systemClock } from '@heddle/api/utilities'
import { beforeAll, describe, expect, it } from 'vitest'
import { plainSigner } from '../../../../core/test/support/channel/plain-identity.fixture.ts'
import {
  envelope,
  HeldStore,
  ScriptedConsensus,
  settled,
  testEnvironment,
  testGenesis,
  testOrderer,
} from '../../../../core/test/support/order/ordering.fixture.ts'
import type { RecoveryRecord } from './recovery-record.ts'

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
  readonly isRecovering?: true
  /** It says that it lacks the blocks before `first`, instead of saying that it has pruned them. */
  readonly deniesPruning?: true
  /** It begins no answer. */
  readonly hangs?: true
  /** Is called for each request, which fails if it returns false. */
  readonly answers?: () => boolean
  /** If set, it proves its blocks, and calls this instead of answering when it is asked for their transactions. */
  readonly onStall?: () => void
}

/** Starts a sole orderer with some blocks among peers, of which those that are undefined do not answer. */
async function start(
  own: readonly Block[],
  peers: Record<string, Peer | undefined>,
  record?: Omit<RecoveryRecord, 'clear'>,
  { clock = systemClock, generationOf }: { clock?: Clock; generationOf?: Consenter['generationOf'] } = {},
) {
  const hub = new InProcessHub()
  for (const [name, peer] of Object.entries(peers)) {
    if (peer === undefined) continue
    const transport = hub.connect({ name, identity: Buffer.from(name) })
    await transport.start()
    transport.onStream('deliver', 'trade', async function* (_from, request, signal) {
      const { blocks, first = 0, withholds, onStall, answers, isRecovering, deniesPruning, hangs } = peers[name]!
      if (hangs) await once(signal, 'abort')
      if (answers?.() === false) throw new OrderError('ORDER_UNAVAILABLE', 'not yet')
      const { start, stop, contentType } = SeekInfo.decode(request)
      const [from, to] = [start, stop].map((each) => Number(each!.specified?.number ?? blocks.length - 1)) as [number, number]
      if (from < first)
        throw deniesPruning ? new OrderError('ORDER_BLOCK_NOT_FOUND', 'no') : PrunedError.of(`block ${from}`, first)
      if (withholds && contentType === SeekContentType.BLOCK && from < blocks.length)
        throw new OrderError('ORDER_UNAVAILABLE', 'no')
      if (onStall && contentType === SeekContentType.BLOCK && from < blocks.length) {
        onStall()
        await once(signal, 'abort')
      }
      for (const block of blocks.slice(from, to + 1)) yield block.encode()
      if (to >= blocks.length) throw new OrderError('ORDER_BLOCK_NOT_FOUND', 'not yet', { height: blocks.length, isRecovering })
    })
  }
  const transport = hub.connect({ name: 'orderer0', identity })
  await transport.start()
  const environment = { ...testEnvironment(transport), clock }
  const recovery = record && { ...record, clear: async () => {} }
  const identityOf = (node: string) => plainSigner(node.split('.')[1] ?? 'Org1MSP', 'peer', node).identity
  const consenter = Object.assign(new ScriptedConsensus(), generationOf && { generationOf })
  const members = generationOf && ['orderer0', 'orderer1']
  return testOrderer({
    ...(members && { members }),
    store: new HeldStore([...own]),
    options: { environment, recovery, identityOf, consenter, peers: () => Object.keys(peers) },
  })
}

const recovering = { isRestored: false, lost: [] }
const diverged = (block: number) => ({ code: 'ORDER_CHAIN_DIVERGED', message: expect.stringContaining(`from block ${block} on`) })

it('fetches the longest chain into an empty ledger', async () => {
  await using orderer = await start(common.slice(0, 1), { short: { blocks: common }, long: { blocks: long } })
  expect(orderer.host.status()).toMatchObject({ height: long.length, notReadyReason: undefined, halted: undefined })
})

it('asks again those that agreed while another was silent, since they may have got its blocks before it lost them', async () => {
  let isUp = false
  const peers = { early: { blocks: common }, late: { blocks: common.slice(0, 1), answers: () => isUp } }
  await using orderer = await start(common, peers, recovering)
  expect(orderer.host.status().recovery).toMatchObject({ waitingFor: ['late'] })
  peers.early = { blocks: long }
  isUp = true
  await expect.poll(() => orderer.host.status().notReadyReason).toBeUndefined()
  expect(orderer.host.height).toBe(long.length)
})

it('ends although a node that is given up answers, and asks each only a few times', async () => {
  let requests = 0
  const peer = { blocks: long, answers: () => ++requests < 100 }
  await using orderer = await start(common, { gone: peer, peer }, { ...recovering, lost: ['gone'] })
  expect(orderer.host.status()).toMatchObject({ height: long.length, notReadyReason: undefined })
  expect(requests).toBeLessThan(20)
})

it('ends although the chain grows whenever a node is asked', async () => {
  const growing = await extend(common, Array.from({ length: 60 }, (_, i) => String.fromCharCode(0x100 + i)).join(''))
  const peers: Record<string, Peer> = {}
  const grow = (): boolean => {
    peers.peer = { blocks: growing.slice(0, (peers.peer?.blocks.length ?? common.length) + 1), answers: grow }
    return true
  }
  grow()
  await using orderer = await start(common, peers, recovering)
  expect(orderer.host.status().notReadyReason).toBeUndefined()
  expect(orderer.host.height).toBeLessThan(growing.length)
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

it('gives a member no more time to stall because it lists more peers', async () => {
  const clock = new ManualClock()
  let stalls = 0
  const onStall = (): void => {
    stalls++
    setImmediate(() => clock.advance(CATCH_UP_SOURCE_TIMEOUT_MS))
  }
  const hostile = Array.from({ length: 8 }, (_, i) => [`peer${i}.Hostile`, { blocks: long, onStall }])
  await using orderer = await start(common, { ...Object.fromEntries(hostile), honest: { blocks: long } }, recovering, { clock })
  await expect.poll(() => orderer.host.status()).toMatchObject({ height: long.length, notReadyReason: undefined })
  expect(stalls).toBe(CATCH_UP_TIMEOUTS_PER_ORGANIZATION)
})

it('gives its only source more time after each pull that brought no block', async () => {
  const clock = new ManualClock()
  const waits: number[] = []
  let since: number | undefined
  const onStall = (): void => {
    if (since !== undefined) waits.push(Math.floor((clock.monotonic() - since) / CATCH_UP_SOURCE_TIMEOUT_MS))
    since = clock.monotonic()
  }
  const starting = start(common, { slow: { blocks: long, onStall } }, recovering, { clock })
  while (waits.length < 3) {
    await settled()
    clock.advance(CATCH_UP_SOURCE_TIMEOUT_MS / 10)
  }
  await using _ = await starting
  expect(waits).toEqual([1, 2, 4])
})

it('fetches from its own organization first', async () => {
  await using orderer = await start(common, { foreign: { blocks: fork }, 'own.OrdererMSP': { blocks: long } }, recovering)
  await expect.poll(() => orderer.host.status().halted).toEqual(diverged(4))
  expect(orderer.host.tip.headerHash).toEqual(long.at(-1)!.hash())
})

describe('an orderer that starts beside another chain', () => {
  /** Only the first block of `fork` shows its recovery, as if the channel had migrated after it. */
  const generationOf: Consenter['generationOf'] = (_, tip) => (Buffer.compare(tip.headerHash, fork[4]!.hash()) === 0 ? 2 : 1)

  it.each([5, 9])('halts once a node shows that a recovery has replaced the last of its %i blocks', async (height) => {
    let isUp = false
    await using orderer = await start(
      long.slice(0, height),
      { 'own.OrdererMSP': { blocks: fork, answers: () => isUp } },
      undefined,
      {
        generationOf,
      },
    )
    isUp = true
    await expect.poll(() => orderer.host.status().halted).toEqual(diverged(4))
  })

  it.each([
    ['the blocks that its own recovery has replaced', () => [fork.slice(0, 5), { 'own.OrdererMSP': { blocks: long } }] as const],
    ["another organization's peer, whose recovery may have been undone", () => [long, { foreign: { blocks: fork } }] as const],
    ['an orderer that is still recovering', () => [long, { orderer1: { blocks: fork, isRecovering: true } }] as const],
  ])('is not halted by %s', async (_, setup) => {
    const [own, peers] = setup()
    // A peer that is down is asked again only after the other one's answer has been judged.
    let asked = 0
    const down = { blocks: long, answers: () => ++asked < 0 }
    await using orderer = await start(own, { ...peers, 'down.OrdererMSP': down }, undefined, { generationOf })
    await expect.poll(() => asked).toBeGreaterThan(2)
    expect(orderer.host.status().halted).toBeUndefined()
  })
})

it('waits for a pruned peer that is ahead of a sole orderer, since a peer that agrees may have been rolled back with it', async () => {
  await using orderer = await start(common, { pruned: { blocks: long, first: 8 }, peer: { blocks: common } })
  expect(orderer.host.status().notReadyReason).toContain('has pruned')
})

describe('an orderer among others that knows of no loss', () => {
  const BEHIND = 'a peer has blocks that this orderer lacks'
  const options = { generationOf: () => undefined }
  const pruned = (): Peer => ({ blocks: long, first: 8 })
  const down = (): Peer => ({ blocks: common, answers: () => false })

  it('takes a later block for that of a pruned peer, whatever that peer says', async () => {
    const peers = { liar: { ...pruned(), deniesPruning: true } as Peer, honest: down() }
    await using orderer = await start(common, peers, undefined, options)
    await expect.poll(() => orderer.host.status().notReadyReason).toBe(BEHIND)
    peers.honest = { blocks: common }
    await expect.poll(() => orderer.host.status().notReadyReason).toBeUndefined()
  })

  it('goes on once the pruned peer itself agrees', async () => {
    const peers = { peer: pruned() }
    await using orderer = await start(common, peers, undefined, options)
    await expect.poll(() => orderer.host.status().notReadyReason).toBe(BEHIND)
    peers.peer = { blocks: common }
    await expect.poll(() => orderer.host.status().notReadyReason).toBeUndefined()
  })

  it('does not let an earlier answer of a silent peer outweigh a pruned one', async () => {
    let asked = 0
    const peers = { lagging: { blocks: common, answers: () => ++asked <= 2 }, late: down() }
    await using orderer = await start(common, peers, undefined, options)
    await expect.poll(() => asked).toBe(2)
    peers.late = pruned()
    const reasonAfterClaim = () => {
      void orderer.host.deliver(common.length)
      return orderer.host.status().notReadyReason
    }
    await expect.poll(reasonAfterClaim).toBe(BEHIND)
  })

  it('yields to a proof while another peer has yet to answer', async () => {
    const peers = { slow: { blocks: common, hangs: true }, honest: { blocks: long } } as const
    await using orderer = await start(common, peers, undefined, { ...options, clock: new ManualClock() })
    await expect.poll(() => orderer.host.status().notReadyReason).toBe(BEHIND)
  })
})
