import { TxValidationCode } from '@heddle/api/ledger'
import { ProcessedTransaction } from '@heddle/api/model'
import { expect, it } from 'vitest'
import type { GatewayConnection, ProposalCall } from './connection.ts'
import { createGateway } from './gateway.ts'

it('connects over a custom connection with only an identity', async () => {
  const calls: ProposalCall[] = []
  const connection: Partial<GatewayConnection> = {
    channels: ['main'],
    evaluate: async (call) => {
      calls.push(call)
      return { status: 200, message: '', payload: Buffer.from('yes') }
    },
  }
  const signer = { sign: () => Uint8Array.of(1) }
  const gateway = createGateway(connection as GatewayConnection, { mspId: 'Org1MSP', identity: Uint8Array.of(1, 2), signer })
  expect(Buffer.from(await gateway.contract('asset').evaluate('get')).toString()).toBe('yes')
  await gateway.contract('asset').evaluate('get')
  expect(new Set(calls.map(({ transactionId }) => transactionId)).size).toBe(2)
})

/** Returns a contract on a peer that checks nothing, and reports the same `code` for every ID. Its ledger has the payload `recorded`. */
function onPlainPeer({ message = '', code = 0, recorded }: { message?: string; code?: number; recorded?: string }) {
  const response = { status: 200, message, payload: Buffer.from('result') }
  const connection: Partial<GatewayConnection> = {
    channels: ['main'],
    endorse: async () => ({ payload: Buffer.from('mine'), response, endorsers: [] }),
    submit: async () => {},
    commitStatus: async () => ({ code, blockNumber: 7 }),
    async evaluate() {
      if (recorded === undefined) throw new Error('access denied')
      return { ...response, payload: ProcessedTransaction.encode({ transactionEnvelope: { payload: Buffer.from(recorded) } }) }
    },
  }
  const identity = { mspId: 'Org1MSP', identity: Uint8Array.of(1, 2), signer: { sign: () => Uint8Array.of(1) } }
  return createGateway(connection as GatewayConnection, identity).contract('asset')
}

it('refuses to submit a result that is only for evaluation, although the peer has prepared it', async () => {
  await expect(onPlainPeer({ message: 'evaluate only' }).submit('get')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
})

it('reads a transaction back only if the caller chose its nonce, and fails unless it is the same', async () => {
  const options = { nonce: new Uint8Array(24) }
  expect(String(await onPlainPeer({}).submit('put'))).toBe('result')
  expect(String(await onPlainPeer({ recorded: 'mine' }).submit('put', options))).toBe('result')
  await expect(onPlainPeer({}).submit('put', options)).rejects.toMatchObject({ code: 'COMMIT_STATUS_UNAVAILABLE' })
  const loser = onPlainPeer({ recorded: 'another' })
  await expect(loser.submit('put', options)).rejects.toThrow('another call with the same nonce came first')
  expect(await (await loser.submitAsync('put', options)).getStatus()).toMatchObject({
    status: 'DUPLICATE_TXID',
    successful: false,
  })
})

it('advises a new nonce after a conflict has used up the chosen one', async () => {
  const contract = onPlainPeer({ code: TxValidationCode.MVCC_READ_CONFLICT })
  await expect(contract.submit('put', { nonce: new Uint8Array(24) })).rejects.toThrow('again, with a nonce derived from')
  await expect(contract.submit('put')).rejects.toThrow('retryConflicts')
})
