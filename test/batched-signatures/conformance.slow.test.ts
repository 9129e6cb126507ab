import { batchedSignatures } from '@heddle/batched-signatures'
import { conformance } from '@heddle/testkit'
import { describe, it } from 'vitest'

conformance(batchedSignatures, { describe, it })
