// A contract that runs whatever steps a call names, including the mistakes that would leak a secret.
import { defineContract } from '@heddle/contract'
import * as z from 'zod'

export const Secret = z.object({ id: z.string(), marker: z.string(), parties: z.array(z.string()) })
export const TABLES = ['shared', 'own', 'party'] as const
export const USES = ['look', 'compare', 'copy', 'purge', 'return', 'emit', 'store', 'throw', 'list', 'disclose', 'note'] as const
const Step = z.object({ op: z.enum(['put', ...USES]), table: z.enum(TABLES), id: z.string() })
export type Step = z.infer<typeof Step>

export default defineContract({
  name: 'secrets',
  tables: {
    shared: { key: ['id'], value: Secret, collection: 'pair' },
    own: { key: ['id'], value: Secret, collection: '_implicit_org_Org1MSP' },
    party: { key: ['id'], value: Secret, visibleTo: ({ parties }) => parties },
    notes: { key: ['id'], value: z.object({ id: z.string(), about: z.unknown() }) },
  },
  events: { seen: z.unknown() },
  errors: { Refused: z.unknown() },
  functions: {
    run: {
      args: z.array(Step),
      // One for each `put`.
      transient: { secrets: z.array(Secret).optional() },
      returns: z.array(z.unknown()),
      async run(ctx, steps) {
        const { shared, own, party, notes } = ctx.tables
        const tables = { shared, party, own: own.in(`_implicit_org_${ctx.caller.mspId}`) }
        const secrets = [...(ctx.transient.secrets ?? [])]
        const results: unknown[] = []
        for (const { op, table: name, id } of steps) {
          const table = tables[name]
          const record = () => table.require({ id })
          const ops = {
            put: () => table.put(secrets.shift()!),
            look: () => table.get({ id }),
            compare: () => table.hash({ id }),
            copy: async () => table.put({ ...(await record()), id: `${id}-copy` }),
            purge: () => table.purge({ id }),
            return: async () => results.push(await record()),
            emit: async () => ctx.emit.seen(await record()),
            store: async () => notes.put({ id, about: await record() }),
            throw: async () => Promise.reject(ctx.errors.Refused(await record())),
            list: async () => results.push(await table.list()),
            disclose: async () => results.push(await table.disclose({ id })),
            note: () => notes.put({ id, about: null }),
          }
          await ops[op]()
        }
        return results
      },
    },
  },
})
