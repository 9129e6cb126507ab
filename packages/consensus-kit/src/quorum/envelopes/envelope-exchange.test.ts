import { BatchCutter } from '@heddle/api/internal/ordering/block-cutter'
import { Block, EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, ConfigEnvelope, Envelope, HeaderType, Payload } from '@heddle/api/model'
import { type ChannelHost, OrderError } from '@heddle/api/ordering-service'
import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import type { EnvelopePiece, PieceRequest } from '../format/messages.ts'
import { idOf, namedBatch, toValue } from '../format/values.ts'
import { CONFIG_REST_FACTOR, FREE_COPIES, INVALID_FORWARD_MS, MAX_ANNOUNCED_IDS, MAX_CONFIG_REST_MS } from '../limits.ts'
import { DEFAULT_TIMEOUTS } from '../options.ts'
import { EnvelopeExchange } from './envelope-exchange.ts'
import { ForwardIntake } from './forward-intake.ts'
import { selectBatch } from './select-batch.ts'

const VERIFY_MS = 100
const { heartbeat, roundTimeout, censorshipTimeout, outcomeTimeout } = DEFAULT_TIMEOUTS
const VALUE = toValue({ digest: '0'.repeat(64), proposer: 1, isConfig: false })
const settled = (): Promise<void> => new Promise(setImmediate)

function envelopeOf(txId: string, size = 1, type: number = HeaderType.MESSAGE): Uint8Array {
  const header = { channelHeader: ChannelHeader.encode({ type, txId }) }
  return Envelope.encode({ payload: Payload.encode({ header, data: Buffer.alloc(size, txId) }), signature: Uint8Array.of(1) })
}
const update = (text: string): Uint8Array => envelopeOf(text, 10, HeaderType.CONFIG_UPDATE)

/** The envelopes of consenter 4 of four. The test plays the others, and the host accepts every envelope that is not called invalid. */
class Node {
  readonly clock = manualClock()
  readonly requests: (PieceRequest & { readonly to: number })[] = []
  readonly served: EnvelopePiece[] = []
  readonly announced: string[] = []
  readonly config = {
    sequence: 0,
    quorum: 3,
    consenters: [1, 2, 3, 4],
    batchSize: { maxMessageCount: 4, preferredMaxBytes: 1 << 20, absoluteMaxBytes: 1 << 20 },
  }
  readonly exchange: EnvelopeExchange
  readonly intake: ForwardIntake
  readonly link = { sent: 0, backlog: 0 }
  failure: OrderError | undefined
  verified = 0
  private blocks = 0

  constructor() {
    const { clock, config, link } = this
    const check = async (envelope: EnvelopeView) => {
      this.verified++
      if (envelope.type === HeaderType.CONFIG_UPDATE) clock.advance(VERIFY_MS)
      if (envelope.txId === 'invalid') throw new OrderError('ORDER_FORBIDDEN', 'invalid')
      if (this.failure !== undefined) throw this.failure
      return this.submissionOf(envelope)
    }
    const host = {
      config,
      tip: { number: 1 },
      verify: async ({ envelopes }: { envelopes: EnvelopeView[] }) => [await check(envelopes[0]!)],
      recheckConfig: ({ envelope }: { envelope: EnvelopeView }) => check(envelope),
      blockOf: async () => undefined,
    } as unknown as ChannelHost
    const deps = { host, clock, signal: new AbortController().signal }
    this.exchange = new EnvelopeExchange({
      ...deps,
      timeouts: () => DEFAULT_TIMEOUTS,
      send: (message, to) => {
        if (message.type === 'piece-request') this.requests.push(...message.requests.map((each) => ({ ...each, to })))
        if (message.type !== 'pieces') return
        this.served.push(...message.pieces)
        for (const { bytes } of message.pieces)
          Object.assign(link, { sent: link.sent + bytes.length, backlog: link.backlog + bytes.length })
      },
      progress: () => link,
      announce: (entries, audience) =>
        void this.announced.push(...entries.map(({ envelope }) => `${envelope.txId} to ${audience}`)),
      dropped() {},
      added() {},
      ripened() {},
    })
    this.intake = new ForwardIntake({ ...deps, pool: this.exchange.pool })
  }

