import type { Builder } from '../builder.ts'
import { goBuilder } from './go.ts'
import { javaBuilder } from './java.ts'
import { nodeBuilder } from './node/node-builder.ts'

/** One builder for each type of project. */
export const BUILDERS: readonly Builder[] = [goBuilder, javaBuilder, nodeBuilder]
