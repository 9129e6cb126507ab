import type { Signer } from '@heddle/api/identity'
import { groupAt } from '@heddle/api/internal/channel/edit-tree'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Config, ConfigGroup } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { checkLockOut, estimateUpdateBytes } from '../../../../sdk/src/channel-config/check-lock-out.ts'
import {
  editConfig,
  removeOrganization,
  revokeCertificates,
  setAnchorPeers,
  setBatchSize,
  setPolicy,
} from '../../../../sdk/src/channel-config/edit-config.ts'
import {
  admin1,
  admin2,
  ordererAdmin,
  plainChannel,
  plainDefinition,
  signedUpdate,
  updateTo,
} from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider, plainSigner } from '../../../test/support/channel/plain-identity.fixture.ts'
import { bftDefinition } from '../../../test/support/order/bft.fixture.ts'
import { settled, testOrderer } from '../../../test/support/order/ordering.fixture.ts'
import type { ChannelConfig } from '../config/channel-config.ts'
import { channelConfigFrom } from '../config/load-config.ts'
import type { GenesisDefinition } from '../genesis/definition.ts'
import { anyOf, outOf, signaturePolicy, signedBy } from '../policy/policy-expression.ts'
import { admitConfigUpdate } from './admit-update.ts'
import { computeConfigUpdate } from './compute-update.ts'
import { applyConfigUpdate } from './config-transaction.ts'
import { withPrecondition } from './precondition.ts'
import { configEnvelope } from './sign-update.ts'

const ORG2 = '/Channel/Application/Org2'
const channel = plainChannel()
const admit = (current: ChannelConfig, envelope: Uint8Array) =>
  admitConfigUpdate(current, new EnvelopeView(envelope), plainProvider)
const after = async (current: ChannelConfig, edited: Config, ...signers: Signer[]) =>
  (await admit(current, await updateTo(current, edited, ...signers))).next
const load = (config: Config) => channelConfigFrom('trade', config, plainProvider)
const inOrg2 = (config: Config, edit: (group: ConfigGroup) => unknown) => editConfig(config, (root) => edit(groupAt(root, ORG2)))
const padded = (config: Config, name: string, bytes: number) =>
  setAnchorPeers(config, name, [{ host: 'h'.repeat(bytes), port: 1 }])
const extra = { version: 0, modPolicy: 'Admins', value: Buffer.from('extra') }

/** Returns an update of the test channel that peers accept and new orderers must refuse. */
const UNFIT: Record<string, readonly [code: string, create: (current: ChannelConfig) => Promise<Uint8Array>]> = {
  'a new element in a group that keeps its version': [
    'CONFIG_UPDATE_NOT_AUTHORIZED',
    (current) => {
      const update = computeConfigUpdate('trade', current.config, padded(current.config, 'Org2', 1))
      update.writeSet!.values.set('Extra', extra)
      return signedUpdate(update, admin2)
    },
  ],
  'other content under the current version': [
    'CONFIG_UPDATE_NOT_AUTHORIZED',
    (current) => {
      const update = computeConfigUpdate('trade', current.config, padded(current.config, 'Org2', 1))
      for (const set of [update.readSet!, update.writeSet!]) set.values.set('Consortium', extra)
      return signedUpdate(update, admin2)
    },
  ],
  'new versions of the same content': [
    'CONFIG_UPDATE_NO_CHANGE',
    (current) => {
      const update = computeConfigUpdate('trade', current.config, setPolicy(current.config, `${ORG2}/Readers`, 'ANY Readers'))
      const same = groupAt(current.config.channelGroup!, ORG2).policies.get('Readers')!
      groupAt(update.writeSet!, ORG2).policies.set('Readers', { ...same, version: 1 })
      return signedUpdate(update, admin2)
    },
  ],
  'a precondition on other content of the same version': [
    'CONFIG_UPDATE_STALE',
    (current) => {
      const batchSize = (config: Config, maxMessageCount: number) => setBatchSize(config, { maxMessageCount })
      const assumed = load(batchSize(current.config, 7))
      const update = computeConfigUpdate('trade', assumed.config, batchSize(assumed.config, 8))
      return signedUpdate(withPrecondition(assumed, update), ordererAdmin)
    },
  ],
  'padding beside the change': [
    'CHANNEL_TOO_LARGE',
    (current) => {
      const update = computeConfigUpdate('trade', current.config, padded(current.config, 'Org2', 1))
      return signedUpdate({ ...update, isolatedData: new Map([['padding', new Uint8Array(100_000)]]) }, admin2)
    },
  ],
  'a group over its quota': [
    'CHANNEL_TOO_LARGE',
    (current) => updateTo(current, padded(current.config, 'Org2', 600_000), admin2),
  ],
}

