import { bftQuorum, consenterMapping } from '@heddle/api/internal/channel/consenters'
import { change, editConfig, groupAt } from '@heddle/api/internal/channel/edit-tree'
import type { Config } from '@heddle/api/model'
import { Orderers } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { checkLockOut, checkOrdererRemovable } from '../../../../sdk/src/channel-config/check-lock-out.ts'
import { revokeCertificates, setCapabilities, setConsensusType } from '../../../../sdk/src/channel-config/edit-config.ts'
import { plainChannel } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider, plainSigner } from '../../../test/support/channel/plain-identity.fixture.ts'
import { bftDefinition, bftNode } from '../../../test/support/order/bft.fixture.ts'
import { acceptsBlocksOf } from '../block/block-signers.ts'
import { channelConfigFrom } from '../config/load-config.ts'
import { checkConsenters } from './check-consenters.ts'
import {
  addConsenter,
  readConsenterMapping,
  removeConsenter,
  setConsenterIdentity,
  setConsenterMapping,
} from './edit-consenters.ts'

const bft = plainChannel(bftDefinition())
const mapping = readConsenterMapping(bft.config)
const load = (config: Config) => channelConfigFrom('trade', config, plainProvider)
const code = (value: string) => expect.objectContaining({ code: value })
const retype = (config: Config, type: string): Config => setConsensusType(config, type, new Uint8Array(0))
const revoke = (config: Config, ...names: string[]): Config =>
  names.reduce((edited, name) => revokeCertificates(edited, 'OrdererMSP', name), config)

it("computes Fabric's quorums", () => {
  expect([1, 2, 3, 4, 5, 6, 7, 10].map((n) => bftQuorum(n).quorum)).toEqual([1, 2, 2, 3, 4, 4, 5, 7])
})

describe('the BFT form', () => {
  it('of a new channel has capability V3_0 and endpoints', () => {
    expect(bft.capabilities.channel).toContain('V3_0')
    expect(bft.organizations.orderer[0]!.endpoints).toEqual([0, 1, 2, 3].map((i) => `orderer${i}:7050`))
    expect(bft.ordering).toMatchObject({
      quorum: 3,
      consenters: [1, 2, 3, 4].map((id) => ({ id, identity: bftNode(id - 1).identity })),
    })
  })

  it('can be given to a channel with global orderer addresses, and removed again', () => {
    const organizations = ['OrdererMSP', 'OldMSP'].map((name) => ({ name, mspConfig: plainMsp(name) }))
    const solo = plainChannel({ ordering: { type: 'solo', organizations }, ordererAddresses: ['old:7050'] })
    const into = load(retype(setConsenterMapping(solo.config, consenterMapping([bftNode(0)])), 'BFT'))
    checkConsenters(solo, into)
    expect(into.ordering.quorum).toBe(1)
    expect(into.organizations.orderer.map(({ endpoints }) => endpoints)).toEqual([['old:7050'], ['orderer0:7050']])
    const out = load(retype(setConsenterMapping(into.config, []), 'solo'))
    checkConsenters(into, out)
    expect(out.ordering).toMatchObject({ quorum: 0, consenters: [] })
    expect(acceptsBlocksOf(out, [bftNode(0).identity])).toBe(true)
    expect(acceptsBlocksOf(out, [plainSigner('OrdererMSP', 'client').identity])).toBe(false)
  })

  it('cannot be given to a channel that keeps its consensus type', () => {
    const solo = plainChannel()
    expect(() => checkConsenters(solo, load(setConsenterMapping(solo.config, mapping)))).toThrow(
      'does not use a consenter mapping',
    )
  })
})

describe('consenter edits', () => {
  const known = [0, 1, 2, 3, 4].map((i) => bftNode(i).identity)

  it.each<[string, Config, number[], number]>([
    ['add', addConsenter(bft.config, bftNode(4)), [1, 2, 3, 4, 5], 4],
    ['remove', removeConsenter(bft.config, 2), [1, 3, 4], 2],
    ['recertify', setConsenterIdentity(bft.config, 2, bftNode(4).identity), [1, 2, 3, 4], 3],
    ['revoke', revoke(bft.config, 'orderer1'), [1, 2, 3, 4], 3],
  ])('%s keeps the mapping and the policy in step', (_, config, ids, quorum) => {
    const next = load(config)
    expect(next.ordering).toMatchObject({ quorum, consenters: ids.map((id) => ({ id })) })
    checkConsenters(bft, next)
    checkLockOut(bft, next, known)
  })

  it.each<[string, () => Config]>([
    ['already a consenter', () => addConsenter(bft.config, bftNode(1))],
    ['no consenter 9', () => removeConsenter(bft.config, 9)],
    ['last consenter', () => removeConsenter(plainChannel(bftDefinition(1)).config, 1)],
    ['no consenter mapping', () => addConsenter(plainChannel().config, bftNode(1))],
  ])('fail with "%s"', (text, edit) => {
    expect(edit).toThrow(text)
  })

  it('lock the channel out if no quorum of known orderers remains', () => {
    const revoked = load(revoke(bft.config, 'orderer1'))
    expect(() => checkLockOut(revoked, load(revoke(revoked.config, 'orderer2')), known)).toThrow('no quorum of orderers')
    checkOrdererRemovable(known[2]!, known, bft)
    expect(() => checkOrdererRemovable(known[2]!, known, revoked)).toThrow(code('CONFIG_UPDATE_LOCKS_OUT'))
  })
})

describe('an orderer refuses', () => {
  const mappingOnly = editConfig(bft.config, (root) =>
    change(groupAt(root, '/Channel/Orderer'), 'Orderers', Orderers, () => ({ consenterMapping: mapping.slice(1) })),
  )
  const withLast = (changes: object) => setConsenterMapping(bft.config, mapping.with(3, { ...mapping[3]!, ...changes }))
  const peer = { name: 'peer', mspId: 'Org1MSP', identity: plainSigner('Org1MSP', 'peer').identity }

  it.each<[string, Config, string]>([
    ['a mapping without its policy', mappingOnly, 'exactly a quorum'],
    ['a channel without V3_0', setCapabilities(bft.config, 'channel', ['V2_0']), 'V3_0'],
    ['no mapping', setConsenterMapping(bft.config, []), 'needs a consenter mapping'],
    ['a repeated id', withLast({ id: 1 }), 'must be distinct'],
    ['the id 0', withLast({ id: 0 }), 'greater than 0'],
    ['a repeated key', withLast({ identity: mapping[0]!.identity }), 'same key'],
    ['a consenter of a peer organization', addConsenter(bft.config, peer), 'not an orderer organization'],
    ['a new consenter that is revoked', addConsenter(revoke(bft.config, 'orderer4'), bftNode(4)), 'is not valid'],
    ['too many revoked consenters', revoke(bft.config, 'orderer1', 'orderer2'), 'only 2 consenters'],
  ])('%s', (_, config, text) => {
    expect(() => checkConsenters(bft, load(config))).toThrow(
      expect.objectContaining({ code: 'CONFIG_UPDATE_BAD_CONSENTERS', message: expect.stringContaining(text) }),
    )
  })
})
