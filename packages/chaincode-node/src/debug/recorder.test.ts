import { expect, it } from 'vitest'
import { ledgerOf } from './ledger-call.ts'
import { Recorder } from './recorder.ts'

it('hides public writes in a trace once the chaincode has had private values', async () => {
  const secret = Buffer.from('secret')
  const recorder = new Recorder(ledgerOf((method) => (method === 'getState' ? secret : undefined)))
  const { ledger } = recorder
  await ledger.putState('before', Buffer.from('open'))
  await ledger.getState('price', 'deals')
  await ledger.putState('after', secret)
  await ledger.setEvent('said', secret)
  expect(recorder.trace().calls.map(({ call }) => call)).toEqual([
    'putState("before", open)',
    'getState("price") in "deals"',
    'putState("after", <6 private bytes>)',
    'setEvent("said", <6 private bytes>)',
  ])
})
