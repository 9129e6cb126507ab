// SmallBank, and the counter of a typed contract under the function `add`.
import { defineContract } from '@heddle/contract'
import smallbank from './smallbank.mjs'

const tally = defineContract({
  name: 'tally',
  counters: ['visits'],
  functions: { add: { run: (ctx) => ctx.counters.visits.add(1) } },
})

export default (stub) => (stub.getStringArgs()[0] === 'add' ? tally.invoke(stub) : smallbank(stub))
