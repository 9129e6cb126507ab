import type { IdentityProvider } from '@heddle/api'
import type { Membership, Signer } from '@heddle/api/identity'
import { IdentityError } from '@heddle/api/identity'
import { MAX_PENDING_SLOW_SIGNATURES } from '@heddle/api/internal/ordering/limits'
import { EnvelopeView } from '@heddle/api/ledger'
import { describe, expect, it } from 'vitest'
import { setAnchorPeers } from '../../../sdk/src/channel-config/edit-config.ts'
import { admin1, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { envelope, settled, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { peer1, peer2, transaction } from '../../test/support/validate/test-ledger.fixture.ts'
import { applyConfigUpdate } from '../channel/update/config-transaction.ts'
import { MAX_EXPENSIVE_SIGNERS } from '../channel/update/limits.ts'
import { configEnvelope } from '../channel/update/sign-update.ts'

const refusal = (code: string, reason?: string) =>
  expect.objectContaining({ code, ...(reason && { data: expect.objectContaining({ reason }) }) })
const tooExpensive = (): IdentityError => new IdentityError('IDENTITY_TOO_EXPENSIVE', 'too expensive')
const isOneOf = (signers: readonly Signer[], bytes: Uint8Array): boolean =>
  signers.some(({ identity }) => Buffer.compare(identity, bytes) === 0)

function providerWith(more: Partial<Membership>): IdentityProvider {
  return { ...plainProvider, createMembership: (...args) => ({ ...plainProvider.createMembership(...args), ...more }) }
}

/** Returns a provider that refuses these identities for the ledger. */
const refusing = (...expensive: readonly Signer[]): IdentityProvider =>
  providerWith({
    screen(serialized, origin) {
      if (origin === 'ledger' && isOneOf(expensive, serialized)) throw tooExpensive()
    },
  })

describe('what an orderer refuses from a client, it also refuses from a BFT leader', () => {
  it.each<[string, IdentityProvider, string | undefined]>([
    ['a signature that is not canonical', { ...plainProvider, isCanonicalSignature: () => false }, undefined],
    ['an expensive creator', refusing(plainSigner('Org1MSP', 'client')), 'IDENTITY_TOO_EXPENSIVE'],
    ['an expensive endorser', refusing(peer2), 'IDENTITY_TOO_EXPENSIVE'],
  ])('%s', async (_, provider, reason) => {
    await using orderer = await testOrderer({ provider })
    const bytes = await transaction({}, { endorsers: [peer1, peer2] })
    await expect(orderer.host.broadcast(bytes)).rejects.toEqual(refusal('ORDER_FORBIDDEN', reason))
    const proposal = { envelopes: [new EnvelopeView(bytes)], isConfig: false }
    await expect(orderer.consensus.host.verify(proposal)).rejects.toEqual(refusal('ORDER_FORBIDDEN', reason))
  })

  it('a config update with more than a few expensive signers', async () => {
    const others = Array.from({ length: MAX_EXPENSIVE_SIGNERS }, (_, i) => plainSigner('Org1MSP', 'admin', `admin${i}`))
    const provider = refusing(admin1, ...others)
    await using orderer = await testOrderer({ provider })
    const { host, consensus } = orderer
    const wanted = setAnchorPeers(host.config.config, 'Org1', [{ host: 'peer', port: 1 }])
    const update = await updateTo(host.config, wanted, admin1, ...others)
    await expect(host.broadcast(update)).rejects.toEqual(refusal('ORDER_CONFIG_REFUSED', 'IDENTITY_TOO_EXPENSIVE'))

    const applied = await applyConfigUpdate(host.config, update, provider)
    const seed = { timestamp: 0, nonce: new Uint8Array(24) }
    const proposed = await configEnvelope(host.channel, applied.configEnvelope, plainSigner('OrdererMSP', 'orderer'), seed)
    await expect(consensus.host.verify({ envelopes: [new EnvelopeView(proposed)], isConfig: true })).rejects.toEqual(
      refusal('ORDER_CONFIG_REFUSED', 'IDENTITY_TOO_EXPENSIVE'),
    )

    const outcome = host.broadcast(await updateTo(host.config, wanted, admin1, ...others.slice(1)))
    await settled()
    consensus.decideConfig()
    expect(await outcome).toMatchObject({ blockNumber: 1 })
  })
})

describe('a sender whose certificate is slow to check', () => {
  const slow = plainSigner('Org2MSP', 'client')
  const waitingFor = (pending: Promise<void>): IdentityProvider =>
    providerWith({ preverify: (serialized) => (isOneOf([slow], serialized) ? pending : undefined) })

  it('keeps its order, delays no other sender, and cannot fill the queue', async () => {
    const gate = Promise.withResolvers<void>()
    await using orderer = await testOrderer({ provider: waitingFor(gate.promise) })
    const own = await Promise.all(
      Array.from({ length: MAX_PENDING_SLOW_SIGNATURES }, (_, i) => envelope(`${i}`, { signer: slow })),
    )
    for (const each of own) orderer.host.broadcast(each).catch(() => {})
    await expect(orderer.host.broadcast(await envelope('more', { signer: slow }))).rejects.toEqual(refusal('ORDERER_OVERLOADED'))
    const other = await envelope('other')
    orderer.host.broadcast(other).catch(() => {})
    await settled()
    gate.resolve()
    await settled()
    const positions = new Map([other, ...own].map((bytes, i) => [bytes, i]))
    expect(orderer.consensus.waiting.map(({ submission }) => positions.get(submission.envelope.bytes))).toEqual([
      ...positions.values(),
    ])
  })

  it.each([
    ['IDENTITY_TOO_EXPENSIVE', 'ORDER_FORBIDDEN'],
    ['IDENTITY_OVERLOADED', 'ORDERER_OVERLOADED'],
  ] as const)('is told if the plugin refuses the work: %s', async (cause, code) => {
    await using orderer = await testOrderer({
      provider: providerWith({ preverify: () => Promise.reject(new IdentityError(cause, 'no')) }),
    })
    await expect(orderer.host.broadcast(await envelope('a'))).rejects.toEqual(refusal(code))
  })
})
