import type { BlockVerdict, VerificationResult, VerifyBlockOptions } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { Chain, type ChainHost, type OfferResult } from './chain.ts'

const LIMITS = { blocks: 4, bytes: 1 << 20, unchecked: 8 }

/** An in-memory ledger in which a block counts as signed if its first metadata slot says so. `receive` waits for `gate`. */
class Ledger implements ChainHost {
  readonly taken: Block[] = []
  gate: Promise<void> = Promise.resolve()
  examined = 0

  get height(): number {
    return this.taken.length
  }

  async verifyBlock(block: Block, { after, headerOnly = false }: VerifyBlockOptions = {}): Promise<VerificationResult> {
    this.examined++
    const tip = after ?? this.taken.at(-1)
    if (block.number !== (tip === undefined ? 0 : tip.number + 1)) return 'not-next'
    if (block.metadataAt(0)[0] !== 1 || (!headerOnly && !block.hasDataHash())) return 'bad'
    return Buffer.compare(block.header.previousHash, tip?.hash() ?? new Uint8Array(0)) === 0 ? 'good' : 'forked'
  }

  async receive(block: Block): Promise<BlockVerdict> {
    await this.gate
    this.taken.push(block)
    return 'accepted'
  }

  async block(number: number): Promise<Block | undefined> {
    return this.taken[number]
  }

  reportFork(): void {}
}

function blocks(count: number, salt = 0, from: readonly Block[] = []): Block[] {
  const chain = [...from]
  while (chain.length < count) {
    const block = Block.create(chain.length, chain.at(-1)?.hash() ?? new Uint8Array(0), [Uint8Array.of(salt, chain.length)])
    chain.push(block.withMetadata({ 0: Uint8Array.of(1) }))
  }
  return chain
}

function setUp() {
  const ledger = new Ledger()
  const forks: [number, number][] = []
  const accepted: number[] = []
  const ended: string[] = []
  const chain = new Chain({
    host: ledger,
    limits: LIMITS,
    logger: silentLogger,
    onAccepted: (block) => accepted.push(block.number),
    onFork: async (held, other) => {
      forks.push([held.number, other.number])
    },
    onEnded: () => ended.push('ended'),
    flush: () => Promise.resolve(),
  })
  return { ledger, chain, forks, accepted, ended }
}

const settle = async (): Promise<void> => {
  for (let i = 0; i < 20; i++) await new Promise(setImmediate)
}

it('accepts each block once and in order, and classifies the others', async () => {
  const { ledger, chain } = setUp()
  const all = blocks(4)
  expect(await chain.offer(all[1]!, 'a')).toBe('ahead')
  expect(await chain.offer(all[0]!, 'a')).toBe('accepted')
  expect(await chain.offer(all[0]!, 'b')).toBe('known')
  expect(await chain.offer(all[1]!.withMetadata({ 0: Uint8Array.of(2) }), 'b')).toBe('refused')
  expect(await chain.offer(all[1]!, 'a')).toBe('accepted')
  await settle()
  expect(ledger.taken.map(({ number }) => number)).toEqual([0, 1])
})

it('accepts a block once when several sources offer it concurrently', async () => {
  const { chain, accepted } = setUp()
  const [genesis, first] = blocks(2) as [Block, Block]
  await chain.offer(genesis, 'a')
  // Another orderer's copy has the same header but different signature bytes.
  const copy = first.withMetadata({ 0: Uint8Array.of(1, 7) })
  const outcomes = await Promise.all([chain.offer(first, 'a'), chain.offer(copy, 'b'), chain.offer(first, 'c')])
  expect(outcomes.sort()).toEqual(['accepted', 'known', 'known'])
  expect(accepted).toEqual([0, 1])
})

it('verifies ahead up to the queue limit while the peer has no room, and resumes when it has', async () => {
  const { ledger, chain } = setUp()
  let open = (): void => {}
  ledger.gate = new Promise((resolve) => {
    open = resolve
  })
  const all = blocks(8)
  const outcomes: OfferResult[] = []
  for (const block of all.slice(0, 6)) outcomes.push(await chain.offer(block, 'a'))
  expect(outcomes).toEqual(['accepted', 'accepted', 'accepted', 'accepted', 'full', 'ahead'])
  const patient = chain.offer(all[4]!, 'a', true)
  open()
  expect(await patient).toBe('accepted')
  await settle()
  expect(ledger.height).toBe(5)
})

it('treats a conflicting block as a fork if it is signed, and as a forgery if not', async () => {
  const { chain, forks, ledger } = setUp()
  const all = blocks(4)
  for (const block of all) await chain.offer(block, 'a')
  await settle()
  const other = blocks(3, 9, all.slice(0, 2))[2]!
  expect(await chain.offer(other.withMetadata({ 0: Uint8Array.of(0) }), 'b')).toBe('refused')
  expect(forks).toEqual([])
  expect(await chain.offer(other, 'b')).toBe('forked')
  expect(forks).toEqual([[2, 2]])
  expect(ledger.height).toBe(4)
})

