import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { costExcess } from '@heddle/api/internal/model/transaction-cost'
import { EnvelopeView, utf8Bytes } from '@heddle/api/ledger'
import { MSPPrincipalClassification, MSPRoleType, SignaturePolicyEnvelope } from '@heddle/api/model'
import { describe, expect, it, vi } from 'vitest'
import { plainChannel, plainDefinition } from '../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider, plainSigner } from '../../test/support/channel/plain-identity.fixture.ts'
import {
  definitionWrites,
  outsider,
  type Plan,
  peer1,
  peer2,
  type TestDefinition,
  TestLedger,
  transaction,
} from '../../test/support/validate/test-ledger.fixture.ts'
import { DistinctPolicy } from '../channel/policy/policy.ts'
import { ValidationHalted } from './errors.ts'
import { OwnSignatures } from './own-signatures.ts'

const FAILURE = 'ENDORSEMENT_POLICY_FAILURE'
const ORG1 = "OR('Org1MSP.peer')"
const ORG2 = "OR('Org2MSP.peer')"
const put: Plan = { cc: { writes: { k: 'v' } } }
const by = (plan: Plan, ...endorsers: (typeof peer1)[]) => transaction(plan, { endorsers })
const defined = (definition: TestDefinition) => new TestLedger({ definitions: { cc: definition } })
const one = async (ledger: TestLedger, envelope: Promise<Uint8Array>): Promise<string> => (await ledger.codes(envelope))[0]!

describe('expensive key-level policies', () => {
  /** Returns a policy for any member of the first organization, padded with many rules or many bytes. */
  function policy({ rules = 1, bytes = 0, name = '' }): Uint8Array {
    const filler = { principalClassification: MSPPrincipalClassification.IDENTITY, principal: Buffer.alloc(bytes, name) }
    const gate = { n: 1, rules: Array.from({ length: rules }, () => ({ signedBy: 0 })) }
    return SignaturePolicyEnvelope.encode({
      identities: [rolePrincipal('Org1MSP', MSPRoleType.PEER), filler],
      rule: { nOutOf: gate },
    })
  }
  const endorsers = Array.from({ length: 40 }, (_, i) => plainSigner('Org1MSP', 'peer', `p${i}`))
  const value = utf8Bytes('v')

  async function ledgerWith(policies: readonly Uint8Array[]): Promise<TestLedger> {
    const ledger = defined({ endorsement: ORG1 })
    const writes = policies.map((_, i) => ({ key: `k${i}`, value }))
    const metadataWrites = policies.map((each, i) => ({ key: `k${i}`, entries: [{ name: 'VALIDATION_PARAMETER', value: each }] }))
    expect(await one(ledger, by({ cc: { kv: { writes, metadataWrites } } }, peer1))).toBe('VALID')
    return ledger
  }

  it('are evaluated once for each transaction, however often it names the keys', async () => {
    const ledger = await ledgerWith([policy({ rules: 100 }), policy({ rules: 101 })])
    const evaluate = vi.spyOn(DistinctPolicy.prototype, 'evaluate')
    const writes = Array.from({ length: 1000 }, (_, i) => ({ key: `k${i % 2}`, value }))
    expect(await one(ledger, by({ cc: { kv: { writes } } }, ...endorsers))).toBe('VALID')
    // One more evaluation is for the first key, which decides whether the others are loaded.
    expect(evaluate).toHaveBeenCalledTimes(3)
    evaluate.mockRestore()
  })

  it('fail beyond the evaluation budget of a transaction', async () => {
    const large = ['a', 'b'].map((name) => policy({ bytes: 3_000_000, name }))
    const ledger = await ledgerWith(large)
    const write = (...keys: string[]) => by({ cc: { writes: Object.fromEntries(keys.map((key) => [key, 'w'])) } }, ...endorsers)
    const many = await ledgerWith([...'abcdef'].map((name) => policy({ bytes: 1_000_000, name })))
    expect(await many.haltingLimit(write('k0', 'k1', 'k2', 'k3', 'k4', 'k5'))).toBe('MAX_KEY_POLICY_EVALUATION_BYTES')
    expect(await ledger.codes(write('k0'), write('k1'), write('k0', 'k1'))).toEqual(['VALID', 'VALID', FAILURE])
  })
})

