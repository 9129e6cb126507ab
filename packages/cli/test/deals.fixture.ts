import { defineContract } from '@heddle/contract'

export default defineContract({
  name: 'deals',
  functions: { read: { readOnly: true, run: async (ctx) => void (await ctx.stub.getPrivateData('prices', 'k')) } },
})
