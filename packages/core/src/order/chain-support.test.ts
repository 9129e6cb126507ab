import { EnvelopeView } from '@heddle/api/ledger'
import { MSPPrincipalClassification } from '@heddle/api/model'
import { expect, it } from 'vitest'
import { setPolicy } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { BLOCK_VALIDATION } from '../channel/block/block-signers.ts'
import { applyConfigUpdate } from '../channel/update/config-transaction.ts'
import { configEnvelope } from '../channel/update/sign-update.ts'

it('refuses envelopes under a key whose blocks peers would refuse', async () => {
  await using orderer = await testOrderer()
  const { host, consensus } = orderer
  const principal = plainSigner('OrdererMSP', 'orderer', 'earlier').identity
  const identities = [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal }]
  const policy = { version: 0, rule: { signedBy: 0, nOutOf: undefined }, identities }
  const update = await updateTo(host.config, setPolicy(host.config.config, BLOCK_VALIDATION, policy), ordererAdmin)
  const applied = await applyConfigUpdate(host.config, update, plainProvider)
  const seed = { timestamp: 0, nonce: new Uint8Array(24) }
  const envelopes = [new EnvelopeView(await configEnvelope('trade', applied.configEnvelope, ordererAdmin, seed))]
  await consensus.host.decide({ batch: { envelopes, isConfig: true }, consenterMetadata: new Uint8Array(0) }).durable
  const refusal = { code: 'ORDER_UNAVAILABLE', message: expect.stringContaining('block signers') }
  await expect(host.broadcast(update)).rejects.toMatchObject(refusal)
})
