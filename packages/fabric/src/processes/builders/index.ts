import type { Builder } from '../builder.ts'
import { goBuilder } from './go.ts'
import { javaBuilder } from './java.ts'

/** One builder for each type of project. */
export const BUILDERS: readonly Builder[] = [goBuilder, javaBuilder]