it('treats a signed block that does not continue the chain as a fork', async () => {
  const { chain, forks } = setUp()
  const all = blocks(3)
  for (const block of all) await chain.offer(block, 'a')
  await settle()
  const elsewhere = blocks(4, 5)[3]!
  expect(await chain.offer(elsewhere, 'b')).toBe('forked')
  expect(forks).toEqual([[2, 3]])
})

it('verifies a header without queuing anything', async () => {
  const { chain, forks, accepted } = setUp()
  const all = blocks(4)
  const header = (block: Block): Block => Block.of(block.header, [], block.metadata)
  for (const block of all.slice(0, 3)) await chain.offer(block, 'a')
  await settle()
  expect(await chain.offerHeader(header(all[3]!))).toBe('wanted')
  expect(await chain.offerHeader(header(all[3]!.withMetadata({ 0: Uint8Array.of(0) })))).toBe('refused')
  expect(await chain.offerHeader(header(all[1]!))).toBe('known')
  expect(await chain.offerHeader(header(blocks(6)[5]!))).toBe('ahead')
  expect(accepted).toEqual([0, 1, 2])
  // A conflicting signed header makes the full block worth fetching, but is not evidence: it may belong to another
  // channel.
  const others = [blocks(3, 9, all.slice(0, 2))[2]!, blocks(4, 9)[3]!]
  for (const other of others) expect(await chain.offerHeader(header(other))).toBe('wanted')
  expect(forks).toEqual([])
  for (const other of others) expect(await chain.offer(other, 'b')).toBe('forked')
  expect(forks).toEqual([
    [2, 2],
    [2, 3],
  ])
})

it('reuses an early verification that passed, and repeats one that did not', async () => {
  const { chain, ledger } = setUp()
  const all = blocks(5)
  await chain.offer(all[0]!, 'a')
  for (let i = 2; i < 5; i++) chain.prepare(all[i]!, all[i - 1]!)
  const before = ledger.examined
  for (const block of all.slice(1)) expect(await chain.offer(block, 'a', true)).toBe('accepted')
  // Only the block that was not prepared is verified.
  expect(ledger.examined).toBe(before + 1)
  const [sixth, other] = [blocks(6, 0, all)[5]!, blocks(5, 3)[4]!]
  chain.prepare(sixth, other)
  expect(await chain.offer(sixth, 'a')).toBe('accepted')
})

it('continues at the peer’s height after the peer got blocks from another source', async () => {
  const { chain, ledger } = setUp()
  const all = blocks(4)
  await chain.offer(all[0]!, 'a')
  await settle()
  ledger.taken.push(all[1]!, all[2]!)
  expect(chain.next).toBe(3)
  expect(await chain.offer(all[3]!, 'a')).toBe('accepted')
})

it('accepts and commits nothing after it has stopped', async () => {
  const { chain, ledger } = setUp()
  const all = blocks(2)
  await chain.offer(all[0]!, 'a')
  await chain.stop()
  const { height } = ledger
  expect(await chain.offer(all[1]!, 'a')).toBe('stopped')
  expect(ledger.height).toBe(height)
  await chain.advance()
})

it.each(['verifyBlock', 'receive'] as const)('stops once when the peer’s %s fails', async (what) => {
  const { chain, ledger, ended } = setUp()
  const all = blocks(3)
  await chain.offer(all[0]!, 'a')
  await settle()
  ledger[what] = async () => {
    throw new Error('halted')
  }
  await chain.offer(all[1]!, 'a')
  await settle()
  expect(await chain.offer(all[2]!, 'a')).toBe('stopped')
  expect(ended).toEqual(['ended'])
})

it('bounds the header cache when old blocks are replayed', async () => {
  const { ledger, chain } = setUp()
  const all = blocks(2_000)
  ledger.taken.push(...all)
  for (const block of all) expect(await chain.offer(block, 'a')).toBe('known')
  const { headers } = chain as unknown as { readonly headers: ReadonlyMap<number, Uint8Array> }
  expect(headers.size).toBeLessThanOrEqual(512)
})

it('stops while a verification waits for a config block that will never commit', async () => {
  const { ledger, chain } = setUp()
  const gate = Promise.withResolvers<void>()
  ledger.gate = gate.promise
  const all = blocks(3)
  for (const block of all.slice(0, 2)) expect(await chain.offer(block, 'a')).toBe('accepted')
  // Like a real peer, verify the block after a config block only once that has committed.
  ledger.verifyBlock = () => new Promise(() => {})
  const taking = chain.offer(all[2]!, 'a')
  await settle()
  const stopping = chain.stop()
  gate.resolve()
  await stopping
  expect(await taking).toBe('stopped')
  expect(ledger.taken).toHaveLength(1)
})
