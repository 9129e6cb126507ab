import { expect, it } from 'vitest'
import { revokeCertificates } from '../../../../sdk/src/channel-config/edit-config.ts'
import { plainChannel } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../../test/support/channel/plain-identity.fixture.ts'
import { channelConfigFrom } from '../config/load-config.ts'
import { signerProblemOf } from './block-signers.ts'

it('keeps an orderer from signing under a revoked certificate', () => {
  const channel = channelConfigFrom('trade', revokeCertificates(plainChannel().config, 'OrdererMSP', 'leaked'), plainProvider)
  const problemOf = (name: string) => signerProblemOf(channel, plainSigner('OrdererMSP', 'orderer', name).identity)
  expect(problemOf('leaked')).toContain('has revoked')
  expect(problemOf('other')).toBeUndefined()
})