describe("a chaincode's endorsement policy", () => {
  it('is satisfied when its organizations signed, in any order', async () => {
    expect(await new TestLedger().codes(by(put, peer1, peer2), by(put, peer2, peer1))).toEqual(['VALID', 'VALID'])
  })

  it('fails when an organization is missing or there are no endorsements', async () => {
    expect(await new TestLedger().codes(by(put, peer1), by(put))).toEqual([FAILURE, FAILURE])
  })

  it('fails for a signature over other data, and for an identity of no organization', async () => {
    const forged = transaction(put, { endorsement: () => utf8Bytes('no signature') })
    expect(await new TestLedger().codes(forged, by(put, peer1, outsider))).toEqual([FAILURE, FAILURE])
  })

  it('counts an endorser once, however often it signed', async () => {
    const two = defined({ endorsement: "OutOf(2, 'Org1MSP.peer', 'Org1MSP.peer')" })
    expect(await one(two, by(put, peer1, peer1))).toBe(FAILURE)
    expect(await one(two, by(put, peer1, plainSigner('Org1MSP', 'peer', 'second')))).toBe('VALID')
  })

  it('accepts a valid signature of an endorser whose first one is invalid', async () => {
    const repeated = transaction(put, {
      payload: (payload) => {
        const [first, ...others] = payload.action!.endorsements!
        const wrong = { ...first, signature: utf8Bytes('wrong') }
        return { ...payload, action: { ...payload.action, endorsements: [wrong, first!, ...others] } }
      },
    })
    expect(await one(new TestLedger(), repeated)).toBe('VALID')
  })

  it('considers only the first 1,000 endorsements', async () => {
    const after = (count: number) =>
      transaction(put, {
        payload: (payload) => {
          const endorsements = payload.action!.endorsements!
          const others = Array(count).fill({ endorser: outsider.identity, signature: utf8Bytes('any') })
          return { ...payload, action: { ...payload.action, endorsements: [...others, ...endorsements] } }
        },
      })
    expect(await new TestLedger().codes(after(998), after(999))).toEqual(['VALID', FAILURE])
    expect(await new TestLedger().haltingLimit(after(998))).toBeUndefined()
    expect(await new TestLedger().haltingLimit(after(999))).toBe('MAX_ENDORSEMENTS')
  })

  it('may be a policy of the channel', async () => {
    const majority = () => defined({ endorsement: '/Channel/Application/Endorsement' })
    expect(await one(majority(), by(put, peer1, peer2))).toBe('VALID')
    expect(await one(majority(), by(put, peer1))).toBe(FAILURE)
    expect(await one(defined({ endorsement: '/Channel/Application/NoSuchPolicy' }), by(put, peer1, peer2))).toBe(FAILURE)
  })

  it('applies to every namespace that is written, but not to one that is only read', async () => {
    const ledger = () => new TestLedger({ definitions: { cc: { endorsement: ORG1 }, other: { endorsement: ORG2 } } })
    expect(await one(ledger(), by({ ...put, other: { writes: { k: 'v' } } }, peer1))).toBe(FAILURE)
    expect(await one(ledger(), by({ ...put, other: { writes: { k: 'v' } } }, peer1, peer2))).toBe('VALID')
    expect(await one(ledger(), by({ ...put, other: { reads: { k: null } } }, peer1))).toBe('VALID')
  })

  it('applies to the called chaincode even when nothing is written', async () => {
    expect(await one(new TestLedger(), by({}, peer1))).toBe(FAILURE)
    expect(await one(new TestLedger(), by({}, peer1, peer2))).toBe('VALID')
  })

  it('comes from the state before the block, so a changed definition applies from the next block', async () => {
    const ledger = defined({ endorsement: ORG1 })
    expect(await ledger.codes(by(put, peer1))).toEqual(['VALID'])
    const writes = definitionWrites('cc', { endorsement: ORG2 }).map(({ key, value }) => ({ key, value: value! }))
    const lifecycle = transaction({ _lifecycle: { kv: { writes } } }, { chaincode: '_lifecycle' })
    expect(await ledger.codes(lifecycle, by(put, peer1))).toEqual(['VALID', 'VALID'])
    expect(await ledger.codes(by(put, peer1), by(put, peer2))).toEqual([FAILURE, 'VALID'])
  })

  it("is the channel's LifecycleEndorsement policy for _lifecycle", async () => {
    const approve: Plan = {
      _lifecycle: { collections: { _implicit_org_Org1MSP: { writes: { 'namespaces/metadata/x#1': 'm' } } } },
    }
    const lifecycle = (plan: Plan, ...endorsers: (typeof peer1)[]) => transaction(plan, { chaincode: '_lifecycle', endorsers })
    expect(await one(new TestLedger(), lifecycle(approve, peer1))).toBe('VALID')
    expect(await one(new TestLedger(), lifecycle(approve, peer2))).toBe(FAILURE)
    const commit: Plan = { _lifecycle: { writes: { 'namespaces/metadata/x': 'm' } } }
    expect(await one(new TestLedger(), lifecycle(commit, peer1))).toBe(FAILURE)
    expect(await one(new TestLedger(), lifecycle(commit, peer1, peer2))).toBe('VALID')
  })

  it('halts validation and marks nothing if its validation plugin is not built in', async () => {
    const halted = defined({ plugin: 'custom' }).codes(by(put, peer1, peer2))
    await expect(halted).rejects.toThrow(ValidationHalted)
    await expect(halted).rejects.toMatchObject({ code: 'VALIDATION_PLUGIN_UNKNOWN' })
  })

  it('gives INVALID_CHAINCODE if the plugin or the policy is empty', async () => {
    expect(await one(defined({ plugin: '' }), by(put, peer1, peer2))).toBe('INVALID_CHAINCODE')
  })

  it('does not accept revoked endorsers', async () => {
    const organizations = [
      { name: 'Org1', mspConfig: plainMsp('Org1MSP') },
      { name: 'Org2', mspConfig: plainMsp('Org2MSP', { revoked: ['peer'] }) },
    ]
    const config = plainChannel({ application: { ...plainDefinition().application, organizations } })
    expect(await new TestLedger({ config }).codes(by(put, peer1, peer2))).toEqual([FAILURE])
  })
})

