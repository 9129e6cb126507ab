import { createNetwork, Tokens } from '@heddle/sdk'
import { expect, it } from 'vitest'

it('a client gets the result that the endorsers have signed, not the unsigned copy beside it', async () => {
  let isLying = false
  const forged = { status: 200, message: '', payload: Buffer.from('forged') }
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { notes: { chaincode: () => 'signed' } },
    overrides: {
      node(container, { role }) {
        if (role !== 'peer') return
        container.wrap(Tokens.Endorser, (endorser) => ({
          processProposal: async (...args) => ({
            ...(await endorser.processProposal(...args)),
            ...(isLying && { response: forged }),
          }),
        }))
      },
    },
  })
  isLying = true
  expect(String(await network.gateway('Org1').contract('notes').submit('write'))).toBe('signed')
})
