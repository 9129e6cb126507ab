import { Block } from '@heddle/api/ledger'
import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import type { FrameStream } from '../network.ts'
import { PullAnswer, PullRequest } from '../wire/messages.ts'
import { BlockAssembler, type PulledBlocks, PullServer, pullFrom } from './pull-protocol.ts'

const CHAIN: Block[] = []
for (const bytes of [100, 200, 50_000, 50_000, 3_000, 500_000, 100])
  CHAIN.push(Block.create(CHAIN.length, CHAIN.at(-1)?.hash() ?? new Uint8Array(0), [new Uint8Array(bytes).fill(bytes % 256)]))

/** An in-memory stream. If it is `stuck`, the other side does not read and sends never complete. */
class Pipe implements FrameStream {
  readonly sent: Uint8Array[] = []
  /** The size of each write. */
  readonly together: number[] = []
  other: Pipe | undefined
  stuck = false
  private ended = false
  aborted = false
  private waiting: (() => void)[] = []

  static pair(): [Pipe, Pipe] {
    const [a, b] = [new Pipe(), new Pipe()]
    a.other = b
    b.other = a
    return [a, b]
  }

  async send(...frames: Uint8Array[]): Promise<void> {
    while (this.stuck && !this.aborted) await new Promise<void>((resolve) => this.waiting.push(resolve))
    if (this.aborted) throw new Error('the stream is broken')
    this.together.push(frames.reduce((sum, { length }) => sum + length, 0))
    this.sent.push(...frames)
    this.other!.wake()
  }

  async *frames(): AsyncGenerator<Uint8Array, void, undefined> {
    const { other } = this
    for (let at = 0; ; ) {
      if (at < other!.sent.length) yield other!.sent[at++]!
      else if (other!.ended || this.aborted || other!.aborted) return
      else await new Promise<void>((resolve) => this.waiting.push(resolve))
    }
  }

  end(): void {
    this.ended = true
    this.other!.wake()
  }

  abort(): void {
    this.aborted = true
    this.wake()
    this.other!.wake()
  }

  private wake(): void {
    for (const resolve of this.waiting.splice(0)) resolve()
  }
}

function setUp(chain = CHAIN) {
  const clock = manualClock()
  const server = new PullServer({
    mayRead: (peer, channel) => peer !== 'outsider' && channel === 'main',
    mspOf: (peer) => (peer === 'foreign' ? 'Org2MSP' : 'Org1MSP'),
    block: async (_channel, number) => chain[number],
    maxBytes: 200_000,
    most: 3,
    maxConcurrentPerPeer: 2,
    clock,
    timeout: 10_000,
    sent: () => {},
  })
  const pull = (
    peer: string,
    about: { from: number; count: number; offset?: number; channel?: string },
  ): Promise<PulledBlocks> => {
    const [mine, theirs] = Pipe.pair()
    void server.serve(peer, theirs)
    const { from, count, offset = 0, channel = 'main' } = about
    return pullFrom(mine, channel, { from, count, offset, bytes: 200_000 })
  }
  return { clock, server, pull }
}

const numbers = (answer: PulledBlocks): number[] => (answer.kind === 'blocks' ? answer.blocks.map(({ number }) => number) : [])

describe('a pull response', () => {
  it('contains the requested blocks that exist and fit', async () => {
    const { pull } = setUp()
    expect(numbers(await pull('a', { from: 0, count: 3 }))).toEqual([0, 1, 2])
    expect(numbers(await pull('a', { from: 1, count: 100 }))).toEqual([1, 2, 3, 4])
    expect(numbers(await pull('a', { from: 6, count: 5 }))).toEqual([6])
    await expect(pull('a', { from: 7, count: 1 })).rejects.toMatchObject({ code: 'GOSSIP_REFUSED' })
  })

  it('carries a large block in chunks, even if it is committed between two of them', async () => {
    const chain = [...CHAIN]
    const { pull } = setUp(chain)
    const whole = CHAIN[5]!.encode()
    const chunks: Uint8Array[] = []
    for (let offset = 0; offset < whole.length; ) {
      const answer = await pull('a', { from: 5, count: 1, offset })
      if (answer.kind !== 'part') return expect.unreachable()
      expect(answer.total).toBe(whole.length)
      chunks.push(answer.bytes)
      offset += answer.bytes.length
      chain[5] = CHAIN[5]!.withMetadata({ 2: Uint8Array.of(0), 4: new Uint8Array(34) })
    }
    expect(chunks.length).toBe(3)
    expect(Buffer.concat(chunks).equals(whole)).toBe(true)
    await expect(pull('a', { from: 5, count: 1, offset: whole.length })).rejects.toMatchObject({ code: 'GOSSIP_REFUSED' })
  })

  it('yields the blocks that arrived before an interruption or timeout', async () => {
    const answering = (blocks: readonly Block[]): Promise<PulledBlocks> => {
      const [stream] = Pipe.pair()
      stream.frames = async function* () {
        for (const block of blocks) yield PullAnswer.encode({ block: block.encode() })
        throw new Error('the stream was reset')
      }
      return pullFrom(stream, 'main', { from: 0, count: 5, offset: 0, bytes: 200_000 })
    }
    const answer = await answering(CHAIN.slice(0, 2))
    expect(numbers(answer)).toEqual([0, 1])
    expect(answer).toMatchObject({ broken: true })
    await expect(answering([])).rejects.toThrow('reset')
    // A protocol violation is still reported.
    await expect(answering([CHAIN[0]!, CHAIN[2]!])).rejects.toMatchObject({ code: 'GOSSIP_BAD_MESSAGE' })
  })

  it('is sent in batches of several blocks', async () => {
    const { server } = setUp()
    const [mine, theirs] = Pipe.pair()
    await mine.send(PullRequest.encode({ channel: 'main', from: 0, count: 5, maxBytes: 200_000 }))
    await server.serve('a', theirs)
    expect(theirs.sent.map((frame) => Block.decode(PullAnswer.decode(frame).block).number)).toEqual([0, 1, 2, 3, 4])
    expect(theirs.together.length).toBe(2)
    expect(Math.max(...theirs.together)).toBeLessThan(64 * 1024)
  })

  it('does not reveal channels that the peer may not read', async () => {
    const { pull } = setUp()
    await expect(pull('outsider', { from: 0, count: 1 })).rejects.toThrow('no such channel')
    await expect(pull('a', { from: 0, count: 1, channel: 'other' })).rejects.toThrow('no such channel')
  })
})

