// Config updates that Mallory signs alone, with certificates, names and addresses copied from the other members.

import {
  AnchorPeers,
  type Config,
  type ConfigGroup,
  ConfigUpdate,
  FabricMSPConfig,
  MSPConfig,
  OrdererAddresses,
} from '@heddle/api/model'
import { configEdits } from '@heddle/sdk/admin'
import type { ListedNode } from '@heddle/sdk/types'
import { type Arena, type Attack, ROLES } from './attacker.ts'
import { broadcast, currentConfig, signUpdate, updateOf } from './config-updates.ts'
import { SHARED } from './consortium.ts'

const SECTIONS = ['Application', 'Orderer'] as const
const MAX_PADDING_UPDATES = 60

/** Returns an organization's groups in both sections. */
function groupsOf({ channelGroup }: Config, name: string): ConfigGroup[] {
  return SECTIONS.flatMap((section) => channelGroup!.groups.get(section)!.groups.get(name) ?? [])
}

function mspOf(config: Config, name: string): FabricMSPConfig {
  return FabricMSPConfig.decode(MSPConfig.decode(groupsOf(config, name)[0]!.values.get('MSP')!.value).config)
}

function setMsp(config: Config, msp: FabricMSPConfig): void {
  const value = MSPConfig.encode({ type: 0, config: FabricMSPConfig.encode(msp) })
  for (const { values } of groupsOf(config, 'Mallory')) values.set('MSP', { ...values.get('MSP')!, value })
}

/** Submits an edit with Mallory's signature, and returns whether it was committed. Counts the outcome under `what`. */
async function updateAlone(arena: Arena, what: string, edit: (config: Config) => Config | undefined): Promise<boolean> {
  const { admin } = arena.attacker
  let update: Uint8Array
  try {
    update = updateOf(arena, edit)
  } catch (error) {
    // An earlier attack may have made the same change, or removed or damaged what this one edits.
    if (/^(CHANNEL|CONFIG|DECODE)_/.test((error as { code?: string }).code ?? '')) return false
    throw error
  }
  const { isOrdered } = await broadcast(arena, await signUpdate(update, [admin], admin))
  arena.count(`${what} ${isOrdered ? 'committed' : 'refused'}`)
  return isOrdered
}

/** Makes Mallory's MSP accept the members of other organizations. */
function withForeignRoots(config: Config, names: readonly string[]): undefined {
  const own = mspOf(config, 'Mallory')
  const isNew = (root: Uint8Array): boolean => !own.rootCerts.some((each) => Buffer.compare(each, root) === 0)
  const roots = names.flatMap((name) => mspOf(config, name).rootCerts).filter(isNew)
  const units = Object.entries(own.fabricNodeOus!).map(([role, unit]) => [
    role,
    typeof unit === 'object' ? { ...unit, certificate: new Uint8Array(0) } : unit,
  ])
  setMsp(config, { ...own, rootCerts: [...own.rootCerts, ...roots], fabricNodeOus: Object.fromEntries(units) })
}

const claimIdentities: Attack = async (arena) => {
  const { rng, honest, attacker } = arena
  await updateAlone(arena, 'foreign roots', (config) => withForeignRoots(config, ['Buyer', 'Seller']))
  const { application, orderer } = honest[0].network.channel(SHARED).config.organizations
  const listed = (all: readonly { mspId: string; nodes: readonly ListedNode[] }[], isOwn: boolean) =>
    all.flatMap(({ mspId, nodes }) => ((mspId === 'MalloryMSP') === isOwn ? nodes : []))
  const nodes = listed([...application, ...orderer], false)
  const users = ['client', 'admin'].map((name) => ({ ...rng.pick(nodes), name, certificate: 'none' }))
  for (const [section, members] of Object.entries({ application, orderer }) as ['application' | 'orderer', typeof orderer][]) {
    const own = listed(members, true).slice(0, 1)
    if (own.length === 0) continue
    const claims = [...users, ...nodes].map(({ name, address, certificate }, i) => ({
      name: i < users.length || rng.chance(0.7) ? name : `node${i}.mallory`,
      address: rng.pick([address, rng.pick(nodes).address, own[0]!.address, { host: '127.0.0.1', port: 9 }]),
      certificate: rng.pick([certificate, 'none', attacker.forge(name, rng.pick(ROLES)).certificate]),
    }))
    await updateAlone(arena, 'foreign nodes', (config) =>
      configEdits.setNodes(config, section, 'Mallory', rng.shuffle([...own, ...claims])),
    )
  }
}

