import { connect } from '@heddle/client'
import { contractReference } from '@heddle/contract/reference'
import { expect, it, vi } from 'vitest'

it('signs nothing for foldCounters through a relay, which would choose its arguments', async () => {
  const sign = vi.fn()
  const identity = {
    mspId: 'Org1MSP',
    certificate: '-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n',
    signer: { sign },
  }
  using gateway = await connect({ relay: 'http://127.0.0.1:1' }, { channel: 'main', identity })
  await expect(gateway.contract(contractReference('counter')).foldCounters()).rejects.toThrow('refused through a relay')
  expect(sign).not.toHaveBeenCalled()
})
