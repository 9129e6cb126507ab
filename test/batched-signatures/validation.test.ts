// What peers make of blocks that honest orderers would not have cut.
import type { IdentityProvider } from '@heddle/api'
import { IdentityError } from '@heddle/api/identity'
import { EnvelopeView, validationCodeName } from '@heddle/api/ledger'
import { ChannelHeader, type Config, HeaderType, SignatureHeader } from '@heddle/api/model'
import { type Awaitable, wrapPort } from '@heddle/api/utilities'
import { batchedFormat } from '@heddle/batched-signatures'
import { expect, it } from 'vitest'
import { inSlices } from '../../packages/api/src/concurrency/work-slices.ts'
import { channelConfigFrom } from '../../packages/core/src/channel/config/load-config.ts'
import { applyConfigUpdate } from '../../packages/core/src/channel/update/config-transaction.ts'
import { EndorsementSigner } from '../../packages/core/src/endorse/endorsement-signer.ts'
import { OwnSignatures } from '../../packages/core/src/validate/own-signatures.ts'
import { SignatureChecks } from '../../packages/core/src/validate/signature-checks.ts'
import { checkStructureInSteps } from '../../packages/core/src/validate/transaction-structure.ts'
import { admin1, admin2, plainChannel, updateTo } from '../../packages/core/test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../packages/core/test/support/channel/plain-identity.fixture.ts'
import {
  CHANNEL,
  client,
  peer1,
  peer2,
  seal,
  TestLedger,
  transaction,
} from '../../packages/core/test/support/validate/test-ledger.fixture.ts'
import { addCapability } from '../../packages/sdk/src/channel-config/edit-config.ts'
import { alwaysBatching, isBatched } from './signatures.fixture.ts'

const provider: IdentityProvider = { ...plainProvider, signatureFormat: () => batchedFormat }
const without = plainChannel()
const enabled = channelConfigFrom(CHANNEL, addCapability(without.config, batchedFormat.capability), provider)
const [orderer, ordererAdmin] = [plainSigner('OrdererMSP', 'orderer'), plainSigner('OrdererMSP', 'admin')]
const ALL_VALID = ['VALID', 'VALID', 'VALID']
const ONLY_ORDINARY = ['VALID', 'BAD_CREATOR_SIGNATURE', 'ENDORSEMENT_POLICY_FAILURE']

/** An ordinary transaction, one with a batched signature of its creator, and one with a batched endorsement. */
const transactions = () =>
  [{}, { creator: alwaysBatching(client) }, { endorsers: [peer1, alwaysBatching(peer2)] }].map((options) =>
    transaction({ cc: { writes: { k: 'v' } } }, options),
  )

async function configTransaction({ config }: TestLedger, next: Config, signer = orderer): Promise<Uint8Array> {
  const update = await updateTo(config, next, admin1, admin2, ordererAdmin)
  const channelHeader = ChannelHeader.encode({ type: HeaderType.CONFIG, channelId: CHANNEL })
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce: Uint8Array.of(1) })
  return seal({ channelHeader, signatureHeader }, (await applyConfigUpdate(config, update, provider)).configEnvelope, signer)
}

it('batched signatures are valid from the block after the one that adds the capability', async () => {
  const ledger = new TestLedger({ provider })
  expect(await ledger.codes(...transactions())).toEqual(ONLY_ORDINARY)
  expect(await ledger.codes(configTransaction(ledger, enabled.config), ...transactions())).toEqual(['VALID', ...ONLY_ORDINARY])
  expect(await ledger.codes(...transactions())).toEqual(ALL_VALID)
})

it.each([
  ['adds', without, enabled, ALL_VALID],
  ['removes', enabled, without, ONLY_ORDINARY],
])(
  'a block whose signatures were checked before an earlier block %s the capability follows the new config',
  async (_, config, next, codes) => {
    const ledger = new TestLedger({ provider, config })
    await ledger.add(...transactions())
    const prepared = ledger.validator.prepare(ledger.makeBlock(await Promise.all(transactions())))
    await prepared.verdicts
    const { flags } = await ledger.validator.validate(prepared, {
      config: next,
      state: ledger.state,
      knownTransactions: () => new Set(),
    })
    expect([...flags].map(validationCodeName)).toEqual(codes)
  },
)

