// Typical mistakes that must not compile. `npm test` checks this file with the compiler, and never runs it.
import { contractReference, defineContract } from '@heddle/contract'
import { createNetwork, type Network } from '@heddle/sdk'
import * as z from 'zod'
import custody from './custody.fixture.ts'

const network = await createNetwork({
  organizations: ['Farm', { name: 'Mill' }],
  channels: { trade: {} },
  chaincodes: { custody: { chaincode: custody } },
})
const gateway = network.gateway('Mill', { channel: 'trade' })
const client = gateway.contract(custody)
const offer = { farm: 'a', number: 1, deal: 'd' }
const price = { cents: 1 }
const lot = await client.submit.offer(offer, { transient: { price }, retryConflicts: 2 })
lot.kilos satisfies number
network satisfies Network
network.gateway(String(lot.holder))

// @ts-expect-error organization
network.gateway('Fram')
// @ts-expect-error an MSP ID in place of an organization
network.organization('FarmMSP')
// @ts-expect-error channel
network.channel('main')
// @ts-expect-error channel of a gateway
gateway.channel('trad')
// @ts-expect-error default channel
network.gateway('Farm', { channel: 'trad' })
// @ts-expect-error chaincode
gateway.contract('custdy')
// @ts-expect-error a contract that is not deployed
gateway.contract(defineContract({ name: 'other', functions: {} }))
// @ts-expect-error function
await client.submit.ofer(offer)
// @ts-expect-error function, through a reference
await gateway.contract(contractReference<typeof custody>('custody')).evaluate.price()
// @ts-expect-error a query is submitted
await client.submit.prices()
// @ts-expect-error a transaction is only evaluated
await client.evaluate.forget({ deal: 'd' })
// @ts-expect-error no argument
await client.submit.forget()
// @ts-expect-error missing field
await client.submit.register({ farm: 'a' })
// @ts-expect-error type of a field
await client.submit.forget({ deal: 1 })
// @ts-expect-error a private value among the arguments
await client.submit.forget({ deal: 'd', price })
// @ts-expect-error no transient data
await client.submit.offer(offer)
// @ts-expect-error transient key
await client.submit.offer(offer, { transient: { price, notes: '' } })
// @ts-expect-error transient value
await client.submit.offer(offer, { transient: { price: 1 } })
// @ts-expect-error option
await client.submit.forget({ deal: 'd' }, { retry: 1 })
// @ts-expect-error field of a result
void lot.weight
for await (const event of client.events({ startBlock: 0 })) {
  // @ts-expect-error event
  if (event.name === 'offerd') break
  // @ts-expect-error field of another event
  if (event.name === 'offered') void event.payload.kilos
}
const error: unknown = undefined
// @ts-expect-error error
client.isError(error, 'NotOwner')
// @ts-expect-error field of an error
if (client.isError(error, 'NotHolder')) void error.reason.data.owner

const Row = z.object({ a: z.string(), b: z.string() })
// @ts-expect-error a key that is not a field
defineContract({ name: 'x', tables: { rows: { key: ['c'], value: Row } }, functions: {} })
defineContract({ name: 'x', functions: { bare: { run: (ctx) => void ctx.caller.id } } })
defineContract({
  name: 'x',
  tables: { rows: { key: ['a', 'b'], value: Row }, secrets: { key: ['a'], value: Row, collection: 'c' } },
  events: { added: Row },
  errors: { Bad: Row },
  functions: {
    // @ts-expect-error result
    result: { returns: Row, run: () => ({ a: '' }) },
    // @ts-expect-error a result without a schema
    undeclared: { args: Row, run: (_, row) => row },
    // @ts-expect-error a query writes
    query: { readOnly: true, args: Row, run: (ctx, row) => ctx.tables.rows.put(row) },
    literal: { returns: z.object({ state: z.enum(['open']) }), run: async (_ctx) => ({ state: 'open' }) },
    body: {
      args: Row,
      async run(ctx, row) {
        // @ts-expect-error argument
        void row.c
        // @ts-expect-error transient key
        void ctx.transient.price
        // @ts-expect-error table
        await ctx.tables.row.put(row)
        // @ts-expect-error record
        await ctx.tables.rows.put({ a: '' })
        // @ts-expect-error incomplete key
        await ctx.tables.rows.get({ a: '' })
        // @ts-expect-error not a prefix
        await ctx.tables.rows.list({ b: '' })
        // @ts-expect-error the record may be absent
        void (await ctx.tables.rows.get(row)).a
        // @ts-expect-error private data has no history
        await ctx.tables.secrets.history(row)
        // @ts-expect-error payload
        ctx.emit.added({ a: '' })
        // @ts-expect-error error
        throw ctx.errors.Worse(row)
      },
    },
  },
})

// @ts-expect-error a reference has the name of its contract
contractReference<typeof custody>('custdy')
defineContract({
  name: 'literals',
  functions: {
    chained: { returns: z.string(), run: (ctx) => ctx.stub.getState('k').then(() => 'a') },
    plain: { returns: z.enum(['a', 'b']), run: () => 'a' },
    nested: { returns: z.object({ state: z.enum(['a', 'b']) }), run: async () => ({ state: 'a' }) },
  },
})
