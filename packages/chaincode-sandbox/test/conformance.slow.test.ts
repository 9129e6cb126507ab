import { sandbox } from '@heddle/chaincode-sandbox'
import { conformance } from '@heddle/testkit'
import { describe, it } from 'vitest'

conformance(sandbox, { describe, it })