describe('collections', () => {
  const collections = { own: ORG1, none: null }
  const ledger = () => defined({ endorsement: ORG2, collections })
  const write = (collection: string): Plan => ({ cc: { collections: { [collection]: { writes: { k: 'v' } } } } })

  it("a collection's policy replaces the chaincode's for its keys", async () => {
    expect(await one(ledger(), by(write('own'), peer1))).toBe('VALID')
    expect(await one(ledger(), by(write('own'), peer2))).toBe(FAILURE)
  })

  it("a collection without one falls back to the chaincode's", async () => {
    expect(await one(ledger(), by(write('none'), peer2))).toBe('VALID')
    expect(await one(ledger(), by(write('none'), peer1))).toBe(FAILURE)
  })

  it("a public write in the same transaction still needs the chaincode's policy", async () => {
    const both: Plan = { cc: { writes: { k: 'v' }, collections: { own: { writes: { k: 'v' } } } } }
    expect(await one(ledger(), by(both, peer1))).toBe(FAILURE)
    expect(await one(ledger(), by(both, peer1, peer2))).toBe('VALID')
  })

  it('a write to an undefined collection fails', async () => {
    expect(await one(ledger(), by(write('missing'), peer1, peer2))).toBe(FAILURE)
  })

  it("only the channel's organizations have an implicit collection, each under its own policy", async () => {
    expect(await one(ledger(), by(write('_implicit_org_Org1MSP'), peer1))).toBe('VALID')
    expect(await one(ledger(), by(write('_implicit_org_Org1MSP'), peer2))).toBe(FAILURE)
    expect(await one(ledger(), by(write('_implicit_org_Org9MSP'), peer1, peer2))).toBe(FAILURE)
  })

  it('a key in a collection may have a key-level policy', async () => {
    const chain = ledger()
    const set: Plan = { cc: { collections: { own: { writes: { k: 'v' }, metadata: { k: ORG2 } } } } }
    expect(await one(chain, by(set, peer1))).toBe('VALID')
    expect(await one(chain, by(write('own'), peer1))).toBe(FAILURE)
    expect(await one(chain, by(write('own'), peer2))).toBe('VALID')
  })
})

