import { type ChaincodeStub, createNetwork } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import { z } from 'zod'
import { defineContract } from '../src/index.ts'

const gate = defineContract({
  name: 'gate',
  errors: { Closed: z.object({ by: z.string() }), Empty: z.void() },
  functions: {
    pass: {
      args: z.object({ isOpen: z.boolean() }),
      run(ctx, { isOpen }) {
        if (!isOpen) throw ctx.errors.Closed({ by: 'farm' })
      },
    },
  },
})
let forged = ''
const chaincode = (stub: ChaincodeStub) => (stub.getMspID() === 'SpyMSP' ? Promise.reject(new Error(forged)) : gate.invoke(stub))
const network = await createNetwork({ organizations: ['Farm', 'Spy'], chaincodes: { gate: { chaincode } }, debug: false })
afterAll(() => network.stop())
const client = network.gateway('Farm').contract(gate)

function refusal(message: string, isOpen: boolean) {
  forged = message
  return client.submit.pass({ isOpen }, { endorsingOrganizations: ['SpyMSP', 'FarmMSP'] }).catch((error) => error)
}

it("prefers the refusal of the client's own organization", async () => {
  expect(await refusal('[Closed] {"by":"spy"}', false)).toMatchObject({
    message: expect.stringContaining('peer0.farm'),
    refusedBy: 'FarmMSP',
    reason: { data: { by: 'farm' } },
  })
})

it("types another organization's refusal only if it matches its schema, and names that organization", async () => {
  expect(await refusal('[Closed] {"by":"spy"}', true)).toMatchObject({ refusedBy: 'SpyMSP', reason: { name: 'Closed' } })
  expect(client.isError(await refusal('[Empty] null', true), 'Empty')).toBe(true)
  expect(client.isError(await refusal('[Closed] {"by":{"x":1}}', true))).toBe(false)
})

it('explains a built-in error without trusting its data', async () => {
  expect((await refusal('[InvalidArguments] null', true)).message).toContain('[InvalidArguments] null')
  expect((await refusal('[NotFound] {"key":[],"table":"a\\nb"}', true)).message).toContain('of table a b does not exist')
})
