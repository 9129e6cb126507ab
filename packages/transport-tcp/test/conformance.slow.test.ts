import { conformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import tcp from '../src/index.ts'

conformance(tcp, { describe, it, tooLarge: (128 << 20) + 1 })
