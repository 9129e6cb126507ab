import { conformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import python from './runtime.fixture.ts'

conformance(python, { describe, it, specimen: { kind: 'module', url: new URL('./specimen.py', import.meta.url).href } })