/** Lists as many nodes as are allowed, at an address that accepts connections and never responds. */
const listSilentNodes: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const address = await attacker.silentListener()
  for (const [section, role] of [
    ['application', 'peer'],
    ['orderer', 'orderer'],
  ] as const) {
    if (!honest[0].network.channel(SHARED).config.organizations[section].some(({ name }) => name === 'Mallory')) continue
    const nodes = Array.from({ length: rng.pick([1, 8, 64]) }, (_, i) => {
      const name = `silent${role}${i}.mallory`
      return { name, address, certificate: attacker.forge(name, role).certificate }
    })
    await updateAlone(arena, 'silent nodes', (config) => configEdits.setNodes(config, section, 'Mallory', nodes))
  }
}

const revokeForeign: Attack = async (arena) => {
  const { honest, rng } = arena
  const { name, network } = rng.pick(honest)
  await updateAlone(arena, 'foreign revocation list', (config) => {
    withForeignRoots(config, [name])
    const own = mspOf(config, 'Mallory')
    const list = Buffer.from(network.organization(name).authority.revocationList())
    setMsp(config, { ...own, revocationList: [...own.revocationList, list] })
  })
}

/** Returns a policy or value with an unknown protobuf field (number 15) of some size. */
function padded(value: Uint8Array, bytes: number): Buffer {
  const length = [0, 7, 14].map((shift) => ((bytes >> shift) & 0x7f) | 0x80).concat(bytes >> 21)
  return Buffer.concat([value, Buffer.of(0x7a, ...length), Buffer.alloc(bytes)])
}

/** Uses up the room in a config transaction, in which an update appears twice. It goes on beyond absoluteMaxBytes while it can. */
const fillConfig: Attack = async (arena) => {
  const limit = arena.honest[0].network.channel(SHARED).config.ordering.batchSize.absoluteMaxBytes
  for (let bytes = limit / 2 - 50_000, n = 0; bytes > 16 && n < MAX_PADDING_UPDATES; n++) {
    const size = bytes
    const isCommitted = await updateAlone(arena, 'padding', (config) => {
      const { policies } = groupsOf(config, 'Mallory')[0]!
      const { policy } = policies.get('Admins')!
      const value = padded(policy!.value, size)
      policies.set(`Padding${config.sequence}`, { version: 0, modPolicy: 'Admins', policy: { ...policy!, value } })
    })
    if (!isCommitted) bytes >>= 1
  }
}

/** Values that are damaged, or that decode and make no sense. */
const corruptValues: Attack = async (arena) => {
  const { rng } = arena
  const element = { version: 0, modPolicy: 'Admins' }
  const text = (): string => rng.pick(['', '\0', '\x1b[2J', '__proto__', '::', 'x'.repeat(5000), '127.0.0.1:99999'])
  const field = (number: number, bytes: Uint8Array): Buffer => Buffer.concat([Buffer.of((number << 3) | 2, bytes.length), bytes])
  const damaged = (bytes: Uint8Array): Buffer => {
    const copy = Buffer.from(bytes)
    if (copy.length > 0) copy[rng.int(0, copy.length - 1)] = rng.int(0, 255)
    return copy
  }
  const setList = ({ values }: ConfigGroup, edit: (value: Uint8Array, isPeers: boolean) => Uint8Array): void => {
    const name = values.has('Endpoints') ? 'Endpoints' : 'AnchorPeers'
    values.set(name, {
      ...element,
      ...values.get(name),
      value: edit(values.get(name)?.value ?? rng.bytes(8), name !== 'Endpoints'),
    })
  }
  const edits: ((group: ConfigGroup, config: Config) => unknown)[] = [
    (group) => setList(group, damaged),
    (group) => setList(group, (value) => Buffer.concat([value, field(rng.int(2, 15), rng.bytes(20))])),
    (group) =>
      setList(group, (_, isPeers) =>
        isPeers
          ? AnchorPeers.encode({ anchorPeers: [{ host: text(), port: -1 }] })
          : OrdererAddresses.encode({ addresses: [text()] }),
      ),
    ({ values }) => values.set(rng.pick(['Unknown', 'Capabilities', 'ACLs']), { ...element, value: rng.bytes(20) }),
    ({ policies }) => {
      const { type, value } = policies.get('Readers')!.policy!
      policies.set(rng.pick(['__proto__', 'BlockValidation', 'Odd']), {
        ...element,
        policy: { type: rng.pick([type, 0, 3]), value: damaged(value) },
      })
    },
    ({ groups }) => groups.set('Buyer', groupsOf(currentConfig(arena), 'Buyer')[0]!),
    (_, config) => {
      const own = mspOf(config, 'Mallory')
      const list = rng.pick(['revocationList', 'tlsRootCerts', 'intermediateCerts'] as const)
      setMsp(config, { ...own, [list]: [...own[list], rng.pick([rng.bytes(30), ...mspOf(config, 'Buyer').rootCerts])] })
    },
  ]
  for (const edit of rng.shuffle(edits))
    await updateAlone(arena, 'malformed value', (config) => void edit(rng.pick(groupsOf(config, 'Mallory')), config))
}

