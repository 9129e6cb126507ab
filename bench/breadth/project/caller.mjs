// It has a module of its own, so that a release without calls between contracts can run the other rows.
import { defineContract } from '@heddle/contract'
import * as z from 'zod'
import typed, { each } from './typed.mjs'

export default defineContract({
  name: 'caller',
  uses: { typed },
  functions: {
    call: {
      readOnly: true,
      args: z.array(z.string()),
      returns: z.int(),
      run: (ctx, ids) => each(ids, (id) => ctx.contracts.typed.read([id])),
    },
  },
})
