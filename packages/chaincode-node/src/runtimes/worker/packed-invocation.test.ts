import fc from 'fast-check'
import { expect, it } from 'vitest'
import { packInvocation, unpackInvocation } from './packed-invocation.ts'

// Views of larger buffers, as the fields of a decoded proposal are.
const bytes = fc.uint8Array().map((each) => each.subarray(1))
const named = fc.array(fc.tuple(fc.string(), bytes), { maxLength: 3 }).map((entries) => new Map(entries))
const invocations = fc.record({
  channelId: fc.string(),
  txId: fc.string(),
  chaincode: fc.string(),
  args: fc.array(bytes),
  isInit: fc.boolean(),
  isCalled: fc.boolean(),
  isTraced: fc.boolean(),
  maxValueBytes: fc.nat(),
  creator: bytes,
  nonce: bytes,
  transient: named,
  timestamp: fc.record({ seconds: fc.integer(), nanos: fc.nat() }),
  signedProposal: bytes,
  decorations: named,
})

it('an invocation reaches a thread unchanged', () => {
  fc.assert(
    fc.property(invocations, (invocation) => {
      expect(unpackInvocation(structuredClone(packInvocation(invocation)))).toEqual(invocation)
    }),
  )
})
