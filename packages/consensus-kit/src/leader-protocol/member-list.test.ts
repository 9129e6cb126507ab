import { message } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import { expect, it } from 'vitest'
import { listMembers, membersOf } from './member-list.ts'

const read = (consensusMetadata: Uint8Array) => [...membersOf({ consensusMetadata } as OrderingConfig)]

it('writes members that configtxlator can decode as an empty message, and still reads those of release 0.3', () => {
  const metadata = listMembers([{ name: 'a', mspId: 'M', identity: new Uint8Array(0) }])
  expect(message('google.protobuf.Empty', {}).decode(metadata)).toEqual({})
  expect(read(metadata)).toEqual([['a', 'M']])
  expect(read(Buffer.from('\x01\x01\x01a\x01M'))).toEqual([['a', 'M']])
})
