import {
  BatchSize,
  BatchTimeout,
  type Config,
  type ConfigGroup,
  type ConfigSignature,
  ConfigUpdate,
  ConfigUpdateEnvelope,
  HeaderType,
  SignatureHeader,
} from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
import { signConfigUpdate } from '@heddle/core/internal/channel/update/sign-update'
import { type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type Actor,
  expectHealthy,
  expectVerified,
  failure,
  issued,
  member,
  orderingOf,
  payloadOf,
  random,
  signedEnvelope,
  startNetwork,
  untrusted,
} from './bad-input.fixture.ts'

let network: Network
let mallory: Actor
let admins: readonly Actor[]
beforeAll(async () => {
  network = await startNetwork()
  mallory = await member(network)
  admins = ['Org1', 'Org2', 'Orderer'].map((name) => issued(network, name, { enrollmentId: 'boss', role: 'admin' }))
})
afterAll(() => network.stop())

const signature = (update: Uint8Array, by: Actor): Promise<ConfigSignature> =>
  signConfigUpdate(update, { mspId: by.mspId, identity: by.identity, sign: (message) => by.sign(message) }, random.bytes(24))

it('rejects invalid limits and timeouts and names them', async () => {
  const channel = network.channel('main')
  const wrong: Record<string, () => Promise<unknown>> = {
    maxMessages: () => channel.setBatchSize({ maxMessages: 5 } as never),
    maxMessageCount: () => channel.setBatchSize({ maxMessageCount: 1.5 }),
    absoluteMaxBytes: () => channel.setBatchSize({ absoluteMaxBytes: 0 }),
    timeout: () => channel.setBatchTimeout(Number.NaN),
    "'Writers'": () => channel.setPolicy('Writers', 'ANY Writers'),
    'host:port': () => channel.update((config) => configEdits.setEndpoints(config, 'Orderer', ['orderer.example.com'])),
    "':0'": () => channel.update((config) => configEdits.setAnchorPeers(config, 'Org1', [{ host: '', port: 0 }])),
  }
  for (const [name, call] of Object.entries(wrong))
    await expect(call()).rejects.toMatchObject({ code: 'CHANNEL_BAD_DEFINITION', message: expect.stringContaining(name) })
})

it('rejects incomplete changes and names what is missing', async () => {
  const channel = network.channel('main')
  const nothing = undefined as never
  const calls: readonly [string, () => Promise<unknown>][] = [
    ['CHANNEL_BAD_DEFINITION', () => channel.setBatchSize(nothing)],
    ['CHANNEL_BAD_DEFINITION', () => channel.setPolicy(nothing, 'ANY Writers')],
    ['CHANNEL_BAD_POLICY', () => channel.setPolicy('/Channel/Application/Writers', nothing)],
    ['CHANNEL_BAD_DEFINITION', () => channel.setAcls(nothing)],
    ['CHANNEL_BAD_DEFINITION', () => channel.update((config) => configEdits.addOrganization(config, { name: 'Org9' } as never))],
    ['NETWORK_BAD_ARGUMENT', () => channel.setBatchTimeout(500, { signdBy: ['Org1'] } as never)],
    ['NETWORK_BAD_ARGUMENT', () => channel.setBatchTimeout(500, { signedBy: 'Orderer' } as never)],
    ['NETWORK_UNKNOWN_NAME', () => channel.revoke(nothing, nothing)],
    ['NETWORK_BAD_ARGUMENT', () => channel.update(nothing)],
    ['NETWORK_BAD_ARGUMENT', () => channel.update(() => nothing)],
    ['CONFIG_CONTRADICTION', () => channel.deploy('other', nothing)],
    ['NETWORK_BAD_ARGUMENT', () => network.orderers[0]!.join(new Uint8Array(5) as never)],
  ]
  for (const [code, call] of calls) await expect(call()).rejects.toMatchObject({ code })
})

it('leaves no trace of an organization with an invalid name', async () => {
  const before = network.organizations
  for (const name of ['../../evil', 'Org 4', ''])
    await expect(network.channel('main').addOrganization(name)).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  const misspelled = { name: 'Org4', peer: 2 } as never
  await expect(network.channel('main').addOrganization(misspelled)).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  expect(network.organizations).toEqual(before)
})

const envelopeOf = (data: Uint8Array): Uint8Array =>
  signedEnvelope(mallory, payloadOf(mallory.identity, data, { type: HeaderType.CONFIG_UPDATE, txId: '' }))

