import { createNetwork, systemClock } from '@heddle/sdk'
import { expect, it } from 'vitest'
import chaincode from '../src/chaincode.ts'
import { collections } from './collections.ts'

it('issues and amends letters only as far as the funds cover all of them', async () => {
  await using network = await createNetwork({
    organizations: ['ImporterBank', 'ExporterBank', 'Carrier'],
    chaincodes: { letters: { chaincode, endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')", collections } },
  })
  const { submit, evaluate } = network.gateway('ImporterBank').contract(chaincode)
  const transient = { terms: { amount: 60, currency: 'USD', goods: 'tea' } }
  const application = { applicant: 'a', beneficiary: 'b', documents: [] }
  const notCovered = { reason: { name: 'NotCovered' } }
  await submit.open({ bank: 'ImporterBankMSP' }, { transient: { balance: 100 } })
  for (const id of ['A', 'B']) await submit.apply({ ...application, id }, { transient })
  await submit.issue({ id: 'A' })
  await expect(submit.issue({ id: 'B' })).rejects.toMatchObject(notCovered)
  await expect(submit.amend({ id: 'A' }, { transient: { amount: 101 } })).rejects.toMatchObject(notCovered)
  await submit.amend({ id: 'A' }, { transient: { amount: 40 } })
  await submit.issue({ id: 'B' })
  await submit.apply({ ...application, id: 'Z', applicant: 'another' }, { transient })
  expect((await evaluate.ofApplicant({ applicant: 'a' })).values).toMatchObject([{ id: 'A' }, { id: 'B', status: 'issued' }])
  await expect(submit.apply({ ...application, id: 'C', documents: [7 as never] }, { transient })).rejects.toMatchObject({
    reason: { name: 'InvalidArguments', data: { issues: [{ path: ['documents', 0] }] } },
  })
})

it("lists a letter's changes in the ledger's order, whatever the clocks of the clients say", async () => {
  await using network = await createNetwork({
    organizations: ['ImporterBank', 'ExporterBank', 'Carrier'],
    chaincodes: { letters: { chaincode, endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')", collections } },
  })
  const { submit, evaluate } = network.gateway('ImporterBank').contract(chaincode)
  const clock = Object.assign(Object.create(systemClock), { now: () => systemClock.now() - 60_000 })
  const transient = { terms: { amount: 60, currency: 'USD', goods: 'tea' } }
  await submit.open({ bank: 'ImporterBankMSP' }, { transient: { balance: 100 } })
  await submit.apply({ id: 'A', applicant: 'a', beneficiary: 'b', documents: [] }, { transient })
  await submit.issue({ id: 'A' })
  await network.gateway('Carrier', { clock }).contract(chaincode).submit.ship({ id: 'A', vessel: 'Aurora' })
  await network.gateway('ExporterBank').contract(chaincode).submit.present({ id: 'A', documents: [] })
  await network.channel('main').synchronize()
  const changes = (await evaluate.history({ id: 'A' })).map(({ change }) => change)
  expect(changes).toEqual(['presented', 'shipped', 'issued', 'applied'])
})