describe('key-level policies', () => {
  const setPolicy = (policy: string | null, key = 'k'): Plan => ({ cc: { metadata: { [key]: policy } } })
  const withKey = async (policy: string) => {
    const chain = new TestLedger()
    expect(await chain.codes(by({ cc: { writes: { k: 'v', other: 'v' }, metadata: { k: policy } } }, peer1, peer2))).toEqual([
      'VALID',
    ])
    return chain
  }

  it("replace the chaincode's for that key, in both directions", async () => {
    expect(await one(await withKey(ORG1), by(put, peer1))).toBe('VALID')
    expect(await one(await withKey(ORG1), by(put, peer2))).toBe(FAILURE)
  })

  it("leave other keys to the chaincode's policy", async () => {
    const chain = await withKey(ORG1)
    expect(await one(chain, by({ cc: { writes: { k: 'v', other: 'v' } } }, peer1))).toBe(FAILURE)
    expect(await one(chain, by({ cc: { writes: { k: 'v', other: 'v' } } }, peer1, peer2))).toBe('VALID')
  })

  it("govern changing or clearing the policy itself, after which the chaincode's applies again", async () => {
    const chain = await withKey(ORG1)
    expect(await one(chain, by(setPolicy(null), peer2))).toBe(FAILURE)
    expect(await one(chain, by(setPolicy(null), peer1))).toBe('VALID')
    expect(await one(chain, by(put, peer1))).toBe(FAILURE)
  })

  it('are deleted with their key', async () => {
    const chain = await withKey(ORG1)
    expect(await chain.codes(by({ cc: { writes: { k: null } } }, peer1))).toEqual(['VALID'])
    expect(await one(chain, by(put, peer1))).toBe(FAILURE)
  })

  it('reject every write if they are malformed, and stop no peer', async () => {
    const chain = await withKey('raw:this is no policy')
    expect(await one(chain, by(put, peer1, peer2))).toBe(FAILURE)
  })

  it('fail later writes in the block after an endorsed transaction changed them', async () => {
    const chain = new TestLedger()
    expect(await chain.codes(by(put, peer1, peer2))).toEqual(['VALID'])
    const codes = await chain.codes(
      by(setPolicy(ORG1), peer1, peer2),
      by(put, peer1, peer2),
      by({ cc: { writes: { z: 'v' } } }, peer1, peer2),
    )
    expect(codes).toEqual(['VALID', FAILURE, 'VALID'])
  })

  it('fail later writes even if the transaction that changed them fails MVCC', async () => {
    const chain = new TestLedger()
    await chain.codes(by(put, peer1, peer2))
    const stale: Plan = { cc: { reads: { k: null }, metadata: { k: ORG1 } } }
    expect(await chain.codes(by(stale, peer1, peer2), by(put, peer1, peer2))).toEqual(['MVCC_READ_CONFLICT', FAILURE])
  })

  it('do not fail later writes if the transaction that changed them is not endorsed', async () => {
    const chain = new TestLedger()
    await chain.codes(by(put, peer1, peer2))
    expect(await chain.codes(by(setPolicy(ORG1), peer1), by(put, peer1, peer2))).toEqual([FAILURE, 'VALID'])
  })

  it('do not affect a write that precedes their change in the block', async () => {
    const chain = new TestLedger()
    await chain.codes(by(put, peer1, peer2))
    expect(await chain.codes(by(put, peer1, peer2), by(setPolicy(ORG1), peer1, peer2))).toEqual(['VALID', 'VALID'])
  })
})

