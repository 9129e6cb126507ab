import { Status } from '@heddle/client/protocol'
import { EndorseError } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { endorseStatus } from './gateway-status.ts'
import type { ProposalFacts } from './proposal-facts.ts'

const proposal = { channel: 'main', chaincode: 'vault', transactionId: 'id', hasTransient: true } as ProposalFacts

it.each([
  ['PRIVATE_DATA_PEER_BEHIND', 'UNAVAILABLE'],
  ['PRIVATE_DATA_PEER_BUSY', 'UNAVAILABLE'],
  ['NODE_CATCHING_UP', 'UNAVAILABLE'],
  ['TRANSIENT_STORE_FULL', 'UNAVAILABLE'],
  ['PRIVATE_DATA_NOT_DISTRIBUTED', 'ABORTED'],
] as const)("reports an endorser's %s as %s", (code, status) => {
  const details = [{ node: 'peer0.org2', mspId: 'Org2MSP', code, message: 'failed' }]
  const error = new EndorseError('ENDORSE_UNAVAILABLE', 'no endorsement', { stage: 'first', details })
  expect(endorseStatus(error, proposal, [], (node) => node)).toMatchObject({ status: Status[status] })
})
