import { decodeError, encodeError } from '@heddle/api/transport'
import { NodeError } from '@heddle/core/internal/node/errors'
import { expect, it, vi } from 'vitest'
import { decodeOutcomes } from './broadcast-codec.ts'

const where = { to: 'mallory', service: 'broadcast', channel: 'main' }

it('does not parse an error that is longer than any that a node sends', () => {
  const longest = encodeError(new NodeError('NODE_BAD_CALL', '\u0001'.repeat(1 << 20)))
  expect(decodeError(longest, where)).toMatchObject({ code: 'NODE_BAD_CALL' })
  using parse = vi.spyOn(JSON, 'parse')
  expect(decodeError(Buffer.alloc(1 << 20, '['), where)).toMatchObject({ code: 'TRANSPORT_HANDLER_FAILED' })
  expect(parse).not.toHaveBeenCalled()
})

it('decodes no more outcomes than envelopes were sent', () => {
  using parse = vi.spyOn(JSON, 'parse')
  expect(decodeOutcomes(Buffer.alloc(5000, Uint8Array.of(1, 0, 0, 0, 0)), 2, where)).toBeUndefined()
  expect(parse).toHaveBeenCalledTimes(2)
})