it('lets other work run between the signatures of a large block', async () => {
  const events: (number | string)[] = []
  const verifyAll: typeof plainProvider.verifyAll = (items) => {
    if (events.push(items.length) === 1) setImmediate(() => events.push('other work'))
    return plainProvider.verifyAll(items)
  }
  const ledger = new TestLedger({ provider: { ...plainProvider, verifyAll } })
  const codes = await ledger.codes(...Array.from({ length: 700 }, () => transaction(put)))
  expect([events, new Set(codes)]).toEqual([[2_048, 'other work', 52], new Set(['VALID'])])
})

describe("a node's own signatures", () => {
  it('are not verified again, unlike those of other nodes', async () => {
    const own = new OwnSignatures()
    const verified: number[] = []
    const provider = {
      ...plainProvider,
      verifyAll: (items: Parameters<typeof plainProvider.verifyAll>[0]) => {
        verified.push(items.length)
        return plainProvider.verifyAll(items)
      },
    }
    const ledger = new TestLedger({ provider, own })
    const envelope = await transaction(put, {
      payload: (payload) => {
        const { proposalResponsePayload, endorsements } = payload.action!
        const mine = endorsements![0]!
        own.remember(Buffer.concat([proposalResponsePayload!, mine.endorser!]), mine.signature!)
        return payload
      },
    })
    expect(await ledger.codes(envelope)).toEqual(['VALID'])
    expect(await ledger.codes(await transaction(put))).toEqual(['VALID'])
    expect(verified).toEqual([2, 3])
  })

  it('do not make another message valid', () => {
    const own = new OwnSignatures()
    own.remember(utf8Bytes('message'), utf8Bytes('signature'))
    expect(own.recognize(utf8Bytes('mess'), utf8Bytes('agf'), utf8Bytes('signature'))).toBe(false)
    expect(own.recognize(utf8Bytes('mess'), utf8Bytes('age'), utf8Bytes('signature'))).toBe(true)
  })
})

it('a stored policy that orderers now refuse still decides who may write its key', async () => {
  const ledger = new TestLedger()
  const principal = Buffer.alloc(2_000, Uint8Array.of(0x0a, 0))
  const identities = [
    ...Array(500).fill({ principalClassification: MSPPrincipalClassification.COMBINED, principal }),
    rolePrincipal('Org2MSP', MSPRoleType.PEER),
  ]
  const value = SignaturePolicyEnvelope.encode({
    rule: { nOutOf: { n: 1, rules: identities.map((_, signedBy) => ({ signedBy })) } },
    identities,
  })
  const metadataWrites = [{ key: 'k', entries: [{ name: 'VALIDATION_PARAMETER', value }] }]
  const storing = by({ cc: { kv: { writes: [{ key: 'k', value: principal }], metadataWrites } } }, peer1, peer2)
  expect(costExcess(new EnvelopeView(await storing).cost, ledger.config)?.data.largestPart).toBe('metadata')
  expect(await one(ledger, storing)).toBe('VALID')
  expect(await ledger.codes(by(put, peer1), by(put), by(put, peer2))).toEqual([FAILURE, FAILURE, 'VALID'])
})