  /** Resolves with `ordered` or the code of the error. */
  submit(bytes: Uint8Array, ...holders: number[]): Promise<string> {
    const outcome = this.exchange.pool.submit(this.submissionOf(new EnvelopeView(bytes)))
    for (const from of holders) this.have(from, bytes)
    return outcome.then(
      () => 'ordered',
      ({ code }: OrderError) => code,
    )
  }

  admit(from: number, bytes: Uint8Array) {
    return this.intake.admit(from, idOf(bytes), new EnvelopeView(bytes))
  }

  have(from: number, ...envelopes: Uint8Array[]): void {
    this.exchange.receive(from, { type: 'have', isOwn: true, ids: envelopes.map(idOf) })
  }

  /** Returns the bytes that a request for a whole envelope brings. */
  ask(from: number, envelope: Uint8Array): number {
    this.exchange.receive(from, { type: 'piece-request', requests: [{ id: idOf(envelope), offset: 0, length: envelope.length }] })
    return this.served.splice(0).reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  /** Answers the open requests to a consenter, as far as they are for these envelopes. */
  answer(from: number, ...envelopes: Uint8Array[]): void {
    const pieces = this.requests.splice(0).flatMap(({ to, id, offset, length }) => {
      const bytes = envelopes.find((each) => idOf(each) === id)?.subarray(offset, offset + length)
      return to === from && bytes !== undefined ? [{ id, offset, bytes }] : []
    })
    this.exchange.receive(from, { type: 'pieces', pieces })
  }

  async pass(time: number): Promise<void> {
    for (let passed = 0; passed < time; passed += heartbeat) {
      this.clock.advance(heartbeat)
      this.exchange.tick()
    }
    await settled()
  }

  store(...envelopes: Uint8Array[]): void {
    this.exchange.stored(Block.create(++this.blocks, new Uint8Array(32), envelopes), Promise.resolve())
  }

  select(window: number, isCautious = false, followsConfig = false): string[] | undefined {
    const selection = selectBatch(
      this.exchange.pool,
      new BatchCutter(() => this.config.batchSize),
      window,
      isCautious,
      followsConfig,
    )
    return selection?.batch.envelopes.map(({ txId }) => txId)
  }

  private submissionOf(envelope: EnvelopeView) {
    return { envelope, size: envelope.bytes.length, cost: envelope.cost, configSequence: this.config.sequence }
  }
}

const [a, b, large] = [envelopeOf('a', 1000), envelopeOf('b', 1000), envelopeOf('large', 500_000)]

describe('an announced envelope', () => {
  it('is fetched from one holder, unless its client or its block comes first', async () => {
    const node = new Node()
    const c = envelopeOf('c')
    for (const from of [1, 2]) node.have(from, a, b, c)
    void node.submit(b)
    node.store(c)
    node.have(3, c)
    await node.pass(2 * heartbeat)
    expect(node.requests).toMatchObject([{ to: 1, id: idOf(a) }])
    node.answer(1, a)
    await settled()
    expect(node.select(1000)).toEqual(['b', 'a'])
  })

  it('comes from another holder if the first one stalls, and from the proposer much sooner', async () => {
    const node = new Node()
    for (const from of [1, 2]) node.have(from, a, b)
    await node.pass(heartbeat)
    const fetched = node.exchange.fetcher.fetch({ height: 1, round: 0, value: VALUE, ids: [idOf(b)], from: 3 })
    await node.pass(roundTimeout / 4)
    node.answer(3, b)
    expect((await fetched)[0]!.bytes).toEqual(Uint8Array.from(b))
    await node.pass(roundTimeout / 2)
    node.answer(2, a)
    await settled()
    expect(node.exchange.pool.get(idOf(a))?.holders).toEqual([1, 2])
  })

  it('comes from a second holder while the first one trickles it, and from no third', async () => {
    const node = new Node()
    const asked = new Set<number>()
    const huge = envelopeOf('huge', 1_000_000)
    for (const from of [1, 2, 3]) node.have(from, huge)
    for (let passed = 0; passed < roundTimeout; passed += heartbeat) {
      await node.pass(heartbeat)
      for (const { to } of node.requests) asked.add(to)
      node.answer(1, huge)
    }
    expect([...asked]).toEqual([1, 2])
  })

  it('does not wait behind large ones', async () => {
    const node = new Node()
    node.have(1, large, envelopeOf('second', 500_000), a)
    await node.pass(heartbeat)
    expect(node.requests.map(({ id }) => id)).toEqual([large, a].map(idOf))
    while (node.requests.some(({ id }) => id === idOf(large))) node.answer(1, large, a)
    await settled()
    expect(node.exchange.pool.size).toBe(2)
  })

  it("does not wait behind those that its holder has merely fetched, if it is that holder's own", async () => {
    const node = new Node()
    const ids = Array.from({ length: MAX_ANNOUNCED_IDS }, (_, i) => idOf(envelopeOf(`junk${i}`, 1000)))
    node.exchange.receive(1, { type: 'have', isOwn: false, ids })
    node.have(1, a)
    await node.pass(heartbeat)
    expect(node.requests[0]!.id).toBe(idOf(a))
  })

  it('joins the pool although another consenter has proposed it', async () => {
    const node = new Node()
    node.have(1, a)
    await node.pass(heartbeat)
    void node.exchange.fetcher.fetch({ height: 1, round: 1, value: VALUE, ids: [idOf(a)], from: 2 })
    node.answer(1, a)
    await settled()
    expect(node.exchange.pool.size).toBe(1)
  })

  it('extends a round only when it is nearly there, and keeps arriving after the round has failed', async () => {
    const node = new Node()
    node.have(1, large)
    void node.exchange.fetcher.fetch({ height: 1, round: 0, value: VALUE, ids: [idOf(large)], from: 1 })
    node.answer(1, large)
    expect(node.exchange.isTransferring(false)).toBe(false)
    while (node.requests[0]!.offset < large.length / 3) node.answer(1, large)
    expect(node.exchange.isTransferring(false)).toBe(true)
    node.store(a)
    node.answer(1, large)
    await settled()
    expect(node.exchange.pool.size).toBe(1)
  })

  it('does not wait for the turn of a faulty holder, if it is a config update', async () => {
    const node = new Node()
    const [junk, victim] = [update('junk'), update('victim')]
    node.have(1, junk, victim)
    await node.pass(heartbeat)
    node.answer(1, junk, victim)
    await node.pass(roundTimeout / 4)
    expect(node.exchange.pool.size).toBe(1)
    node.have(2, victim)
    await settled()
    expect(node.exchange.pool.get(idOf(victim))?.holders).toEqual([1, 2])
  })

  it('does not keep the message that has brought it', async () => {
    const node = new Node()
    const message = Buffer.concat([a, new Uint8Array(100_000)])
    node.have(1, a)
    await node.pass(heartbeat)
    node.answer(1, message.subarray(0, a.length))
    await settled()
    expect(node.exchange.pool.get(idOf(a))!.envelope.bytes.buffer.byteLength).toBe(a.length)
  })

  it('is requested a few times from a holder that has fallen silent, and then not any more', async () => {
    const node = new Node()
    node.have(1, a)
    await node.pass(outcomeTimeout + heartbeat)
    expect(node.requests).toHaveLength(6)
    node.requests.length = 0
    await node.pass(outcomeTimeout)
    expect(node.requests).toEqual([])
  })
})

describe('a consenter that keeps asking', () => {
  it('gets no copy while one is on its way, and then few', async () => {
    const node = new Node()
    const envelope = envelopeOf('e', 100_000)
    void node.submit(envelope)
    expect([node.ask(1, envelope), node.ask(1, envelope)]).toEqual([envelope.length, 0])
    let copies = 1
    for (let i = 0; i < 100; i++) {
      node.link.backlog = 0
      copies += node.ask(1, envelope) / envelope.length
      await node.pass(heartbeat)
    }
    expect(copies).toBe(FREE_COPIES + 1)
  })

  it('cannot keep a client waiting', async () => {
    const node = new Node()
    const outcome = node.submit(a)
    for (let passed = 0; passed < outcomeTimeout + 2 * roundTimeout; passed += roundTimeout) {
      node.link.backlog = 0
      node.ask(1, a)
      await node.pass(roundTimeout)
    }
    expect(await Promise.race([outcome, settled()])).toBe('ORDER_OUTCOME_UNKNOWN')
  })

  it('gets an envelope that is about to be ordered only from its proposer, and none that this one has merely fetched', async () => {
    const node = new Node()
    void node.submit(a, 2, 3)
    await node.admit(1, b)
    expect([node.ask(1, a), node.ask(2, b)]).toEqual([0, 0])
    node.exchange.server.share(1, namedBatch(VALUE, [a]))
    node.store(a)
    expect(node.ask(1, a)).toBe(a.length)
  })

  it('gets it from any holder if the leader does not order it', async () => {
    const node = new Node()
    void node.submit(a, 2, 3)
    await node.pass(roundTimeout / 4)
    expect(node.ask(1, a)).toBe(a.length)
  })
})

describe('a leader', () => {
  it('proposes what a quorum has, and as much else as fits in its window', () => {
    const node = new Node()
    for (const envelope of [a, b, envelopeOf('c')]) void node.submit(envelope)
    void node.submit(large, 1, 2)
    expect([node.select(1500), node.select(500)]).toEqual([['a', 'large'], ['large']])
  })

  it('believes nobody after a failed round, unless it has nothing else', () => {
    const node = new Node()
    void node.submit(large, 1, 2)
    expect(node.select(1500, true)).toEqual(['large'])
    void node.submit(a, 1, 2)
    expect(node.select(1500, true)).toEqual(['a'])
  })

  it('proposes one of two envelopes with the same ID, and answers both clients', async () => {
    const node = new Node()
    const outcomes = [a, envelopeOf('a', 999)].map((each) => node.submit(each, 1, 2))
    expect(node.select(1000)).toEqual(['a'])
    node.store(a)
    expect(await Promise.all(outcomes)).toEqual(['ordered', 'ORDER_DUPLICATE_TRANSACTION'])
  })

  it('lets config updates and other envelopes take turns, whichever are older', () => {
    const node = new Node()
    const data = ConfigEnvelope.encode({ lastUpdate: Envelope.decode(update('u')) })
    const header = { channelHeader: ChannelHeader.encode({ type: HeaderType.CONFIG, txId: 'u' }) }
    const config = Envelope.encode({ payload: Payload.encode({ header, data }), signature: Uint8Array.of(1) })
    for (const envelope of [a, config, b]) void node.submit(envelope)
    expect([node.select(5000), node.select(5000, false, true)]).toEqual([['u'], ['a', 'b']])
  })

  it('gives its own clients half of a batch, however many envelopes were fetched before theirs', async () => {
    const node = new Node()
    for (let i = 0; i < 100; i++) {
      await node.admit(1, envelopeOf(`junk${i}`))
      for (const from of [1, 2]) node.have(from, envelopeOf(`junk${i}`))
    }
    for (const txId of ['a', 'b', 'c']) void node.submit(envelopeOf(txId))
    expect(node.select(1000)).toEqual(['junk0', 'a', 'junk1', 'b'])
  })
})

describe('a waiting envelope', () => {
  it('is refused if nobody has fetched it, and otherwise has an unknown outcome', async () => {
    const node = new Node()
    const outcomes = [node.submit(a), node.submit(b)]
    node.ask(1, b)
    await node.pass(outcomeTimeout)
    expect(await Promise.all(outcomes)).toEqual(['ORDERER_OVERLOADED', 'ORDER_OUTCOME_UNKNOWN'])
  })

  it('is dropped after a config block for a verdict, and never for a failure of this node', async () => {
    const node = new Node()
    const outcomes = [node.submit(envelopeOf('invalid'), 1, 2), node.submit(a, 1, 2)]
    node.config.sequence++
    node.failure = new OrderError('ORDER_UNAVAILABLE', 'the signature pool is closed')
    node.exchange.pool.recheckAll()
    expect([await outcomes[0], node.select(1000)]).toEqual(['ORDER_FORBIDDEN', undefined])
    node.failure = undefined
    await node.pass(roundTimeout)
    expect(node.select(1000)).toEqual(['a'])
  })

  it('counts against the leader only once a quorum has it, and across config blocks', async () => {
    const node = new Node()
    const isCensor = () => node.exchange.monitor.isCensor(1)
    void node.submit(a, 2)
    isCensor()
    await node.pass(censorshipTimeout)
    node.have(3, a)
    await node.pass(censorshipTimeout - 2 * heartbeat)
    expect(isCensor()).toBe(false)
    node.config.sequence++
    node.failure = new OrderError('ORDER_UNAVAILABLE', 'the check takes its time')
    node.exchange.pool.recheckAll()
    await node.pass(2 * heartbeat)
    expect([isCensor(), node.exchange.monitor.isCensor(2)]).toEqual([true, false])
  })

  it.each([
    { count: 1, isCensor: true },
    { count: 4, isCensor: false },
  ])('that is always just in time counts against the leader, unless its blocks are full: %o', async ({ count, isCensor }) => {
    const node = new Node()
    const verdicts: boolean[] = []
    for (let block = 0; block < 4; block++) {
      const envelopes = Array.from({ length: count }, (_, i) => envelopeOf(`${block} ${i}`))
      for (const each of envelopes) void node.submit(each, 2, 3)
      node.exchange.monitor.isCensor(1)
      await node.pass(0.9 * censorshipTimeout)
      verdicts.push(node.exchange.monitor.isCensor(1))
      node.store(...envelopes)
    }
    expect(verdicts.includes(true)).toBe(isCensor)
  })
})

describe('the intake', () => {
  it("rests between a consenter's invalid config updates, without delaying other envelopes", async () => {
    const node = new Node()
    for (let i = 0; i < 100; i++) void node.admit(1, update('invalid'))
    await settled()
    node.clock.advance(CONFIG_REST_FACTOR * VERIFY_MS - 1)
    await settled()
    expect(node.verified).toBe(1)
    node.clock.advance(1)
    await settled()
    expect(node.verified).toBe(2)
    expect([await node.admit(2, update('a')), await node.admit(1, a)]).toEqual([undefined, undefined])
  })

  it('checks only so many invalid envelopes of a consenter in a period', async () => {
    const node = new Node()
    const invalid = envelopeOf('invalid', 1 << 20)
    for (let i = 0; i < 64; i++) expect(await node.admit(1, invalid)).toBe('invalid-envelope')
    expect([await node.admit(1, invalid), await node.admit(2, a)]).toEqual(['overflow', undefined])
    node.clock.advance(INVALID_FORWARD_MS)
    expect(await node.admit(1, b)).toBeUndefined()
  })

  it('pools one config update of a consenter at a time, and keeps the next', async () => {
    const node = new Node()
    const [first, second] = ['a', 'b'].map((text) => node.admit(1, update(text)))
    expect(await first).toBeUndefined()
    node.clock.advance(60_000)
    await settled()
    expect(node.exchange.pool.size).toBe(1)
    node.exchange.pool.abandonAll('it has expired')
    await settled()
    node.clock.advance(MAX_CONFIG_REST_MS)
    expect(await second).toBeUndefined()
  })
})

it('in a large committee, an envelope is announced to all only if a neighbor lacks it, or if it is overdue', async () => {
  const node = new Node()
  node.config.consenters.push(5, 6, 7, 8)
  for (const envelope of [a, b]) void node.submit(envelope)
  await node.pass(heartbeat)
  expect(node.announced.splice(0)).toEqual(['a to near', 'b to near'])
  node.ask(5, b)
  await node.pass(2 * heartbeat)
  expect(node.announced.splice(0)).toEqual(['b to all'])
  await node.pass(roundTimeout / 4)
  expect(node.announced).toContain('a to idle')
})
