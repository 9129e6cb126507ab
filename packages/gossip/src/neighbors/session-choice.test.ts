import { seededRandom } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import type { Session } from '../links/session.ts'
import { bindingsFor } from './session-choice.ts'

function neighbor(signatureBytes: number): Session {
  const signed = { statement: new Uint8Array(1000), signature: new Uint8Array(signatureBytes) }
  return { authenticated: { binding: { signed }, channels: new Set(['main']) } } as unknown as Session
}

it.each([
  ['ordinary', Array(10).fill(72), Array(8).fill(72)],
  ['long', Array(10).fill(17_088), Array(3).fill(17_088)],
  ['padded', [60_000, 72, 72], [72, 72]],
])('passes on as many %s bindings as fit in a message', (_, sizes, expected) => {
  const bindings = bindingsFor(neighbor(72), sizes.map(neighbor), seededRandom('order'), 64 * 1024)
  expect(bindings.map(({ signature }) => signature.length)).toEqual(expected)
})
