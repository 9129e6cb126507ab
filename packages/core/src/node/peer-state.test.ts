import { expect, it } from 'vitest'
import { decodePeerState, encodePeerState, findRunning } from './peer-state.ts'

const NONE = new Uint8Array(0)

it.each([
  ['a peer of Heddle', { version: '1.0', sequence: 2 }, true],
  ['a peer that has an earlier definition of that version', { version: '1.0', sequence: 1 }, false],
  ['a peer of Fabric, which gives the sequence as the version', { version: '2', sequence: 2 }, true],
  ['a peer that reports no sequence', { version: '1.0' }, true],
  ['a peer without a sequence, and with another version', { version: '2' }, false],
])('knows whether %s runs a definition', (_, reported, expected) => {
  const state = { height: 1, chaincodes: [{ name: 'cc', ...reported }], membershipInfo: NONE, stateInfo: NONE, tlsAuthority: '' }
  const { chaincodes } = decodePeerState(encodePeerState(state))
  expect(findRunning(chaincodes, { name: 'cc', version: '1.0', sequence: 2 }) !== undefined).toBe(expected)
})
