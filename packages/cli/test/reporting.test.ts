import { CommitError } from '@heddle/client'
import { expect, it } from 'vitest'
import { withCommandErrors } from '../src/network/client.ts'

it('reports an invalid transaction, as from concurrent chaincode commits, as a command error', async () => {
  const failed = new CommitError('TRANSACTION_CONFLICT', 'failed to commit', {
    status: 'MVCC_READ_CONFLICT',
    transactionId: 'abc',
  })
  await expect(withCommandErrors(() => Promise.reject(failed))).rejects.toMatchObject({
    code: 'COMMAND_NOT_VALID',
    message: expect.stringContaining('a concurrent transaction'),
    data: { transactionId: 'abc', status: 'MVCC_READ_CONFLICT' },
  })
})
