import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { decodeSignature } from '../src/encoding.ts'
import { batchedFormat } from '../src/index.ts'
import { TestKey, TestVerifier } from './scheme.fixture.ts'

const message = (i: number): Uint8Array => Buffer.from(`message ${i}`)

// No timer fires unless a test says so.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }))
afterEach(() => void vi.useRealTimers())

/** A signer whose key answers when the test lets it, and which has two signatures outstanding. */
async function busySigner() {
  const key = new TestKey()
  const answers: (() => void)[] = []
  const signer = batchedFormat.signer({ sign: (data) => new Promise((resolve) => answers.push(() => resolve(key.sign(data)))) })
  const signInTurns = async (count: number): Promise<{ signed: Promise<Uint8Array[]> }> => {
    const signatures: Promise<Uint8Array>[] = []
    for (let i = 0; i < count; i++) {
      signatures.push(Promise.resolve(signer.sign(message(i))))
      await nextTurn()
    }
    return { signed: Promise.all(signatures) }
  }
  await signInTurns(2)
  expect(answers).toHaveLength(2)
  return { answers, signInTurns }
}

it('gives a lone message an ordinary signature, without a timer', async () => {
  const key = new TestKey()
  expect(await batchedFormat.signer(key).sign(message(0))).toEqual(key.sign(message(0)))
})

it.each([
  [2, 1],
  [32, 1],
  [33, 2],
  [1_000, 32],
])('signs %i messages of one turn with %i signatures', async (count, expected) => {
  const key = new TestKey()
  const signer = batchedFormat.signer(key)
  const items = await Promise.all(
    Array.from({ length: count }, async (_, i) => ({ key, data: message(i), signature: await signer.sign(message(i)) })),
  )
  expect(key.signed).toHaveLength(expected)
  expect(await batchedFormat.verifier(new TestVerifier()).verifyAll(items)).not.toContain(false)
})

it('collects the messages of several turns while its key is busy, and signs them as soon as it is free', async () => {
  const { answers, signInTurns } = await busySigner()
  const { signed } = await signInTurns(4)
  expect(answers).toHaveLength(2)
  answers[0]!()
  await nextTurn()
  answers[2]!()
  expect((await signed).map((each) => decodeSignature(each)?.siblings.length)).toEqual([2, 2, 2, 2])
  expect(vi.getTimerCount()).toBe(0)
})

it('does not wait forever for a key that has lost two requests', async () => {
  const { answers, signInTurns } = await busySigner()
  const { signed } = await signInTurns(1)
  vi.runOnlyPendingTimers()
  answers[2]!()
  expect((await signed)[0]).toHaveLength(64)
})

it('fails every message of a batch with the error of the key, and signs the next batch', async () => {
  const key = new TestKey()
  const signer = batchedFormat.signer(key)
  const outcomes = () => Promise.allSettled([0, 1].map(async (i) => signer.sign(message(i))))
  const reason = new Error('the HSM is unplugged')
  for (const _ of [1, 2, 3]) {
    vi.spyOn(key, 'sign').mockImplementationOnce(() => {
      throw reason
    })
    expect(await outcomes()).toEqual(Array(2).fill({ status: 'rejected', reason }))
  }
  expect((await outcomes()).map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
})
