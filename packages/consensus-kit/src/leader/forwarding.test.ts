import { EnvelopeView } from '@heddle/api/ledger'
import { seededRandom } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { ForwardReceiver, type Origin } from './forward-receiver.ts'
import { ForwardSender } from './forward-sender.ts'
import type { Forward, ForwardAck } from './pipeline-messages.ts'
import { type PendingSubmission, Submissions } from './submissions.ts'

const RETRY_MS = 90
const MEMBER = 'follower'
const LEADER = 'leader'

/** A follower and a leader connected by an unreliable network. */
class Pair {
  now = 0
  term = 1
  backlog = 0
  taken: string[] = []
  rejections: string[] = []
  room = Number.POSITIVE_INFINITY
  readonly origins: Origin[] = []
  readonly submissions = new Submissions((pending) => this.sender.forget(pending))
  readonly sender: ForwardSender
  readonly receiver: ForwardReceiver
  /** Messages in flight, in both directions. */
  readonly wire: (() => void)[] = []
  private sessions = 0

  constructor() {
    this.sender = new ForwardSender({
      submissions: this.submissions,
      send: (_leader, message) => this.wire.push(() => this.receiver.handleForward(MEMBER, message)),
      onRejected: (pending, { code }) => {
        this.rejections.push(`${textOf(pending.submission.envelope.bytes)} ${code}`)
        this.submissions.reject(pending, new Error(code))
      },
      now: () => this.now,
      backlog: () => this.backlog,
      targetMs: 5_000,
      newSession: () => ++this.sessions,
      retryInterval: () => RETRY_MS,
    })
    this.receiver = new ForwardReceiver({
      term: () => this.term,
      accept: ({ bytes }, origin) => {
        if (this.room <= 0) return false
        this.room--
        this.taken.push(textOf(bytes))
        this.origins.push(origin)
        return true
      },
      send: (_member, message: ForwardAck) => this.wire.push(() => this.sender.handleAck(LEADER, message)),
    })
  }

  submit(text: string): PendingSubmission {
    const envelope = new EnvelopeView(Buffer.from(text))
    const caller = { resolve: () => {}, reject: () => {} }
    return this.submissions.add(
      { envelope, size: text.length, cost: envelope.cost, configSequence: 0 },
      false,
      undefined,
      this.now,
      caller,
    )
  }

  tick(milliseconds: number): void {
    this.now += milliseconds
    this.sender.tick()
  }

