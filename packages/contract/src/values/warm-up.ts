import type { Definition } from '../definition.ts'
import { allWithin, outcomeOf } from './outline.ts'
import { schemasOf } from './storable.ts'

/** Stops a parser at the first field, before any code of the contract's own, such as a default, could run. */
const UNREADABLE = new Proxy(
  {},
  {
    get() {
      throw new Error('the parser is ready')
    },
  },
)

/** Has the schemas prepare what they otherwise would at their first use. Zod compiles a parser for each object then. */
export function warmUp(definition: Definition): void {
  for (const [, root] of schemasOf(definition))
    for (const [schema, { type, fields }] of allWithin(root)) {
      const isZod = schema['~standard']?.vendor === 'zod'
      if (isZod && (type === 'variant' || (type === 'object' && Object.keys(fields ?? {}).length > 0)))
        outcomeOf(schema, UNREADABLE)
    }
}