describe('a hostile response', () => {
  const BAD_MESSAGE = { code: 'GOSSIP_BAD_MESSAGE' }
  /** Appends an unknown field. */
  const padded = (bytes: Uint8Array): Uint8Array =>
    Buffer.concat([bytes, Buffer.of(0x7a, 0x80, 0x80, 0x40), Buffer.alloc(1 << 20)])
  const answering = (...frames: Uint8Array[]): Promise<PulledBlocks> => {
    const [stream] = Pipe.pair()
    stream.frames = async function* () {
      yield* frames
    }
    return pullFrom(stream, 'main', { from: 0, count: 5, offset: 0, bytes: 2 << 20 })
  }

  it('cannot have a chunk that is tiny, unless it is the last', async () => {
    await expect(answering(PullAnswer.encode({ part: Uint8Array.of(1), total: 1e8 }))).rejects.toMatchObject(BAD_MESSAGE)
    expect(await answering(PullAnswer.encode({ part: Uint8Array.of(1), total: 1 }))).toMatchObject({ kind: 'part' })
  })

  it('cannot exceed the window by padding its frames', async () => {
    const frames = CHAIN.slice(0, 3).map((block) => padded(PullAnswer.encode({ block: block.encode() })))
    await expect(answering(...frames)).rejects.toMatchObject(BAD_MESSAGE)
  })

  it('cannot keep padding alive with a block', async () => {
    const bytes = padded(CHAIN[0]!.encode())
    const block = new BlockAssembler(0, 1e8).add(bytes, bytes.length)!
    expect(block.hash()).toEqual(CHAIN[0]!.hash())
    expect(block.data[0]!.buffer.byteLength).toBeLessThan(100_000)
  })

  it('cannot keep a frame alive with a chunk', () => {
    const whole = CHAIN[0]!.encode()
    const frame = Buffer.from(whole)
    const assembler = new BlockAssembler(0, 1e8)
    assembler.add(frame.subarray(0, -1), whole.length)
    frame.fill(0)
    expect(assembler.add(whole.subarray(-1), whole.length)!.hasDataHash()).toBe(true)
  })

  it('cannot consist of empty envelopes, which take far more memory than bytes', async () => {
    const block = Block.of(CHAIN[0]!.header, new Array(100_000).fill(new Uint8Array(0)), []).encode()
    await expect(answering(PullAnswer.encode({ block }))).rejects.toMatchObject(BAD_MESSAGE)
  })

  it('cannot carry another block in its chunks', () => {
    const other = CHAIN[1]!.encode()
    expect(() => new BlockAssembler(0, 1e8).add(other, other.length)).toThrow('block 1 was not requested')
  })
})

describe('the pull server', () => {
  const stuckAt = (server: PullServer, peer: string): { pipe: Pipe; served: Promise<void> } => {
    const [mine, theirs] = Pipe.pair()
    theirs.stuck = true
    void mine.send(PullRequest.encode({ channel: 'main', from: 0, count: 5, maxBytes: 200_000 }))
    return { pipe: theirs, served: server.serve(peer, theirs) }
  }

  it('limits a requester that does not read to its own slots, until they time out', async () => {
    const { server, pull, clock } = setUp()
    const stuck = ['a', 'a', 'a', 'a'].map((peer) => stuckAt(server, peer))
    await new Promise(setImmediate)
    // Its third request was rejected, and it does not read that response either. Other peers are served.
    expect(numbers(await pull('b', { from: 0, count: 1 }))).toEqual([0])
    await expect(pull('a', { from: 0, count: 1 })).rejects.toThrow('busy')
    clock.advance(10_000)
    await Promise.all(stuck.map(({ served }) => served))
    expect(stuck.every(({ pipe }) => pipe.aborted)).toBe(true)
    expect(numbers(await pull('a', { from: 0, count: 1 }))).toEqual([0])
  })

  it('recovers from many stalled requesters within the response timeout', async () => {
    const { server, pull, clock } = setUp()
    const stuck = ['a', 'b', 'c'].map((peer) => stuckAt(server, peer))
    await new Promise(setImmediate)
    await expect(pull('d', { from: 0, count: 1 })).rejects.toThrow('busy')
    clock.advance(10_000)
    await Promise.all(stuck.map(({ served }) => served))
    expect(numbers(await pull('d', { from: 0, count: 1 }))).toEqual([0])
  })

  it("serves another organization while one organization's peers hold every slot", async () => {
    const { server, pull, clock } = setUp()
    const stuck = ['a', 'b', 'c'].map((peer) => stuckAt(server, peer))
    await new Promise(setImmediate)
    expect(numbers(await pull('foreign', { from: 0, count: 1 }))).toEqual([0])
    clock.advance(10_000)
    await Promise.all(stuck.map(({ served }) => served))
  })

  it('times out a stream on which no request arrives', async () => {
    const { server, clock } = setUp()
    const [, theirs] = Pipe.pair()
    const served = server.serve('a', theirs)
    clock.advance(10_000)
    await served
    expect(theirs.aborted).toBe(true)
  })
})