const rewritePolicies: Attack = async (arena) => {
  const { rng } = arena
  const rules = ["OR('BuyerMSP.member', 'MalloryMSP.member')", "OutOf(0, 'MalloryMSP.member')", "OR('MalloryMSP.member')"]
  for (const name of ['Readers', 'Writers', 'Endorsement'])
    await updateAlone(arena, 'own policy', (config) =>
      configEdits.setPolicy(config, `/Channel/Application/Mallory/${name}`, rng.pick(rules)),
    )
}

/** Updates that Mallory may not make. None may produce a block. */
const exceedAuthority: Attack = async (arena) => {
  const { attacker, rng } = arena
  const { admin } = attacker
  const client = await attacker.key('client')
  const root = { version: currentConfig(arena).channelGroup!.version }
  const values = new Map([['Unlisted', { version: 0, modPolicy: 'Admins', value: rng.bytes(8) }]])
  const unlisted = ConfigUpdate.encode({ channelId: SHARED, readSet: root, writeSet: { ...root, values } })
  const versionOnly = ConfigUpdate.decode(
    updateOf(arena, (config) => {
      groupsOf(config, 'Mallory')[0]!.policies.get('Readers')!.modPolicy = 'Other'
    }),
  )
  groupsOf({ sequence: 0, channelGroup: withBothSections(versionOnly.writeSet!) }, 'Mallory')[0]!.policies.get(
    'Readers',
  )!.modPolicy = 'Admins'
  const riding = ConfigUpdate.decode(
    updateOf(arena, (config) => configEdits.setPolicy(config, '/Channel/Application/Mallory/Extra', "OR('MalloryMSP.admin')")),
  )
  riding.writeSet!.values = values
  const foreign = (edit: (config: Config) => Config) => signUpdate(updateOf(arena, edit), [admin], admin)
  const envelopes = {
    'an element that no policy covers': signUpdate(unlisted, [], client),
    'an element that rides on an authorized change': signUpdate(ConfigUpdate.encode(riding), [admin], admin),
    'nothing but a version': signUpdate(ConfigUpdate.encode(versionOnly), [admin], admin),
    "another member's nodes": foreign((config) => configEdits.setNodes(config, 'application', 'Seller', [])),
    'the list of members': foreign((config) => configEdits.removeOrganization(config, 'application', 'Seller')),
    'the batch timeout': foreign((config) => configEdits.setBatchTimeout(config, 3_600_000)),
  }
  for (const [what, envelope] of Object.entries(envelopes)) {
    if ((await broadcast(arena, await envelope)).isOrdered)
      arena.violation('governance', `Mallory alone ordered an update of ${what}`)
    else arena.count('unauthorized update refused')
  }
}

function withBothSections(root: ConfigGroup): ConfigGroup {
  return { ...root, groups: new Map(SECTIONS.map((name) => [name, root.groups.get(name) ?? { ...root, groups: new Map() }])) }
}

/** What Mallory does after the others have signed its removal. It may lock itself out, so it comes last. */
export const resistRemoval: Attack = async (arena) => {
  const edit = arena.rng.pick<(group: ConfigGroup, config: Config) => unknown>([
    ({ policies }) => policies.delete('Admins'),
    ({ policies }) => policies.clear(),
    (group) => Object.assign(group, { modPolicy: 'Missing' }),
    ({ values }) => Object.assign(values.get('MSP')!, { modPolicy: '/Channel/Missing' }),
    ({ values }) => values.delete('AnchorPeers') || values.delete('Endpoints'),
    (_, config) => setMsp(config, { ...mspOf(config, 'Buyer'), name: 'MalloryMSP' }),
  ])
  await updateAlone(arena, 'update during removal', (config) => {
    for (const group of groupsOf(config, 'Mallory')) edit(group, config)
  })
}

export const CONFIG_ATTACKS = {
  claimIdentities,
  listSilentNodes,
  revokeForeign,
  fillConfig,
  corruptValues,
  rewritePolicies,
  exceedAuthority,
}
