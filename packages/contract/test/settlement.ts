import type { Gateway } from '@heddle/client'
import { expect } from 'vitest'
import { bonds, cash, trades } from './settlement.fixture.ts'

export async function openAccounts(gateway: Gateway): Promise<void> {
  for (const [id, units] of Object.entries({ ann: 100, bob: 0 })) await gateway.contract(cash).submit.open({ id, units })
  for (const [id, units] of Object.entries({ ann: 0, bob: 5 })) await gateway.contract(bonds).submit.open({ id, units })
}

export async function balances(gateway: Gateway): Promise<number[]> {
  return [...(await gateway.contract(cash).evaluate.all()), ...(await gateway.contract(bonds).evaluate.all())].map(
    ({ units }) => units,
  )
}

/** Checks what the settlement does on peers that cannot treat a transaction as one unit. */
export async function checkUnaidedSettlement(gateway: Gateway): Promise<void> {
  const { submit, evaluate } = gateway.contract(trades)
  const trade = { buyer: 'ann', seller: 'bob', price: 10 }
  const pay = (units: number, to = 'bob') => ({ from: 'ann', to, units })
  await submit.settle({ id: 't1', ...trade })
  await expect(submit.settle({ id: 't2', ...trade, price: 91 })).rejects.toMatchObject({
    reason: { name: 'Short', data: { missing: 1 } },
  })
  expect(await submit.attempt(pay(95))).toBe('short of 5')
  expect(await evaluate.totals()).toEqual([2, 2])

  await expect(submit.payAll([pay(60), pay(60)])).rejects.toThrow('cannot show a call of cash what an earlier call has written')
  await expect(submit.attempt(pay(30, 'nobody'))).rejects.toThrow('cannot undo what cash may have written')
  await expect(submit.settle({ id: 't3', ...trade, isAnnounced: true })).rejects.toThrow('drops the events of a contract')
  await expect(submit.freeze('bob')).rejects.toThrow('this peer cannot tell which one is calling')
  await expect(gateway.contract(cash).raw.submit('heddle:call:move', JSON.stringify(pay(1)), '')).rejects.toThrow(
    'UnknownFunction',
  )
  expect(await balances(gateway)).toEqual([90, 10, 1, 4])
}
