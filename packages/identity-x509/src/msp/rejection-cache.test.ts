import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { SerializedIdentity } from '@heddle/api/model'
import { expect, it } from 'vitest'
import { provider } from '../../test/support/identity/msp.fixture.ts'

it('a cached rejection does not retain its caller', async () => {
  const membership = provider.createMembership([])
  const outsider = SerializedIdentity.encode({ mspid: 'NobodyMSP' })
  class Caller {
    ask(): unknown {
      try {
        return membership.identity(outsider)
      } catch (error) {
        return (error as { code: string }).code
      }
    }
  }
  expect(new Caller().ask()).toBe('IDENTITY_UNKNOWN_MSP')
  await setImmediate()
  expect(queryObjects(Caller, { format: 'count' })).toBe(0)
  expect(new Caller().ask()).toBe('IDENTITY_UNKNOWN_MSP')
})