  /** Delivers all messages, including those that they trigger. */
  async flow(): Promise<void> {
    for (;;) {
      await Promise.resolve()
      const next = this.wire.shift()
      if (next === undefined) return
      next()
    }
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

describe('forwarding', () => {
  it('delivers each envelope once and in order despite lost, duplicated and delayed messages', async () => {
    for (let seed = 0; seed < 200; seed++) {
      const random = seededRandom(`forwarding ${seed}`)
      const pair = new Pair()
      pair.sender.start(LEADER, 1)
      const sent: string[] = []
      const loss = random.float() * 0.6
      for (let step = 0; step < 120; step++) {
        if (random.float() < 0.5) {
          sent.push(`${seed} envelope ${sent.length}`)
          pair.submit(sent.at(-1)!)
          pair.sender.flush()
        }
        const at = Math.floor(random.float() * pair.wire.length)
        const fate = random.float()
        const message = pair.wire[at]
        if (message !== undefined && fate < loss) pair.wire.splice(at, 1)
        else if (message !== undefined && fate < loss + 0.1) message()
        else if (message !== undefined) pair.wire.splice(at, 1)[0]!()
        pair.tick(random.float() * 50)
      }
      for (let i = 0; i < 20; i++) {
        await pair.flow()
        pair.tick(RETRY_MS)
      }
      expect(pair.taken, `seed ${seed}`).toEqual(sent)
    }
  })

  it('resends nothing while earlier messages are on their way, and only once for one gap', async () => {
    const pair = new Pair()
    pair.sender.start(LEADER, 1)
    for (const text of 'abcd') {
      pair.submit(text)
      pair.sender.flush()
    }
    pair.backlog = 1
    for (let i = 0; i < 5; i++) pair.tick(2 * RETRY_MS)
    pair.backlog = 0
    pair.tick(2 * RETRY_MS)
    expect(pair.wire).toHaveLength(4)
    pair.wire.splice(1, 1)
    // The three messages arrive, and then their responses, two of which report the gap.
    for (let i = 0; i < 6; i++) pair.wire.shift()!()
    expect(pair.wire).toHaveLength(1)
    await pair.flow()
    expect(pair.taken).toEqual([...'abcd'])
  })

  it('resends envelopes once the leader has room for them', async () => {
    const pair = new Pair()
    pair.room = 3
    pair.sender.start(LEADER, 1)
    for (let i = 0; i < 5; i++) pair.submit(`envelope ${i}`)
    pair.sender.flush()
    await pair.flow()
    expect(pair.taken).toHaveLength(3)
    pair.room = 10
    pair.receiver.resume()
    await pair.flow()
    expect(pair.taken).toEqual([0, 1, 2, 3, 4].map((i) => `envelope ${i}`))
  })

  it('repeats a rejection until it is acknowledged, and reports it once', async () => {
    const pair = new Pair()
    pair.sender.start(LEADER, 1)
    for (let i = 0; i < 3; i++) pair.submit(`envelope ${i}`)
    pair.sender.flush()
    await pair.flow()
    pair.receiver.reject(pair.origins[1]!, 'ORDER_FORBIDDEN', 'no')
    await Promise.resolve()
    // The response is lost, so the follower polls again after a timeout.
    pair.wire.length = 0
    pair.tick(4 * RETRY_MS)
    await pair.flow()
    pair.tick(4 * RETRY_MS)
    await pair.flow()
    expect(pair.rejections).toEqual(['envelope 1 ORDER_FORBIDDEN'])
  })

  it('rejects a session for another term, and accepts nothing twice from a superseded session', async () => {
    const pair = new Pair()
    const old: Forward = {
      kind: 'forward',
      term: 1,
      session: 99,
      first: 1,
      rejectionsSeen: 0,
      envelopes: [{ bytes: Buffer.from('old'), isConfig: false, configSequence: 0 }],
    }
    expect(pair.receiver.handleForward(MEMBER, { ...old, term: 2 })).toBe(false)
    expect(pair.receiver.handleForward(MEMBER, { ...old, first: 2 })).toBe(false)
    expect(pair.receiver.handleForward(MEMBER, old)).toBe(true)
    pair.sender.start(LEADER, 1)
    pair.submit('new')
    pair.sender.flush()
    await pair.flow()
    pair.receiver.handleForward(MEMBER, old)
    pair.submit('newer')
    pair.sender.flush()
    await pair.flow()
    expect(pair.taken).toEqual(['old', 'new', 'newer'])
  })

  it("late messages from before a member's restart do not close its current session", async () => {
    const pair = new Pair()
    pair.sender.start(LEADER, 1)
    pair.submit('late')
    pair.sender.flush()
    const late = pair.wire.splice(0)
    pair.sender.stop()
    pair.sender.start(LEADER, 1)
    pair.submit('first')
    pair.sender.flush()
    await pair.flow()
    pair.wire.push(...late)
    await pair.flow()
    pair.submit('second')
    pair.sender.flush()
    await pair.flow()
    expect(pair.taken).toEqual(['first', 'late', 'second'])
  })

  it('keeps polling an unresponsive leader, even when no caller is pending', async () => {
    const pair = new Pair()
    pair.sender.start(LEADER, 1)
    const pending = pair.submit('lost')
    pair.sender.flush()
    pair.submissions.reject(pending, new Error('too late'))
    for (let i = 0; i < 20; i++) {
      pair.tick(RETRY_MS)
      pair.wire.length = 0
    }
    expect(pair.sender.overdueSince).toBe(0)
    for (let i = 0; i < 8; i++) pair.tick(RETRY_MS)
    await pair.flow()
    expect(pair.sender.overdueSince).toBeUndefined()
    expect(pair.sender.deadline).toBe(Number.POSITIVE_INFINITY)
    pair.submit('next')
    pair.sender.flush()
    await pair.flow()
    expect(pair.taken).toEqual(['next'])
  })

  it('forwards again after the callers of lost envelopes have given up, although a late response has arrived', async () => {
    const pair = new Pair()
    pair.sender.start(LEADER, 1)
    pair.submit('first')
    pair.sender.flush()
    pair.wire.shift()!()
    const acknowledge = pair.wire.shift()!
    acknowledge()
    pair.submissions.decided([Buffer.from('first')], 1, Promise.resolve())
    await pair.flow()
    const pending = pair.submit('lost')
    pair.sender.flush()
    pair.tick(2 * RETRY_MS)
    pair.wire.length = 0
    acknowledge()
    pair.submissions.reject(pending, new Error('too late'))
    pair.submit('next')
    for (let i = 0; i < 8; i++) pair.tick(RETRY_MS)
    await pair.flow()
    expect(pair.taken).toEqual(['first', 'next'])
  })

  it('an entry of a later term requeues only the envelopes sent to earlier leaders', () => {
    const pair = new Pair()
    const [first, second, third] = ['a', 'b', 'c'].map((text) => pair.submit(text))
    pair.submissions.setState(first!, 'sent', 1)
    pair.submissions.setState(second!, 'sent', 2)
    pair.submissions.decided([Buffer.from('c')], 7, Promise.resolve())
    pair.submissions.fence(2)
    expect([first, second, third].map((pending) => pending!.state)).toEqual(['unsent', 'sent', 'decided'])
    expect([...pair.submissions.unsent]).toEqual([first])
  })
})