describe.each(Object.entries(UNFIT))('an update with %s', (_, [reason, create]) => {
  it('is refused at ingress and before a vote, but stored once it is decided', async () => {
    await using orderer = await testOrderer()
    const { host, consensus } = orderer
    const update = await create(host.config)
    const refusal = { code: 'ORDER_CONFIG_REFUSED', data: { reason } }
    const applied = await applyConfigUpdate(host.config, update, plainProvider)
    const seed = { timestamp: 0, nonce: new Uint8Array(24) }
    const envelope = new EnvelopeView(await configEnvelope('trade', applied.configEnvelope, ordererAdmin, seed))
    const batch = { envelopes: [envelope], isConfig: true }
    await expect(consensus.host.verify(batch)).rejects.toMatchObject(refusal)
    await expect(host.broadcast(update)).rejects.toMatchObject(refusal)
    await consensus.host.decide({ batch, consenterMetadata: new Uint8Array(0) }).durable
    expect(host.config.sequence).toBe(1)
  })
})

it.each(['data', 'header'])('does not vote for a config transaction with padding in its %s', async (where) => {
  await using orderer = await testOrderer()
  const { host, consensus } = orderer
  const update = await updateTo(host.config, padded(host.config.config, 'Org2', 1), admin2)
  const applied = await applyConfigUpdate(host.config, update, plainProvider)
  const unknownField = Buffer.concat([Buffer.of(0x7a, 0x80, 0x80, 0x08), Buffer.alloc(128 * 1024)])
  const data = where === 'data' ? Buffer.concat([applied.configEnvelope, unknownField]) : applied.configEnvelope
  const seed = { timestamp: 0, nonce: where === 'header' ? unknownField : new Uint8Array(24) }
  const envelopes = [await configEnvelope('trade', data, ordererAdmin, seed)]
  await expect(consensus.host.verify({ envelopes, isConfig: true })).rejects.toMatchObject({
    code: 'ORDER_CONFIG_REFUSED',
    data: { reason: 'CHANNEL_TOO_LARGE' },
  })
})

it('refuses an update without a valid signature, even if its mod_policy needs none', async () => {
  const open = load(setPolicy(channel.config, `${ORG2}/Admins`, signaturePolicy(outOf(0, signedBy('Org2MSP')))))
  const edited = padded(open.config, 'Org2', 1)
  for (const signers of [[], [{ ...admin1, sign: () => Buffer.from('forged') }]])
    await expect(after(open, edited, ...signers)).rejects.toMatchObject({ code: 'CONFIG_UPDATE_NOT_AUTHORIZED' })
  expect((await after(open, edited, admin2)).sequence).toBe(1)
})

describe('the quota of an organization', () => {
  const many = <T>(length: number, each: T): T[] => Array.from({ length }, () => each)
  const GROWTH: readonly (readonly [measure: string, grow: (config: Config) => Config])[] = [
    ['bytes apart from revocation lists', (config) => padded(config, 'Org2', 600_000)],
    [
      'bytes apart from revocation lists',
      (config) => inOrg2(config, (group) => (group.modPolicy = many(300_000, 'a').join('/'))),
    ],
    ['bytes of policies', (config) => setPolicy(config, `${ORG2}/Readers`, signaturePolicy(signedBy('m'.repeat(70_000))))],
    ['policies', (config) => many(40, 0).reduce((edited, _, i) => setPolicy(edited, `${ORG2}/P${i}`, 'ANY Admins'), config)],
    [
      'rules and principals in policies',
      (config) => setPolicy(config, `${ORG2}/Writers`, signaturePolicy(anyOf(...many(300, signedBy('Org2MSP', 'admin'))))),
    ],
    ['addresses or nodes in one list', (config) => setAnchorPeers(config, 'Org2', many(65, { host: 'h', port: 1 }))],
  ]

  it.each(GROWTH)('limits %s, and lets a group that is over it revoke and shrink', async (measure, grow) => {
    await expect(after(channel, grow(channel.config), admin2)).rejects.toMatchObject({
      code: 'CHANNEL_TOO_LARGE',
      data: { path: ORG2, measure },
    })
    const over = load(grow(channel.config))
    const revoked = await after(over, revokeCertificates(over.config, 'Org2MSP', 'x'.repeat(20_000)), admin2)
    expect(revoked.sequence).toBe(1)
    const removed = await after(revoked, removeOrganization(revoked.config, 'application', 'Org2'), admin1, admin2)
    expect(removed.organizations.application).toHaveLength(1)
  })

  it('lets a group that is over it shrink in steps, but not grow', async () => {
    const over = load(padded(channel.config, 'Org2', 900_000))
    const smaller = await after(over, padded(over.config, 'Org2', 800_000), admin2)
    await expect(after(smaller, padded(smaller.config, 'Org2', 800_001), admin2)).rejects.toMatchObject({
      code: 'CHANNEL_TOO_LARGE',
    })
  })

  it.each([
    [2, 100_000],
    [3, 1_000_000],
    [20, 400_000],
  ])('keeps room for revocations and a removal when %i organizations fill %i bytes', async (count, absoluteMaxBytes) => {
    const names = Array.from({ length: count }, (_, i) => `Org${i + 1}`)
    const adminOf = (name: string) => plainSigner(`${name}MSP`, 'admin')
    const definition = {
      ordering: { ...plainDefinition().ordering, batchSize: { absoluteMaxBytes, preferredMaxBytes: 1000 } },
      application: { organizations: names.map((name) => ({ name, mspConfig: plainMsp(`${name}MSP`) })) },
    }
    let current = plainChannel(definition)
    const order = async (edited: Config, ...signers: Signer[]) => {
      const applied = await admit(current, await updateTo(current, edited, ...signers))
      expect(applied.configEnvelope.length).toBeLessThan(absoluteMaxBytes - 2000)
      current = applied.next
    }
    /** Grows a group to its limit, which the refusal of a larger one tells. */
    const fill = async (name: string, grow: (bytes: number) => Config) => {
      const error = await order(grow(absoluteMaxBytes), adminOf(name)).catch((each) => each)
      await order(grow(absoluteMaxBytes - error.data.found + error.data.limit - 8), adminOf(name))
    }
    for (const name of names) await fill(name, (bytes) => padded(current.config, name, bytes))
    for (const name of names) await fill(name, (bytes) => revokeCertificates(current.config, `${name}MSP`, 'x'.repeat(bytes)))
    await order(removeOrganization(current.config, 'application', 'Org2'), ...names.map(adminOf))
  })
})

