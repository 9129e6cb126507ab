import { createNetwork } from '@heddle/core'
import { expect, it } from 'vitest'
import chaincode from '../src/chaincode.ts'
import { collections } from './collections.ts'

it('rejects an unknown function, and a letter without a valid document list', async () => {
  await using network = await createNetwork({
    organizations: ['ImporterBank', 'ExporterBank', 'Carrier'],
    chaincodes: { letters: { chaincode, endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')", collections } },
  })
  const bank = network.gateway('ImporterBank').contract('letters')
  const refused = (message: string) => ({ code: 'ENDORSE_REFUSED', message: expect.stringContaining(message) })
  for (const name of ['pai', 'constructor', 'toString', '__proto__'])
    await expect(bank.submit(name)).rejects.toMatchObject(refused(`unknown function '${name}'`))
  for (const documents of [undefined, 'bill of lading', [7]])
    await expect(bank.submit('apply', JSON.stringify({ id: 'L', amount: 5, documents }))).rejects.toMatchObject(
      refused("letter L needs 'documents'"),
    )
})