it('a peer without the plugin judges the blocks before the capability alike, and halts at it', async () => {
  const ledger = new TestLedger()
  expect(await ledger.codes(...transactions())).toEqual(ONLY_ORDINARY)
  await expect(ledger.codes(configTransaction(ledger, enabled.config))).rejects.toMatchObject({
    code: 'VALIDATION_CAPABILITY_UNKNOWN',
    message: expect.stringContaining('BATCHED_SIGNATURES_V1; configure the identity plugin that provides it'),
  })
})

it('a cached verdict on a root does not outlive the membership of its signer', async () => {
  const ledger = new TestLedger({ provider, config: enabled })
  const signer = batchedFormat.signer(client)
  const creator = { ...client, sign: (message: Uint8Array) => signer.sign(message) }
  const [first, second] = await Promise.all([1, 2].map(() => transaction({ cc: { writes: { k: 'v' } } }, { creator })))
  expect([isBatched(first!), ...(await ledger.codes(first!))]).toEqual([true, 'VALID'])
  const identity = (serialized: Uint8Array) => {
    if (Buffer.compare(serialized, client.identity) === 0) throw new IdentityError('IDENTITY_REVOKED', 'the client is revoked')
    return enabled.membership.identity(serialized)
  }
  ledger.config = { ...enabled, membership: wrapPort(enabled.membership, { identity }) }
  expect(await ledger.codes(second!)).toEqual(['BAD_CREATOR_SIGNATURE'])
})

it('the event loop turns while a peer hashes large results for many endorsements with one root', async () => {
  const event = { name: 'large', payload: 'x'.repeat(2 ** 20) }
  let signature: Awaitable<Uint8Array> | undefined
  const endorser = { ...peer1, sign: (message: Uint8Array) => (signature ??= alwaysBatching(peer1).sign(message)) }
  const view = new EnvelopeView(await transaction({}, { event, endorsers: Array.from({ length: 70 }, () => endorser) }))
  const checks = new SignatureChecks(provider, undefined)
  const { endorsements } = await inSlices(checks.add(await inSlices(checkStructureInSteps(view))))
  let hasTurned = false
  setImmediate(() => (hasTurned = true))
  const verdicts = await checks.verify(batchedFormat.verifier(provider))
  expect([verdicts.isValid(endorsements.at(-1)!), hasTurned]).toEqual([true, true])
})

it('a config transaction needs an ordinary signature', async () => {
  const ledger = new TestLedger({ provider, config: enabled })
  const next = addCapability(enabled.config, 'V1_4_3')
  expect(await ledger.codes(configTransaction(ledger, next, alwaysBatching(orderer)), ...transactions())).toEqual([
    'BAD_CREATOR_SIGNATURE',
    ...ALL_VALID,
  ])
  expect(await ledger.codes(configTransaction(ledger, next))).toEqual(['VALID'])
})

it('a peer does not take its own batched endorsement for valid under every config', async () => {
  const own = new OwnSignatures()
  const signer = new EndorsementSigner(peer1, provider, own)
  const payloads = [Uint8Array.of(1), Uint8Array.of(2)]
  const [batched] = await Promise.all(payloads.map((payload) => signer.sign(payload, enabled)))
  expect(own.recognize(payloads[0]!, peer1.identity, batched!.signature)).toBe(false)
  const lone = await signer.sign(payloads[0]!, enabled)
  expect(own.recognize(payloads[0]!, peer1.identity, lone.signature)).toBe(true)
})

it('an endorsement names the certificate whose key has signed it, also if that is renewed while it waits for its batch', async () => {
  const renewing = { ...peer1 }
  const signer = new EndorsementSigner(renewing, provider, undefined)
  const endorsing = Promise.all([1, 2].map((byte) => signer.sign(Uint8Array.of(byte), enabled)))
  Object.assign(renewing, peer2)
  const { endorser, signature } = (await endorsing)[0]!
  const check = { key: provider.keyOf(endorser)!, data: Buffer.concat([Uint8Array.of(1), endorser]), signature }
  expect(isBatched(signature)).toBe(true)
  expect(await batchedFormat.verifier(provider).verifyAll([check])).toEqual([true])
})
