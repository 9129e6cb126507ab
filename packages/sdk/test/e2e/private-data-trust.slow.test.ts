// Mallory, Trudy and Oscar are a majority of the channel. Victim shares a collection with Partner.

import { randomBytes } from 'node:crypto'
import { rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type Signer } from '@heddle/api/identity'
import { EnvelopeView } from '@heddle/api/ledger'
import { Config, ConfigUpdate, type FabricMSPConfig } from '@heddle/api/model'
import { type ClientIdentity } from '@heddle/client'
import { createGateway } from '@heddle/client/host'
import { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { configEdits, joinChannel, rebuildState } from '@heddle/sdk/admin'
import {
  applicationOrganizationOf,
  captureNode,
  computeConfigUpdate,
  configUpdateEnvelope,
  restoreFiles,
  signConfigUpdate,
} from '@heddle/sdk/host'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { resolveConfig } from '../../src/config/resolve-config.ts'
import { CHANNEL, Consortium, eventually } from '../support/network/consortium.fixture.ts'
import {
  definitionOf,
  type Edit,
  editMsp,
  groupOf,
  mspOf,
  posingAs,
  remove,
  replaceGroup,
  withRootOf,
} from '../support/network/impersonation.fixture.ts'
import { temporaryFolder } from '../support/network/snapshot.fixture.ts'
import { componentsOf } from '../support/network-components.ts'

vi.setConfig({ testTimeout: 240_000 })

const MAJORITY = ['Mallory', 'Trudy', 'Oscar']
const VICTIM = 'peer0.victim'
const PARTNER = 'peer0.partner'
const IMPLICIT = '_implicit_org_VictimMSP'
const COLLECTIONS = [IMPLICIT, 'open', 'shared']
const policy = "OR('VictimMSP.member', 'PartnerMSP.member')"

const chaincode = defineChaincode({
  async put(stub) {
    for (const collection of COLLECTIONS) await stub.putPrivateData(collection, 'key', stub.getTransient().get('value')!)
  },
  get: (stub, collection = '') => stub.getPrivateData(collection, 'key'),
  note: (stub) => stub.putState('note', 'public'),
})

const definition = (folder?: string) => ({
  organizations: ['Victim', 'Partner', ...MAJORITY],
  chaincodes: {
    vault: {
      chaincode,
      endorsement: "OR('VictimMSP.peer')",
      collections: [
        { name: 'shared', policy, memberOnlyRead: true, requiredPeerCount: 1 },
        { name: 'open', policy, requiredPeerCount: 1 },
      ],
    },
  },
  log: { level: 'silent' as const },
  ...(folder !== undefined && { storage: { folder } }),
})

class Scene {
  network!: Network
  secretBlock = 0

  constructor(
    readonly folder?: string,
    public main?: { fork?: string; snapshots?: Record<string, string> },
  ) {}

  static async start(folder?: string, main?: Scene['main']): Promise<Scene> {
    const scene = new Scene(folder, main)
    await scene.open()
    onTestFinished(() => scene.network.stop())
    await scene.network
      .gateway('Victim')
      .contract('vault')
      .submit('put', { transient: { value: 'secret' } })
    await scene.channel.synchronize()
    scene.secretBlock = scene.channel.height - 1
    return scene
  }

  get channel() {
    return this.network.channel('main')
  }

  async open(): Promise<void> {
    this.network = await createNetwork({ ...definition(this.folder), ...(this.main && { channels: { main: this.main } }) })
  }

  user(organization: string, name: string): ClientIdentity {
    return this.network.organization(organization).identity(name)
  }

  /** Returns an identity from Mallory's CA that claims to be of Victim. */
  forged(name: string): ClientIdentity {
    return posingAs('Victim', this.user('Mallory', name))
  }

  /** Commits an update that the administrators of some organizations, or other identities, have signed. */
  async update(edit: Edit, signedBy: readonly (string | ClientIdentity)[] = MAJORITY): Promise<void> {
    const { config } = this.channel.config
    const update = ConfigUpdate.encode(computeConfigUpdate('main', config, edit(Config.decode(Config.encode(config)))))
    const signerOf = (who: string | ClientIdentity): Signer => {
      const { mspId, identity, signer } = typeof who === 'string' ? this.user(who, 'admin') : who
      return { mspId, identity, sign: (message) => signer!.sign(message) }
    }
    const signatures = await Promise.all(signedBy.map((who) => signConfigUpdate(update, signerOf(who), randomBytes(24))))
    const seed = { timestamp: Date.now(), nonce: randomBytes(24) }
    const envelope = await configUpdateEnvelope(update, signatures, signerOf('Mallory'), seed)
    const { blockNumber } = await this.network.orderers[0]!.api.broadcast('main', new EnvelopeView(envelope))
    await Promise.all(this.network.peers.filter(({ running }) => running).map((peer) => peer.reach('main', blockNumber + 1)))
  }

  /** Returns the ways by which a client and a peer get the secret from a peer. The channel itself must accept both. */
  async leaks(node: string, client = this.forged('client'), caller = this.forged('peer0.mallory')): Promise<string[]> {
    for (const { identity } of [client, caller]) this.channel.config.membership.identity(identity)
    const peer = this.network.peer(node)
    const channel = createGateway(peer.host.gateway, client).channel('main')
    const { server } = componentsOf(this.network).nodes.peers.get(node)!.channel('main')!.privateData
    const found: string[] = []
    const record = (way: string, bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).includes('secret') && found.push(way)
    for await (const { privateData } of channel.blockAndPrivateDataEvents({ startBlock: this.secretBlock })) {
      for (const { collection, value } of privateData) record(`stream ${collection}`, value)
      break
    }
    for (const collection of COLLECTIONS) {
      const query = channel.contract('vault').evaluate('get', collection, { endorsingOrganizations: [peer.mspId] })
      record(`query ${collection}`, await query.catch(() => undefined))
      const reference = { namespace: 'vault', collection, blockNumber: this.secretBlock, txNumber: 0 }
      const answers = await server.pullFor({ name: 'caller', identity: caller.identity }, [reference]).catch(() => [])
      record(`pull ${collection}`, answers[0]?.rwset)
    }
    return found.sort()
  }

  changes(node = VICTIM): string[] {
    return this.network
      .peer(node)
      .mspChanges('main')
      .map(({ mspId, fields }) => `${mspId}: ${fields.join()}`)
  }
}

const ways = (...collections: string[]) =>
  ['pull', 'query', 'stream'].flatMap((way) => collections.map((name) => `${way} ${name}`))
const EVERY_WAY = ways(...COLLECTIONS)
async function snapshotOfAnotherNetwork(): Promise<string> {
  const storage = { folder: await temporaryFolder() }
  await using source = await createNetwork({ organizations: ['Other'], log: { level: 'silent' }, storage })
  return (await source.peers[0]!.snapshots('main').create()).path!
}

const FOREIGN_ROOT = ['VictimMSP: rootCerts']
const addMallory = withRootOf('Mallory')

describe('a majority that puts its CA under the MSP ID of a member', () => {
  const attacks: Record<string, (scene: Scene) => Promise<void>> = {
    'by replacing its group': (scene) => scene.update(replaceGroup('Victim', addMallory)),
    'with the signature of one of its clients': (scene) =>
      scene.update(replaceGroup('Victim', addMallory), [...MAJORITY, scene.user('Victim', 'client')]),
    async 'by changing the mod_policy first'(scene) {
      await scene.update((config) => {
        groupOf(replaceGroup('Victim')(config), 'Victim')[1].values.get('MSP')!.modPolicy = '/Channel/Application/Mallory/Admins'
        return config
      })
      expect(scene.changes()).toEqual([])
      await scene.update(editMsp('Victim', addMallory), ['Mallory'])
    },
    async 'and then signs a change as its administrator'(scene) {
      const genuine = mspOf(scene.channel.config.config, 'Victim')
      await scene.update(replaceGroup('Victim', withRootOf('Trudy')))
      const edit = editMsp('Victim', (_, config) => addMallory(genuine, config))
      await scene.update(edit, [posingAs('Victim', scene.user('Trudy', 'admin'))])
    },
    async 'and waits until the member signs a change of its own'(scene) {
      await scene.update(replaceGroup('Victim', addMallory))
      await scene.channel.revoke('Victim', 'client', { signedBy: ['Victim'] })
    },
  }

  it.each(Object.keys(attacks))('%s gets nothing from its peer or from that of another member', async (name) => {
    const scene = await Scene.start()
    await attacks[name]!(scene)
    expect([await scene.leaks(VICTIM), await scene.leaks(PARTNER)]).toEqual([[], []])
    expect([scene.changes(VICTIM), scene.changes(PARTNER)]).toEqual([FOREIGN_ROOT, FOREIGN_ROOT])
    expect(await scene.leaks(VICTIM, scene.user('Victim', 'admin'), scene.user('Victim', VICTIM))).toEqual(EVERY_WAY)
  })

  it('gets nothing after a removal, even if the ID returns as an orderer organization first', async () => {
    const scene = await Scene.start()
    const { config } = scene.channel.config
    const forged = { name: 'Again', mspConfig: definitionOf(addMallory(mspOf(config, 'Victim'), config)) }
    await scene.update(remove('Victim'))
    await scene.network.peer(PARTNER).stop()
    await scene.network.peer(PARTNER).start()
    await scene.update((each) => configEdits.addOrdererOrganization(each, { ...forged, endpoints: ['localhost:1'] }), ['Orderer'])
    expect(scene.changes(PARTNER)).toEqual(FOREIGN_ROOT)
    await scene.update((each) => configEdits.addOrganization(each, forged))
    expect(await scene.leaks(PARTNER)).toEqual([])
  })

  it('can submit public transactions under that ID, which every peer finds valid', async () => {
    const scene = await Scene.start()
    await scene.update(replaceGroup('Victim', addMallory))
    await createGateway(scene.network.peer(VICTIM).host.gateway, scene.forged('client'))
      .channel('main')
      .contract('vault')
      .submit('note')
    await scene.channel.synchronize()
    expect(new Set(scene.network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
  })
})

describe('a majority that changes the rest of an MSP', () => {
  it('cannot bring back a revoked key, even one that was revoked while a change awaited acceptance', async () => {
    const scene = await Scene.start()
    const stolen = await scene.network.organization('Victim').enroll('stolen', { role: 'admin' })
    await scene.update(replaceGroup('Victim', (msp, config) => ({ ...msp, tlsRootCerts: mspOf(config, 'Mallory').rootCerts })))
    expect(scene.changes()).toEqual(['VictimMSP: tlsRootCerts'])
    await scene.channel.revoke('Victim', 'stolen', { signedBy: ['Victim'] })
    await scene.update(replaceGroup('Victim', (msp) => ({ ...msp, revocationList: [] })))
    expect(await scene.leaks(VICTIM, stolen, stolen)).toEqual([])
  })

  it("cannot turn a member's client into a peer", async () => {
    const scene = await Scene.start()
    const swap = ({ fabricNodeOus: units, ...msp }: FabricMSPConfig): FabricMSPConfig => ({
      ...msp,
      fabricNodeOus: { ...units!, peerOuIdentifier: units!.clientOuIdentifier, clientOuIdentifier: units!.peerOuIdentifier },
    })
    await scene.update(replaceGroup('Victim', swap))
    const client = scene.user('Victim', 'client')
    expect(await scene.leaks(VICTIM, scene.user('Victim', 'admin'), client)).toEqual(
      EVERY_WAY.filter((way) => !way.startsWith('pull')),
    )
  })
})

describe('an honest change', () => {
  it('needs no acceptance when the administrators hand over to a new CA, whose administrators then retire the old one', async () => {
    const scene = await Scene.start()
    await scene.update(editMsp('Victim', addMallory), ['Victim'])
    expect(await scene.leaks(VICTIM)).toEqual(EVERY_WAY)
    const retire = editMsp('Victim', (msp) => ({ ...msp, rootCerts: msp.rootCerts.slice(1) }))
    await scene.update(retire, [scene.forged('admin')])
    expect(scene.changes(PARTNER)).toEqual([])
    expect(await scene.leaks(PARTNER)).toEqual(ways('open', 'shared'))
  })

  it('needs no acceptance for a new member, or for one that returns as it was', async () => {
    const scene = await Scene.start()
    const mspConfig = definitionOf(mspOf(scene.channel.config.config, 'Victim'))
    await scene.channel.addOrganization('Newcomer')
    await scene.update(remove('Victim'), [...MAJORITY, 'Partner'])
    await scene.update((config) => configEdits.addOrganization(config, { name: 'Victim', mspConfig }), [...MAJORITY, 'Partner'])
    expect(scene.changes(PARTNER)).toEqual([])
  })

  it('does not grow beyond the limits of an MSP if only the additions are signed', async () => {
    const folder = await temporaryFolder()
    const scene = await Scene.start(folder)
    const genuine = mspOf(scene.channel.config.config, 'Victim')
    const root = genuine.rootCerts[0]!
    const variants = (round: number) =>
      Array.from({ length: 60 }, (_, i) => Buffer.concat([root, Buffer.from(`\n${round} ${i}`)]))
    const record = join(folder, 'nodes', PARTNER, 'ledgers', 'main', 'trusted-msps.json')
    const sizes: number[] = []
    for (const round of [1, 2]) {
      await scene.update(
        editMsp('Victim', () => ({ ...genuine, tlsRootCerts: variants(round) })),
        ['Victim'],
      )
      await scene.update(replaceGroup('Victim', () => genuine))
      sizes.push((await stat(record)).size)
    }
    expect(sizes[1]).toBe(sizes[0])
  })

  it('ends the wait when the member removes the foreign root and makes a change of its own', async () => {
    const scene = await Scene.start()
    const genuine = mspOf(scene.channel.config.config, 'Victim')
    await scene.update(replaceGroup('Victim', addMallory))
    const repair = editMsp('Victim', (_, config) => ({ ...genuine, tlsRootCerts: mspOf(config, 'Partner').rootCerts }))
    await scene.update(repair, ['Victim'])
    expect(scene.changes()).toEqual([])
  })
})

describe('acceptance', () => {
  it("applies to one definition on one peer, and only that peer's own administrator can give it", async () => {
    const scene = await Scene.start()
    const peer = scene.network.peer(VICTIM)
    await scene.update(replaceGroup('Victim', withRootOf('Trudy')))
    const [outdated] = peer.mspChanges('main')
    await scene.update(replaceGroup('Victim', addMallory))
    await expect(peer.acceptMspChange('main', outdated!.fingerprint)).rejects.toMatchObject({
      code: 'PRIVATE_DATA_UNKNOWN_MSP_CHANGE',
    })

    const accept = (user: ClientIdentity) =>
      createGateway(peer.host.gateway, user)
        .channel('main')
        .contract('cscc')
        .evaluate('AcceptMspChange', 'main', peer.mspChanges('main')[0]!.fingerprint, { endorsingOrganizations: ['VictimMSP'] })
    for (const user of [scene.forged('admin'), scene.user('Mallory', 'admin'), scene.user('Victim', 'client')])
      await expect(accept(user)).rejects.toThrow('access denied')
    await accept(scene.user('Victim', 'admin'))
    expect([await scene.leaks(VICTIM), await scene.leaks(PARTNER)]).toEqual([EVERY_WAY, []])
  })
})

describe('what a peer trusts', () => {
  const fileOf = (folder: string, node: string) => join(folder, 'nodes', node, 'ledgers/main/trusted-msps.json')

  it('survives a restart, pruning, a rebuild and a restore', async () => {
    const folder = await temporaryFolder()
    const scene = await Scene.start(folder)
    await scene.update(replaceGroup('Victim', addMallory))
    // A network in one process starts only if its groups have the configured names.
    await scene.update(replaceGroup('Victim'))
    const partner = scene.network.peer(PARTNER)
    await partner.acceptMspChange('main', partner.mspChanges('main')[0]!.fingerprint)
    const snapshots = scene.network.peer(VICTIM).snapshots('main')
    await snapshots.create()
    expect(await snapshots.prune()).toBeGreaterThan(0)

    const config = resolveConfig(definition(folder), { from: 'code' })
    const restore = async (node: string) => {
      const { info, files } = await captureNode(config, node)
      const copies: { path: string; size: number; chunks: Buffer[] }[] = []
      for await (const { path, size, content } of files)
        copies.push({
          path,
          size,
          chunks: await Readable.from(content)
            .map((chunk) => Buffer.from(chunk))
            .toArray(),
        })
      await rm(join(folder, 'nodes', node), { recursive: true })
      await restoreFiles(
        config,
        info,
        Readable.from(copies.map(({ chunks, ...file }) => ({ ...file, content: Readable.from(chunks) }))),
      )
    }
    for (const step of [async () => {}, (node: string) => rebuildState(config, node), restore]) {
      await scene.network.stop()
      for (const node of [VICTIM, PARTNER]) await step(node)
      await scene.open()
      expect([scene.changes(VICTIM), scene.changes(PARTNER)]).toEqual([FOREIGN_ROOT, []])
    }
  })

  it('is derived from the blocks or the base snapshot if the folder has no record, and a damaged record is refused', async () => {
    const folder = await temporaryFolder()
    const scene = await Scene.start(folder)
    const snapshots = scene.network.peer(PARTNER).snapshots('main')
    await snapshots.create()
    await snapshots.prune()
    await scene.update(editMsp('Trudy', withRootOf('Oscar')), ['Trudy'])
    await scene.update(replaceGroup('Victim', addMallory))
    await scene.update(replaceGroup('Victim'))
    await scene.network.stop()
    for (const node of [VICTIM, PARTNER]) await rm(fileOf(folder, node))
    await scene.open()
    expect([scene.changes(VICTIM), scene.changes(PARTNER)]).toEqual([FOREIGN_ROOT, FOREIGN_ROOT])
    expect(await scene.leaks(VICTIM)).toEqual([])

    await scene.network.peer(VICTIM).stop()
    await writeFile(fileOf(folder, VICTIM), '{"format":1')
    await expect(scene.network.peer(VICTIM).start()).rejects.toMatchObject({ code: 'NETWORK_DATA_CORRUPT' })
  })

  /** Prunes the victim's peer, and starts it without a record, as in a folder of release 0.3. */
  async function pruneAndForget(scene: Scene): Promise<void> {
    const snapshots = scene.network.peer(VICTIM).snapshots('main')
    await snapshots.create()
    expect(await snapshots.prune()).toBeGreaterThan(0)
    await scene.network.stop()
    await rm(fileOf(scene.folder!, VICTIM))
    await scene.open()
  }

  it.each(['the genesis block', 'a fork', 'a snapshot'])(
    'does not take a change in the pruned blocks for trusted if the folder has no record, and the peer started from %s',
    async (origin) => {
      const folder = await temporaryFolder()
      const scene = await Scene.start(folder, origin === 'a fork' ? { fork: await snapshotOfAnotherNetwork() } : undefined)
      if (origin === 'a snapshot') {
        scene.main = { snapshots: { [VICTIM]: (await scene.network.peer(PARTNER).snapshots('main').create()).path! } }
        await scene.network.stop()
        await rm(join(folder, 'nodes', VICTIM, 'ledgers'), { recursive: true })
        await scene.open()
      }
      await scene.update(replaceGroup('Victim', addMallory))
      await scene.update(replaceGroup('Victim'))
      await pruneAndForget(scene)
      expect(scene.changes(VICTIM)).toEqual(FOREIGN_ROOT)
    },
  )

  it('keeps a revocation in the pruned blocks if the folder has no record', async () => {
    const scene = await Scene.start(await temporaryFolder())
    const genuine = mspOf(scene.channel.config.config, 'Victim')
    await scene.channel.revoke('Victim', 'client', { signedBy: ['Victim'] })
    await scene.channel.synchronize()
    await pruneAndForget(scene)
    expect(scene.changes(VICTIM)).toEqual([])
    await scene.update(replaceGroup('Victim', () => genuine))
    expect(scene.changes(VICTIM)).toEqual(['VictimMSP: revocationList'])
  })

  it('starts from the snapshot by which it joins, also if the join was interrupted', async () => {
    const folder = await temporaryFolder()
    const scene = await Scene.start(folder)
    await scene.update(replaceGroup('Victim', addMallory))
    await scene.update(replaceGroup('Victim'))
    scene.main = { snapshots: { [VICTIM]: (await scene.network.peer(PARTNER).snapshots('main').create()).path! } }
    await scene.network.stop()
    await rm(join(folder, 'nodes', VICTIM, 'ledgers'), { recursive: true })
    const open = PeerLedger.open.bind(PeerLedger)
    const failing = vi
      .spyOn(PeerLedger, 'open')
      .mockImplementation((deps) => (deps.base ? Promise.reject(new Error('interrupted')) : open(deps)))
    await expect(scene.open().finally(() => failing.mockRestore())).rejects.toThrow('interrupted')
    await scene.open()
    expect([scene.changes(VICTIM), scene.changes(PARTNER)]).toEqual([[], FOREIGN_ROOT])
  })

  it('starts from the snapshot by which it joins', async () => {
    const scene = await Scene.start()
    const joinNow = async (name: string) =>
      scene.network
        .organization('Partner')
        .addPeer(name, { snapshot: await scene.network.peer(PARTNER).snapshots('main').create() })
    await joinNow('early')
    await scene.update(replaceGroup('Victim', addMallory))
    await joinNow('late')
    const [early, late] = scene.network.peers.slice(-2)
    expect([scene.changes(early!.name), scene.changes(late!.name)]).toEqual([FOREIGN_ROOT, []])
  })
})

it('in a consortium, a gateway withholds transient data until it accepts a change, and a later member starts from its join block', async () => {
  await using consortium = await Consortium.create('solo')
  const buyer = await consortium.member('Buyer', 'peer0', 'orderer0')
  await consortium.member('Seller', 'peer0')
  const carrier = await consortium.member('Carrier', 'peer0')
  await consortium.found()
  const hide = () => buyer.contract.submit('hide', 'price', { transient: { value: '7' } })
  await eventually(hide)

  await consortium.update(replaceGroup('Seller', withRootOf('Carrier')), [buyer, carrier])
  await eventually(() => buyer.contract.submit('put', 'public'))
  await expect(hide()).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
  const query = () =>
    buyer.contract.evaluate('get', 'public', { transient: { value: '7' }, endorsingOrganizations: ['SellerMSP'] })
  await expect(query()).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE' })

  const late = await consortium.member('Late', 'peer0')
  const organization = applicationOrganizationOf(await late.bundle())
  const configBlock = await consortium.update((config) => configEdits.addOrganization(config, organization), [buyer, carrier])
  await joinChannel(late.config, consortium.genesis, { configBlock })
  await late.start()
  await late.network.peers[0]!.reach(CHANNEL, configBlock.number + 1)
  expect(late.network.peers[0]!.mspChanges(CHANNEL)).toEqual([])

  // A peer that was on the channel before keeps its starting point, even if it has yet to commit the newer join block.
  await carrier.stop()
  const newer = await consortium.update((config) => configEdits.setBatchTimeout(config, 300), [buyer])
  await joinChannel(carrier.config, consortium.genesis, { configBlock: newer })
  await carrier.start()
  await carrier.network.peers[0]!.reach(CHANNEL, newer.number + 1)
  expect(carrier.network.peers[0]!.mspChanges(CHANNEL)).toMatchObject([{ mspId: 'SellerMSP' }])

  const peer = buyer.network.peers[0]!
  await peer.acceptMspChange(CHANNEL, peer.mspChanges(CHANNEL)[0]!.fingerprint)
  await eventually(hide)
  await query()
})
