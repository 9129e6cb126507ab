import type { IdentityProvider } from '@heddle/api'
import { MAX_PENDING_SLOW_SIGNATURES } from '@heddle/api/internal/ordering/limits'
import { Envelope, HeaderType } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { setMaintenance } from '../../../sdk/src/channel-config/edit-config.ts'
import { ordererAdmin, plainDefinition, updateTo } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import { envelope, settled, testOrderer, textsOf } from '../../test/support/order/ordering.fixture.ts'
import { transaction } from '../../test/support/validate/test-ledger.fixture.ts'

const code = (expected: string) => expect.objectContaining({ code: expected })

describe('ingress', () => {
  it('rejects an empty envelope', async () => {
    await using orderer = await testOrderer()
    await expect(orderer.host.broadcast(new Uint8Array(0))).rejects.toEqual(code('ORDER_EMPTY_ENVELOPE'))
  })

  it('rejects an outer envelope that is not canonical', async () => {
    await using orderer = await testOrderer()
    const { payload, signature } = Envelope.decode(await envelope('a'))
    const swapped = Buffer.concat([Envelope.encode({ signature }), Envelope.encode({ payload })])
    await expect(orderer.host.broadcast(swapped)).rejects.toEqual(code('ORDER_MALFORMED_ENVELOPE'))
  })

  it('rejects an envelope that cannot be decoded', async () => {
    await using orderer = await testOrderer()
    const garbage = Envelope.encode({ payload: Buffer.from('garbage'), signature: Buffer.from('s') })
    await expect(orderer.host.broadcast(garbage)).rejects.toEqual(code('ORDER_MALFORMED_ENVELOPE'))
  })

  it('rejects an envelope for another channel', async () => {
    await using orderer = await testOrderer()
    await expect(orderer.host.broadcast(await envelope('a', { channel: 'other' }))).rejects.toEqual(code('ORDER_WRONG_CHANNEL'))
  })

  it('rejects CONFIG envelopes from clients', async () => {
    await using orderer = await testOrderer()
    await expect(orderer.host.broadcast(await envelope('a', { type: HeaderType.CONFIG }))).rejects.toEqual(
      code('ORDER_UNSUPPORTED_TYPE'),
    )
  })

  it('rejects a transaction ID that may belong to another client', async () => {
    await using orderer = await testOrderer()
    for (const type of [HeaderType.ENDORSER_TRANSACTION, HeaderType.MESSAGE])
      await expect(orderer.host.broadcast(await envelope('a', { type, txId: 'ab'.repeat(32) }))).rejects.toEqual(
        code('ORDER_FOREIGN_TRANSACTION_ID'),
      )
  })

  it('counts payload plus signature against AbsoluteMaxBytes', async () => {
    const limit = 500
    const batchSize = { absoluteMaxBytes: limit, preferredMaxBytes: limit }
    const { ordering } = plainDefinition()
    await using orderer = await testOrderer({ definition: { ordering: { ...ordering, batchSize } } })
    const fits = await envelope('a', { size: limit - overhead(await envelope('')) })
    const over = await envelope('b', { size: limit + 1 - overhead(await envelope('')) })
    await expect(orderer.host.broadcast(over)).rejects.toEqual(code('ORDER_TOO_LARGE'))
    void orderer.host.broadcast(fits)
    await settled()
    expect(orderer.consensus.waiting.map(({ submission }) => submission.size)).toEqual([limit])
    orderer.consensus.decideAll()
  })

  it('rejects an envelope that no block could hold, regardless of AbsoluteMaxBytes', async () => {
    const ordering = { ...plainDefinition().ordering, batchSize: { absoluteMaxBytes: 2 ** 30 } }
    await using orderer = await testOrderer({ definition: { ordering } })
    await expect(orderer.host.broadcast(await envelope('a', { size: 99 << 20 }))).rejects.toEqual(code('ORDER_TOO_LARGE'))
  })

  it('rejects an expired sender before verifying the signature', async () => {
    let verified = 0
    const provider: IdentityProvider = {
      ...plainProvider,
      createMembership(configs) {
        const membership = plainProvider.createMembership(configs)
        return { ...membership, identity: (bytes) => ({ ...membership.identity(bytes), expiresAt: Date.UTC(2024, 0) }) }
      },
      verifyAll: (items) => {
        verified += items.length
        return plainProvider.verifyAll(items)
      },
    }
    await using orderer = await testOrderer({ provider })
    await expect(orderer.host.broadcast(await envelope('a'))).rejects.toEqual(code('ORDER_IDENTITY_EXPIRED'))
    expect(verified).toBe(0)
  })

  it('rejects an invalid signature', async () => {
    await using orderer = await testOrderer()
    await expect(orderer.host.broadcast(await envelope('a', { signature: Buffer.from('forged') }))).rejects.toEqual(
      code('ORDER_FORBIDDEN'),
    )
  })

  it('rejects a sender from an unknown organization', async () => {
    await using orderer = await testOrderer()
    const outsider = await envelope('a', { signer: plainSigner('Org9MSP', 'client') })
    await expect(orderer.host.broadcast(outsider)).rejects.toEqual(code('ORDER_FORBIDDEN'))
  })

  it('rejects a sender that does not satisfy the Writers policy', async () => {
    const definition = { policies: { Writers: "OR('Org2MSP.member')" } }
    await using orderer = await testOrderer({ definition })
    await expect(orderer.host.broadcast(await envelope('a'))).rejects.toEqual(code('ORDER_FORBIDDEN'))
  })

  it('verifies signatures that arrive in the same tick as one batch', async () => {
    const calls: number[] = []
    const provider: IdentityProvider = {
      ...plainProvider,
      verifyAll: async (items) => {
        calls.push(items.length)
        return plainProvider.verifyAll(items)
      },
    }
    await using orderer = await testOrderer({ provider })
    const envelopes = await Promise.all(Array.from({ length: 100 }, (_, i) => envelope(`${i}`)))
    const outcomes = envelopes.map((each) => orderer.host.broadcast(each))
    await settled()
    orderer.consensus.decideAll()
    await Promise.all(outcomes)
    expect(calls).toEqual([100])
  })

  it.each([
    ['succeeds', ['other', 'first', 'second']],
    ['fails', ['other', 'second']],
  ])("keeps a sender's order, and delays no other sender, when a slow verification %s", async (outcome, expected) => {
    const gate = Promise.withResolvers<void>()
    let calls = 0
    const provider: IdentityProvider = {
      ...plainProvider,
      verifyAll: (items) =>
        calls++ === 0 ? gate.promise.then(() => plainProvider.verifyAll(items)) : plainProvider.verifyAll(items),
    }
    await using orderer = await testOrderer({ provider })
    const envelopes = {
      first: await envelope('first'),
      second: await envelope('second'),
      other: await envelope('other', { signer: plainSigner('Org2MSP', 'client') }),
    }
    for (const each of Object.values(envelopes)) {
      orderer.host.broadcast(each).catch(() => {})
      await settled()
    }
    if (outcome === 'fails') gate.reject(new Error('the pool is closed'))
    else gate.resolve()
    await settled()
    const names = new Map(Object.entries(envelopes).map(([name, bytes]) => [bytes, name]))
    expect(orderer.consensus.waiting.map(({ submission }) => names.get(submission.envelope.bytes))).toEqual(expected)
  })

  it('does not let a forged envelope make its victim wait for slow keys, nor let those fill the queue', async () => {
    const attacker = plainSigner('Org2MSP', 'client')
    const gate = Promise.withResolvers<void>()
    const provider: IdentityProvider = {
      ...plainProvider,
      createMembership(...args) {
        const membership = plainProvider.createMembership(...args)
        const slow = {
          ...membership.identity(attacker.identity),
          publicKey: { provider: 'slow', raw: attacker.identity, isSlow: true },
        }
        return {
          ...membership,
          identity: (bytes) => (Buffer.compare(bytes, attacker.identity) === 0 ? slow : membership.identity(bytes)),
        }
      },
      verifyAll: (items) =>
        items.some(({ key }) => key.provider === 'slow')
          ? gate.promise.then(() => items.map(() => false))
          : plainProvider.verifyAll(items),
    }
    await using orderer = await testOrderer({ provider })
    const attack = [await envelope('slow', { signer: attacker }), await envelope('forged', { signature: Uint8Array.of(1) })]
    for (const each of attack) orderer.host.broadcast(each).catch(() => {})
    await settled()
    const genuine = await envelope('genuine')
    orderer.host.broadcast(genuine).catch(() => {})
    await settled()
    expect(orderer.consensus.waiting.map(({ submission }) => submission.envelope.bytes)).toEqual([genuine])

    const slowly = async (name: string) => orderer.host.broadcast(await envelope(name, { signer: attacker }))
    const flood = Promise.allSettled(Array.from({ length: MAX_PENDING_SLOW_SIGNATURES - 1 }, (_, i) => slowly(`${i}`)))
    await expect(slowly('surplus')).rejects.toMatchObject({ code: 'ORDERER_OVERLOADED' })
    const update = await envelope('update', { signer: attacker, type: HeaderType.CONFIG_UPDATE })
    await expect(orderer.host.broadcast(update)).rejects.toMatchObject({ code: 'ORDERER_OVERLOADED' })
    gate.resolve()
    await flood
    await expect(slowly('later')).rejects.toMatchObject({ code: 'ORDER_FORBIDDEN' })
  })

  it("releases a forged envelope without waiting for its victim's earlier ones", async () => {
    let calls = 0
    const provider: IdentityProvider = {
      ...plainProvider,
      verifyAll: (items) => (calls++ === 0 ? new Promise(() => {}) : plainProvider.verifyAll(items)),
    }
    await using orderer = await testOrderer({ provider })
    for (const each of [await envelope('genuine'), await envelope('forged', { signature: Uint8Array.of(1) })]) {
      orderer.host.broadcast(each).catch(() => {})
      await settled()
    }
    expect(orderer.host.status().inFlight.envelopes).toBe(1)
  })

  it('reruns the filters if the configuration changes during signature verification', async () => {
    const gate = Promise.withResolvers<void>()
    let held = false
    const provider: IdentityProvider = {
      ...plainProvider,
      verifyAll: async (items) => {
        if (held) await gate.promise
        return plainProvider.verifyAll(items)
      },
    }
    await using orderer = await testOrderer({ provider })
    const update = await updateTo(orderer.host.config, setMaintenance(orderer.host.config.config, true), ordererAdmin)
    const configured = orderer.host.broadcast(update)
    await settled()
    held = true
    const outcome = orderer.host.broadcast(await envelope('late'))
    held = false
    orderer.consensus.decideConfig()
    gate.resolve()
    await expect(outcome).rejects.toEqual(code('ORDER_MAINTENANCE'))
    await configured
  })

  it("accepts another organization's envelope while one has filled the capacity with the cost of small ones", async () => {
    await using orderer = await testOrderer({ options: { capacity: 100_000 } })
    const costly = () => transaction({ cc: { kv: { writes: Array(9_000).fill({}) } } })
    const accepted = [orderer.host.broadcast(await costly()), orderer.host.broadcast(await costly())]
    await settled()
    await expect(orderer.host.broadcast(await costly())).rejects.toEqual(code('ORDERER_OVERLOADED'))
    accepted.push(orderer.host.broadcast(await envelope('d', { signer: ordererAdmin })))
    await settled()
    orderer.consensus.decideAll()
    expect(await Promise.all(accepted)).toHaveLength(3)
  })

  it('rejects envelopes beyond the in-flight limit with a typed error, and accepts again when there is room', async () => {
    await using orderer = await testOrderer({ options: { capacity: 25_000 } })
    const first = [orderer.host.broadcast(await envelope('a')), orderer.host.broadcast(await envelope('b'))]
    await expect(orderer.host.broadcast(await envelope('c'))).rejects.toEqual(code('ORDERER_OVERLOADED'))
    await settled()
    orderer.consensus.decideAll()
    await Promise.all(first)
    const again = orderer.host.broadcast(await envelope('c'))
    await settled()
    orderer.consensus.decideAll()
    expect(await again).toEqual({ blockNumber: 2 })
  })

  it('deduplicates identical envelopes in flight, but not different ones with the same transaction ID', async () => {
    await using orderer = await testOrderer()
    const bytes = await envelope('a', { txId: 'same' })
    const twice = [orderer.host.broadcast(bytes), orderer.host.broadcast(Uint8Array.from(bytes))]
    const other = orderer.host.broadcast(await envelope('b', { txId: 'same' }))
    await settled()
    orderer.consensus.decideAll()
    expect(await Promise.all([...twice, other])).toEqual([
      { blockNumber: 1 },
      { blockNumber: 1, isCopy: true },
      { blockNumber: 1 },
    ])
    expect(textsOf(orderer.store.blocks[1]!)).toEqual(['a', 'b'])
  })
})

function overhead(bytes: Uint8Array): number {
  const { payload, signature } = Envelope.decode(bytes)
  // The length of the data and its tag take three bytes.
  return payload.length + signature.length + 3
}