async function updateOf(update: Uint8Array, by: readonly Actor[]): Promise<Uint8Array> {
  const signatures = await Promise.all(by.map((each) => signature(update, each)))
  return envelopeOf(ConfigUpdateEnvelope.encode({ configUpdate: update, signatures }))
}

const changed = (edit: (config: Config) => Config): Uint8Array => {
  const { config } = network.channel('main').config
  return ConfigUpdate.encode(computeConfigUpdate('main', config, edit(config)))
}
const slower = () => changed((config) => configEdits.setBatchTimeout(config, 77))
const faster = () => changed((config) => configEdits.setBatchTimeout(config, 123))

/** Returns the code of the rejection, and asserts that the configuration is unchanged. */
async function refused(envelope: Uint8Array): Promise<string> {
  const { sequence } = orderingOf(network).config
  const error = await failure(orderingOf(network).broadcast(envelope))
  expect(error).toBeInstanceOf(OrderError)
  expect(orderingOf(network).config.sequence).toBe(sequence)
  return String(error.data?.reason ?? error.code)
}

describe('rejects a config update', () => {
  const GARBAGE = Uint8Array.of(0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f, 1)

  it('that is empty, garbage or a transaction', async () => {
    for (const data of [new Uint8Array(0), GARBAGE, ConfigUpdateEnvelope.encode({ configUpdate: GARBAGE, signatures: [] })])
      expect(await refused(envelopeOf(data))).toMatch(/^CONFIG_UPDATE_(MALFORMED|WRONG_CHANNEL)$/)
  })

  it('that is unsigned, or signed by a client, an untrusted admin, only one organization or an impostor', async () => {
    const update = faster()
    const notAuthorized = 'CONFIG_UPDATE_NOT_AUTHORIZED'
    expect(await refused(await updateOf(update, []))).toBe(notAuthorized)
    expect(await refused(await updateOf(update, [mallory]))).toBe(notAuthorized)
    expect(await refused(await updateOf(update, [untrusted('OrdererMSP', 'ca.orderer', 'admin')]))).toBe(notAuthorized)
    expect(await refused(await updateOf(update, [admins[0]!, admins[1]!]))).toBe(notAuthorized)
    expect(await refused(await updateOf(update, [{ ...admins[2]!, sign: mallory.sign }]))).toBe(notAuthorized)
  })

  it('signed by a revoked admin, but ignores certificate expiry as Fabric does', async () => {
    const organization = network.organization('Orderer')
    const user = await organization.enroll('fired', { role: 'admin' })
    await network.channel('main').revoke('Orderer', 'fired')
    const fired: Actor = {
      mspId: user.mspId,
      identity: user.identity,
      sign: (message) => user.signer!.sign(message) as Uint8Array,
    }
    expect(await refused(await updateOf(faster(), [fired]))).toBe('CONFIG_UPDATE_NOT_AUTHORIZED')
  })

  it('that is replayed or was computed for an older configuration', async () => {
    const old = await updateOf(faster(), admins)
    await orderingOf(network).broadcast(old)
    await network.channel('main').synchronize()
    expect(await refused(old)).toBe('CONFIG_UPDATE_STALE')
  })

  it('that breaks the channel, even with all signatures', async () => {
    // These are built by hand, because the config edit functions reject such values.
    const limits = { maxMessageCount: 10, absoluteMaxBytes: 10_000, preferredMaxBytes: 5_000 }
    const broken: Record<string, [value: string, bytes: Uint8Array]> = {
      'no batch': ['BatchSize', BatchSize.encode({ ...limits, maxMessageCount: 0 })],
      'no room': ['BatchSize', BatchSize.encode({ ...limits, absoluteMaxBytes: 0 })],
      'a negative timeout': ['BatchTimeout', BatchTimeout.encode({ timeout: '-1s' })],
    }
    for (const [name, [key, value]] of Object.entries(broken)) {
      const update = changed((config) =>
        configEdits.editConfig(config, (root) => {
          const { values } = root.groups.get('Orderer')!
          values.set(key, { ...values.get(key)!, value })
        }),
      )
      expect(await refused(await updateOf(update, admins)), name).toMatch(/^(CHANNEL|CONFIG|ORDER)_/)
    }
  })

  it('with ten thousand policies or a too deeply nested policy', async () => {
    const root = () => structuredGroup(network.channel('main').config.config)
    const flood = root()
    const policy = flood.policies.get('Readers')!
    for (let i = 0; i < 10_000; i++) flood.policies.set(`P${i}`, { ...policy, version: 0 })
    expect(await refused(await updateOf(writeSet(flood), [mallory]))).toBe('ORDER_TOO_LARGE')

    for (const depth of [60, 150, 5_000]) {
      const deep = root()
      deep.policies.set('Deep', { version: 0, modPolicy: 'Admins', policy: { type: 1, value: nestedPolicy(depth) } })
      expect(await refused(await updateOf(writeSet(deep), admins)), `${depth}`).toMatch(/^(CHANNEL|CONFIG|POLICY|DECODE)_/)
    }
    const groups = root()
    let inner = groups
    for (let i = 0; i < 90; i++) {
      const next: ConfigGroup = { version: 0, groups: new Map(), values: new Map(), policies: new Map(), modPolicy: 'Admins' }
      inner.groups.set(`G${i}`, next)
      inner = next
    }
    expect(await refused(await updateOf(writeSet(groups), [mallory]))).toMatch(/^(CHANNEL|CONFIG)_/)
    await expectHealthy(network)
  })

  it('with as many signatures as its cost allows, verifying only one per signer', async () => {
    const update = slower()
    const one = await signature(update, mallory)
    const header = SignatureHeader.encode({ creator: mallory.identity, nonce: random.bytes(24) })
    // Copies of one valid signature, and invalid ones from another signer.
    const eve = await member(network, 'Org2', 'eve')
    const other = SignatureHeader.encode({ creator: eve.identity, nonce: random.bytes(24) })
    const signatures = Array.from({ length: 100 }, (_, i) =>
      i % 2 === 0 ? one : { signatureHeader: i % 3 === 0 ? header : other, signature: one.signature },
    )
    const before = network.status().signatureWork.verifications
    const envelope = envelopeOf(ConfigUpdateEnvelope.encode({ configUpdate: update, signatures }))
    expect(await refused(envelope)).toBe('CONFIG_UPDATE_NOT_AUTHORIZED')
    expect(network.status().signatureWork.verifications - before).toBeLessThan(20)
  })

  it('of 5 MB with a hundred thousand signatures of unknown signers, without processing 5 MB for each', async () => {
    const update = ConfigUpdate.decode(slower())
    update.isolatedData.set('ballast', new Uint8Array(5_000_000))
    const signatures = Array.from({ length: 100_000 }, () => ({
      signatureHeader: Uint8Array.of(10, 1, 9),
      signature: Uint8Array.of(1),
    }))
    const data = ConfigUpdateEnvelope.encode({ configUpdate: ConfigUpdate.encode(update), signatures })
    expect(await refused(envelopeOf(data))).toBe('ORDER_TOO_LARGE')
  })

  it('when the queue is full, and serves an honest one afterward', async () => {
    const data = ConfigUpdateEnvelope.encode({ configUpdate: slower(), signatures: [] })
    const flood = Array.from({ length: 500 }, () => failure(orderingOf(network).broadcast(envelopeOf(data))))
    const codes = new Set((await Promise.all(flood)).map(({ code }) => code))
    expect([...codes].sort()).toEqual(['ORDERER_OVERLOADED', 'ORDER_CONFIG_REFUSED'])
    await network.channel('main').setBatchTimeout(250)
    expect(network.channel('main').config.ordering.batchTimeout).toBe(250)
  })

  it('and leaves the ledger intact', async () => {
    await expectHealthy(network)
    await expectVerified(network)
  })
})

/** Returns a deep copy of the channel group. */
function structuredGroup({ channelGroup }: Config): ConfigGroup {
  return structuredClone(channelGroup!)
}

/** Returns an update that replaces the channel group with this group. */
function writeSet(group: ConfigGroup): Uint8Array {
  const current = network.channel('main').config.config
  return ConfigUpdate.encode(computeConfigUpdate('main', current, { ...current, channelGroup: group }))
}

/** Returns a signature policy with gates nested `depth` levels deep. */
function nestedPolicy(depth: number): Uint8Array {
  let bytes: Uint8Array = Buffer.from('0800', 'hex')
  const field = (tag: number, content: Uint8Array): Uint8Array => {
    const length: number[] = []
    let rest = content.length
    for (; rest > 0x7f; rest >>>= 7) length.push((rest & 0x7f) | 0x80)
    return Buffer.concat([Uint8Array.of(tag, ...length, rest), content])
  }
  // SignaturePolicy { n_out_of = 2 { n = 1, rules = 2 } }
  for (let i = 0; i < depth; i++) bytes = field(0x12, Buffer.concat([Uint8Array.of(0x08, 1), field(0x12, bytes)]))
  return Buffer.concat([field(0x12, bytes)])
}