describe('a channel that one member has filled before quotas applied', () => {
  const absoluteMaxBytes = 1_000_000
  const filled = ({ ordering }: Pick<GenesisDefinition, 'ordering'>): Partial<GenesisDefinition> => ({
    ordering: { ...ordering, batchSize: { absoluteMaxBytes, preferredMaxBytes: 1000 } },
    application: {
      organizations: [
        { name: 'Org1', mspConfig: plainMsp('Org1MSP') },
        { name: 'Org2', mspConfig: plainMsp('Org2MSP'), anchorPeers: [{ host: 'h'.repeat(absoluteMaxBytes - 5000), port: 1 }] },
      ],
    },
  })

  it.each([
    ['solo', plainDefinition()],
    ['BFT', plainDefinition(bftDefinition())],
  ])('takes a revocation that exceeds absoluteMaxBytes under %s', async (_, definition) => {
    await using orderer = await testOrderer({ definition: filled(definition) })
    const { host, consensus } = orderer
    const update = await updateTo(host.config, revokeCertificates(host.config.config, 'Org1MSP', 'x'.repeat(10_000)), admin1)
    void host.broadcast(update).catch(() => {})
    await settled()
    const { envelope, size } = consensus.configs[0]!.submission
    expect(size).toBeGreaterThan(absoluteMaxBytes)
    await consensus.host.verify({ envelopes: [envelope], isConfig: true })
  })
})

describe('the removal of a member', () => {
  const organizations = ['Org1', 'Org2', 'Org3'].map((name) => ({ name, mspConfig: plainMsp(`${name}MSP`) }))
  const three = plainChannel({ application: { organizations } })
  const signers = [admin1, plainSigner('Org3MSP', 'admin')]

  it.each<[string, (config: Config) => Config]>([
    ['adds a policy', (config) => setPolicy(config, `${ORG2}/Other`, 'ANY Admins')],
    ['deletes its Admins policy', (config) => inOrg2(config, ({ policies }) => policies.delete('Admins'))],
    ['gives its group a mod_policy that does not exist', (config) => inOrg2(config, (group) => (group.modPolicy = 'None'))],
    ['changes its MSP', (config) => revokeCertificates(config, 'Org2MSP', 'admin')],
    ['lists nodes', (config) => padded(config, 'Org2', 10)],
  ])('stays valid when the member %s after it was signed', async (_, edit) => {
    const removal = await updateTo(three, removeOrganization(three.config, 'application', 'Org2'), ...signers)
    const current = await after(three, edit(three.config), admin2)
    const { next } = await admit(current, removal)
    checkLockOut(current, next, [])
    expect(next.organizations.application.map(({ name }) => name)).toEqual(['Org1', 'Org3'])
  })

  it("is not blocked by another member's policy that names it", () => {
    const current = load(setPolicy(three.config, `${ORG2}/Veto`, "OR('Org3MSP.admin')"))
    expect(() => checkLockOut(current, load(removeOrganization(current.config, 'application', 'Org3')), [])).not.toThrow()
  })
})

it('does not take a revocation for a lock-out because another member has used up the room', () => {
  const large = load(padded(channel.config, 'Org2', 100_000))
  const current = load(setBatchSize(large.config, { absoluteMaxBytes: estimateUpdateBytes(large), preferredMaxBytes: 1000 }))
  expect(() => checkLockOut(current, load(revokeCertificates(current.config, 'Org1MSP', 'bob')), [])).not.toThrow()
})
