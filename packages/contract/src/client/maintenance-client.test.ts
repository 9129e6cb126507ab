import { expect, it } from 'vitest'
import { maintenanceClient } from './maintenance-client.ts'

/** Fills with one outcome for each transaction, and returns the sizes of the batches. */
async function sizesFor(...failures: (object | undefined)[]): Promise<unknown[]> {
  const sizes: unknown[] = []
  const submit = async (_: string, size: unknown) => {
    const failure = failures[sizes.push(size) - 1]
    if (failure !== undefined) throw failure
    return { count: 1, isDone: sizes.length === failures.length }
  }
  await maintenanceClient(async () => false, submit, Error).fillIndexes({ batchSize: 8 })
  return sizes
}

it('shrinks a batch while it conflicts, and grows it again', async () => {
  const conflict = { code: 'TRANSACTION_CONFLICT' }
  expect(await sizesFor(conflict, conflict, undefined, undefined, undefined, undefined)).toEqual([8, 4, 2, 4, 8, 8])
  await expect(sizesFor(conflict, conflict, conflict, conflict)).rejects.toBe(conflict)
})

it('stays below a size that a peer has refused, but does not retry an error of the contract', async () => {
  expect(await sizesFor({ code: 'ENDORSE_REFUSED' }, undefined, undefined)).toEqual([8, 4, 4])
  const notUnique = { code: 'ENDORSE_REFUSED', reason: { name: 'NotUnique' } }
  await expect(sizesFor(notUnique, undefined)).rejects.toBe(notUnique)
})
