import { createHash } from 'node:crypto'
import type { SignatureCheck } from '@heddle/api/identity'
import * as model from '@heddle/api/model'
import fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { decodeSignature, encodeSignature } from '../src/encoding.ts'
import { batchedFormat } from '../src/index.ts'
import { buildTree, rootMessage, rootOf } from '../src/merkle-tree.ts'
import { TestKey, TestVerifier } from './scheme.fixture.ts'

const [key, otherKey] = [new TestKey(), new TestKey()]
const batches = fc.uniqueArray(fc.uint8Array({ maxLength: 100 }), { minLength: 2, maxLength: 32, size: 'max', selector: String })
const numbered = (count: number): Uint8Array[] => Array.from({ length: count }, (_, i) => Buffer.from(`message ${i}`))
const bytesOf = (digest: string): Buffer => Buffer.from(digest, 'latin1')
const sha256 = (...parts: Uint8Array[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()

async function signed(messages: readonly Uint8Array[], by = key): Promise<SignatureCheck[]> {
  const signer = batchedFormat.signer(by)
  return Promise.all(messages.map(async (data) => ({ key: by, data, signature: await signer.sign(data) })))
}

/** Expects forgeries to be invalid before, beside and after the genuine signatures, and those to stay valid. */
async function expectForged(forged: readonly SignatureCheck[], genuine: readonly SignatureCheck[]): Promise<void> {
  const all = [...forged, ...genuine]
  for (const calls of [[forged, genuine], [all], [genuine, forged]]) {
    const verifier = batchedFormat.verifier(new TestVerifier())
    for (const items of calls) expect(await verifier.verifyAll(items)).toEqual(items.map((item) => genuine.includes(item)))
  }
}

describe('a batched signature', () => {
  it.each(Array.from({ length: 31 }, (_, i) => i + 2))(
    'in a batch of %i is valid alone, and only to this verifier',
    async (count) => {
      const items = await signed(numbered(count))
      for (const item of items) expect(await batchedFormat.verifier(new TestVerifier()).verifyAll([item])).toEqual([true])
      expect(await new TestVerifier().verifyAll(items)).not.toContain(true)
    },
  )

  it('has the layout and the hashes that SECURITY.md describes', () => {
    const [messages, salts] = [numbered(3), Buffer.from(Array.from({ length: 48 }, (_, i) => i))]
    const [a, b, c] = messages.map((message, i) => sha256(Buffer.of(0), salts.subarray(16 * i, 16 * i + 16), sha256(message)))
    const ab = sha256(Buffer.of(1), a!, b!)
    const { root, paths } = buildTree(messages, salts)
    expect(rootMessage(root)).toEqual(
      Buffer.concat([Buffer.alloc(64), Buffer.from('Heddle batch signature v1\0'), sha256(Buffer.of(1), ab, c!)]),
    )
    const [marker, ordinary] = [Buffer.from('heddle-batch-v1\0'), Buffer.from('ordinary')]
    expect(paths.map((path) => encodeSignature(path, ordinary))).toEqual([
      Buffer.concat([marker, Buffer.of(2, 0b00), salts.subarray(0, 16), b!, c!, ordinary]),
      Buffer.concat([marker, Buffer.of(2, 0b01), salts.subarray(16, 32), a!, c!, ordinary]),
      Buffer.concat([marker, Buffer.of(1, 0b1), salts.subarray(32), ab, ordinary]),
    ])
  })

  it('has one encoding', () => {
    const header = fc.tuple(fc.integer({ min: 0, max: 6 }), fc.integer({ min: 0, max: 40 }))
    const decoded = vi.fn()
    fc.assert(
      fc.property(header, fc.uint8Array({ maxLength: 300, size: 'max' }), (start, rest) => {
        const bytes = Buffer.concat([Buffer.from('heddle-batch-v1\0'), Buffer.from(start), rest])
        const found = decodeSignature(bytes)
        if (found === undefined) return
        decoded()
        expect(encodeSignature(found, found.rootSignature)).toEqual(bytes)
        expect(found.sides).toBeLessThan(2 ** found.siblings.length)
        expect(found.siblings.length).toBeLessThanOrEqual(5)
      }),
      { numRuns: 2_000 },
    )
    expect(decoded).toHaveBeenCalled()
  })

  it('is invalid with any bit changed, cut short or extended', async () => {
    const items = await signed(numbered(5))
    for (const item of [items[1]!, items[4]!]) {
      const { signature } = item
      const flipped = Array.from({ length: 8 * signature.length }, (_, bit) =>
        Uint8Array.from(signature).with(bit >> 3, signature[bit >> 3]! ^ (1 << (bit & 7))),
      )
      const cut = Array.from(signature, (_, length) => signature.subarray(0, length))
      const altered = [...flipped, ...cut, Buffer.concat([signature, Buffer.of(0)])].map((each) => ({ ...item, signature: each }))
      const verifier = batchedFormat.verifier(new TestVerifier())
      expect(await verifier.verifyAll([item])).toEqual([true])
      expect(await verifier.verifyAll(altered)).not.toContain(true)
      expect(verifier.isCanonicalSignature!(key, signature)).toBe(true)
      expect(verifier.isCanonicalSignature!(key, altered.at(-1)!.signature)).toBe(false)
    }
  })

  it('is invalid with a path of more than five siblings, although its key has signed the root', async () => {
    const messages = numbered(33)
    const { root, paths } = buildTree(messages, new Uint8Array(16 * 33))
    const check = (i: number) => ({ key, data: messages[i]!, signature: encodeSignature(paths[i]!, key.sign(rootMessage(root))) })
    await expectForged([check(0)], [check(32)])
  })

  it('does not hold for another message, another key or the root of another batch', () =>
    fc.assert(
      fc.asyncProperty(batches, fc.nat(), async (messages, seed) => {
        const [items, again, foreign] = await Promise.all([signed(messages), signed(messages), signed(messages, otherKey)])
        const at = seed % items.length
        const item = items[at]!
        const withRootOf = ({ signature }: SignatureCheck) =>
          encodeSignature(decodeSignature(item.signature)!, decodeSignature(signature)!.rootSignature)
        const forged = [
          { ...item, data: items[(at + 1) % items.length]!.data },
          { ...item, data: Buffer.concat([item.data, Buffer.of(0)]) },
          { ...item, key: otherKey },
          { ...item, signature: withRootOf(again[at]!) },
          { ...item, key: otherKey, signature: withRootOf(foreign[at]!) },
        ]
        await expectForged(forged, [...items, again[at]!, foreign[at]!])
      }),
      { numRuns: 30 },
    ))

  it('does not make a leaf, an inner node or the root into a signed message', () =>
    fc.assert(
      fc.asyncProperty(batches, async (messages) => {
        const [item] = (await signed(messages)) as [SignatureCheck]
        const { salt, siblings, sides, rootSignature } = decodeSignature(item.signature)!
        const forged = Array.from({ length: siblings.length + 1 }, (_, height) => {
          const nodeAt = (level: number) => bytesOf(rootOf(item.data, { salt, siblings: siblings.slice(0, level), sides }))
          const children = height === 0 ? [salt, sha256(item.data)] : [nodeAt(height - 1), bytesOf(siblings[height - 1]!)]
          const rest = encodeSignature({ salt, siblings: siblings.slice(height), sides: sides >> height }, rootSignature)
          const offered = [nodeAt(height), ...[[], [0], [1]].map((domain) => Buffer.concat([Buffer.from(domain), ...children]))]
          return offered.flatMap((data) => [rest, item.signature, rootSignature].map((signature) => ({ key, data, signature })))
        })
        await expectForged(forged.flat(), [item])
      }),
      { numRuns: 20 },
    ))

  it('signs a root message that none of the signed messages of Fabric can be or start with', () => {
    const message = rootMessage('r'.repeat(32))
    for (const type of [model.Proposal, model.Payload, model.ProposalResponsePayload, model.SignatureHeader, model.GossipMessage])
      for (let length = 1; length <= message.length; length++)
        expect(() => type.decode(message.subarray(0, length))).toThrow(model.DecodeError)
  })

  it('does not let anyone confirm a guess of the message beside it', async () => {
    const siblingOf = async () => decodeSignature((await signed(numbered(2)))[0]!.signature)!.siblings[0]
    expect(await siblingOf()).not.toBe(await siblingOf())
  })
})

describe('an ordinary signature', () => {
  it('keeps its verdict, also in a further encoding and beside batched ones', async () => {
    const data = Buffer.from('alone')
    const signatures = [key.sign(data), Buffer.concat([key.sign(data), Buffer.of(0)]), otherKey.sign(data)]
    const items = [...signatures.map((signature) => ({ key, data, signature })), ...(await signed(numbered(2)))]
    expect(await batchedFormat.verifier(new TestVerifier()).verifyAll(items)).toEqual([true, true, false, true, true])
  })

  it('stays valid in a scheme whose signatures look like batched ones', async () => {
    const { signature: lookalike } = (await signed(numbered(2)))[0]!
    const data = Buffer.from('alone')
    const ordinary = {
      verifyAll: (items: readonly SignatureCheck[]) => items.map((item) => item.data === data && item.signature === lookalike),
    }
    expect(await batchedFormat.verifier(ordinary).verifyAll([{ key, data, signature: lookalike }])).toEqual([true])
  })
})

describe('the cache', () => {
  it('verifies a root once, also for calls that overlap', async () => {
    const ordinary = new TestVerifier()
    const verifier = batchedFormat.verifier(ordinary)
    const items = await signed(numbered(32))
    const verdicts = await Promise.all([...items.map((item) => [item]), items].map(async (each) => verifier.verifyAll(each)))
    expect([...verdicts.flat(), ...(await verifier.verifyAll(items))]).toEqual(Array(96).fill(true))
    expect(ordinary.verified).toBe(1)
  })

  it('forgets the oldest root instead of growing', async () => {
    const ordinary = { verifyAll: vi.fn((items: readonly SignatureCheck[]) => items.map(() => true)) }
    const verifier = batchedFormat.verifier(ordinary)
    const { signature } = (await signed(numbered(2)))[0]!
    const items = numbered(4_097).map((data) => ({ key, data, signature }))
    for (const each of [items, items.slice(1), items.slice(0, 1)]) await verifier.verifyAll(each)
    expect(ordinary.verifyAll.mock.calls.map(([checks]) => checks.length)).toEqual([4_097, 1])
  })

  it('does not take a failure of the verifier for a verdict', async () => {
    const ordinary = new TestVerifier()
    const verifier = batchedFormat.verifier(ordinary)
    const items = await signed(numbered(2))
    vi.spyOn(ordinary, 'verifyAll').mockRejectedValueOnce(new Error('the pool has closed'))
    const outcomes = await Promise.allSettled(items.map(async (item) => verifier.verifyAll([item])))
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    expect(await verifier.verifyAll(items)).toEqual([true, true])
  })
})
