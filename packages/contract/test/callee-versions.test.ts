import { contractReference, defineContract } from '@heddle/contract'
import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'
import * as z from 'zod'

const Limit = z.object({ cents: z.bigint(), note: z.string().optional() })
const Short = z.object({ missing: z.int() })

/** Its function `of` returns a limit, and `refuse` fails with this data. */
const limitsWith = (returns: z.ZodType, error: z.ZodType = Short, data: unknown = { missing: 1 }) =>
  defineContract({
    name: 'limits',
    errors: { Short: error },
    functions: {
      of: { readOnly: true, returns, run: () => ({ cents: 100n }) },
      refuse: { readOnly: true, run: (ctx) => Promise.reject(ctx.errors.Short(data)) },
    },
  })
const limits = limitsWith(Limit)
const loansWith = (callee: typeof limits) =>
  defineContract({
    name: 'loans',
    uses: { limits: callee },
    errors: { Short: z.string() },
    functions: { pass: { readOnly: true, run: (ctx) => ctx.contracts.limits.refuse() } },
  })
const reference = contractReference<typeof limits>('limits') as never
const start = (loans: unknown, callee = limits) =>
  createNetwork({
    organizations: ['A', 'B'],
    chaincodes: { limits: { chaincode: callee }, loans: { chaincode: loans as never } },
  })

it('stops the deployment of a callee whose results a caller with a reference would misread', async () => {
  await using network = await start(loansWith(reference))
  const deploy = (chaincode: typeof limits) => network.channel('main').deploy('limits', { chaincode, version: '2' })
  for (const [changed, subject] of [
    [limitsWith(z.object({ amount: z.bigint() })), 'field cents in the result of of'],
    [limitsWith(Limit.extend({ cents: z.string() })), 'field cents in the result of of'],
    [limitsWith(Limit.extend({ cents: z.int() })), 'field cents in the result of of'],
    [limitsWith(Limit.partial()), 'field cents in the result of of'],
    [limitsWith(Limit.omit({ note: true })), 'field note in the result of of'],
    [limitsWith(Limit.nullable()), 'the result of of'],
    [limitsWith(Limit, z.object({ why: z.string() })), 'field missing in the error Short'],
  ] as const)
    await expect(deploy(changed)).rejects.toThrow(`${subject} changes, which loans would misread`)
  await deploy(limitsWith(Limit.extend({ currency: z.string() })))
})

it('lets a callee change if its callers have its schemas, with which they refuse what does not fit', async () => {
  const loans = loansWith(limits)
  await using network = await start(loans)
  const chaincode = limitsWith(z.string(), z.object({ why: z.string() }), { why: 'no' })
  await network.channel('main').deploy('limits', { chaincode, version: '2' })
  await expect(network.gateway('A').contract(loans).evaluate.pass()).rejects.toThrow('another version of limits is deployed')
})

it.each([
  ['the contract', limits],
  ['a reference', reference],
])("keeps the reason of a callee's error whose name the caller declares too, with %s", async (_, callee) => {
  const loans = loansWith(callee)
  await using network = await start(loans)
  const refusal = network
    .gateway('A')
    .contract(loans)
    .evaluate.pass(undefined, { endorsingOrganizations: ['BMSP'] })
  await expect(refusal).rejects.toMatchObject({ reason: { name: 'Short', data: { missing: 1 } } })
})
