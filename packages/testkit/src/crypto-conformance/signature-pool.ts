import assert from 'node:assert/strict'
import type { CryptoProvider, SignaturePool, VerifyJob } from '@heddle/api/identity'
import { registerSuite, ruleTimeout, type SuiteOptions, type TestApi } from '../test-api.ts'
import { within } from '../wait.ts'

/** A pool under test, and a provider whose keys it accepts. */
export interface SignaturePoolSubject {
  readonly pool: SignaturePool
  readonly crypto: CryptoProvider
  dispose(): Promise<void>
}

/** The options of {@link signaturePoolConformance}. */
export interface SignaturePoolSuite extends SuiteOptions {
  readonly name: string
  create(): Promise<SignaturePoolSubject> | SignaturePoolSubject
}

type Pool = SignaturePoolSubject & { settled<T>(answer: T | Promise<T>, what: string): Promise<T> }

const message = (i: number, length = 40): Uint8Array => new Uint8Array(length).fill(i & 0xff).with(0, i >> 8)

/** Returns jobs for several keys. Those selected by `isBad` are invalid in various ways. */
function jobs({ crypto }: SignaturePoolSubject, count: number, isBad: (i: number) => boolean): VerifyJob[] {
  const keys = Array.from({ length: 5 }, () => crypto.generateKeyPair())
  return Array.from({ length: count }, (_, i) => {
    const key = keys[i % keys.length]!
    const signature = crypto.sign(key, message(i))
    const good = { key: key.publicKey, message: message(i), signature }
    if (!isBad(i)) return good
    const worse: VerifyJob[] = [
      { ...good, message: message(i + 1) },
      { ...good, key: keys[(i + 1) % keys.length]!.publicKey },
      { ...good, signature: signature.slice(0, -1) },
      { ...good, signature: new Uint8Array(0) },
      { ...good, signature: new Uint8Array(5000).fill(0x30) },
    ]
    return worse[Math.floor(i / 3) % worse.length]!
  })
}

const tests: Record<string, (subject: Pool) => Promise<void>> = {
  'returns results in the order of the jobs': async (subject) => {
    const isBad = (i: number): boolean => i % 7 === 3
    const results = await subject.settled(subject.pool.verifyAll(jobs(subject, 60, isBad)), 'verdicts')
    assert.deepEqual(
      [...results],
      Array.from({ length: 60 }, (_, i) => !isBad(i)),
    )
  },

  'keeps concurrent jobs of several callers separate': async (subject) => {
    const list = jobs(subject, 400, (i) => i % 3 === 0)
    const expected = list.map((_, i) => i % 3 !== 0)
    const batches = [0, 100, 200, 300].map((from) => subject.pool.verifyAll(list.slice(from, from + 100)))
    const single = list.map((job) => subject.pool.verify(job))
    const results = await subject.settled(Promise.all(batches), 'verdicts of four batches')
    assert.deepEqual(results.flat(), expected)
    assert.deepEqual(await subject.settled(Promise.all(single), 'single verdicts'), expected)
  },

  'returns no results for an empty list': async (subject) => {
    assert.deepEqual([...(await subject.settled(subject.pool.verifyAll([]), 'no verdicts'))], [])
  },

  'a malformed signature does not affect the other results': async (subject) => {
    const list = jobs(subject, 20, (i) => i === 9)
    for (let kind = 0; kind < 15; kind += 3) {
      const bad = jobs(subject, kind + 1, (i) => i === kind)[kind]!
      const results = await subject.settled(subject.pool.verifyAll(list.with(9, bad)), 'verdicts')
      assert.deepEqual(
        [...results],
        list.map((_, i) => i !== 9),
      )
    }
  },

  'creates valid signatures under load': async (subject) => {
    const keys = Array.from({ length: 3 }, () => subject.crypto.generateKeyPair())
    const signing = Array.from({ length: 400 }, (_, i) => subject.pool.sign(keys[i % 3]!, message(i)))
    const signatures = await subject.settled(Promise.all(signing), 'signatures')
    const wrong = signatures.filter((signature, i) => !subject.crypto.verify(keys[i % 3]!.publicKey, message(i), signature))
    assert.equal(wrong.length, 0)
  },

  'signs and verifies large messages': async (subject) => {
    const key = subject.crypto.generateKeyPair()
    for (const length of [0, 1, 64 << 10, 8 << 20]) {
      const large = new Uint8Array(length).fill(3)
      const signature = await subject.settled(subject.pool.sign(key, large), `a signature over ${length} bytes`)
      const job = { key: key.publicKey, message: large, signature }
      const results = await subject.settled(subject.pool.verifyAll([job, { ...job, message: message(1) }]), 'verdicts')
      assert.deepEqual([...results], [true, false])
    }
  },

  'counts each operation once and records busy time': async (subject) => {
    const list = jobs(subject, 300, (i) => i % 50 === 0)
    const before = { ...subject.pool.work }
    await subject.settled(subject.pool.verifyAll(list), 'verdicts')
    const key = subject.crypto.generateKeyPair()
    await subject.settled(Promise.all(list.slice(0, 30).map((_, i) => subject.pool.sign(key, message(i)))), 'signatures')
    const { signatures, verifications, busyNanoseconds } = subject.pool.work
    assert.equal(verifications - before.verifications, 300)
    assert.equal(signatures - before.signatures, 30)
    assert.ok(busyNanoseconds > before.busyNanoseconds)
  },

  'rejects a key of an unknown provider with a coded error': async (subject) => {
    const [job] = jobs(subject, 1, () => false)
    const key = { ...job!.key, provider: 'nobody', raw: job!.key.raw }
    const failed = (error: unknown): boolean => typeof (error as { code?: unknown }).code === 'string'
    await assert.rejects(subject.settled((async () => subject.pool.verify({ ...job!, key }))(), 'an error'), failed)
    assert.equal(await subject.settled(subject.pool.verify(job!), 'a verdict'), true)
  },

  'settles all pending jobs on close': async (subject) => {
    const list = jobs(subject, 500, () => false)
    const pending = [subject.pool.verifyAll(list), ...list.slice(0, 100).map((job) => subject.pool.verify(job))]
    await subject.settled(subject.pool.close(), 'close()')
    const outcomes = await subject.settled(Promise.allSettled(pending), 'all jobs to settle')
    for (const outcome of outcomes)
      if (outcome.status === 'fulfilled') assert.ok([outcome.value].flat().every((verdict) => verdict === true))
  },

  'close is idempotent': async (subject) => {
    await subject.settled(subject.pool.verifyAll(jobs(subject, 300, () => false)), 'verdicts')
    await subject.settled(subject.pool.close(), 'close()')
    await subject.settled(subject.pool.close(), 'close()')
  },
}

/** Registers the conformance tests of a signature pool: results, order, counters and shutdown, on whichever thread it works. */
export function signaturePoolConformance(api: TestApi, suite: SignaturePoolSuite): void {
  const timeoutMs = ruleTimeout(suite)
  const create = async (): Promise<Pool> => {
    const subject = await suite.create()
    return { ...subject, settled: (answer, what) => within(timeoutMs, Promise.resolve(answer), what) }
  }
  registerSuite(
    api,
    { name: `SignaturePool: ${suite.name}`, rules: tests, create, dispose: (subject) => subject.dispose() },
    { ...suite, timeoutMs: 2 * timeoutMs },
  )
}
