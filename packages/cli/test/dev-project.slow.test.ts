// @module-tag extended

import { once } from 'node:events'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { connect } from '@heddle/client'
import { expect, it } from 'vitest'
import { DevFolder, type Ready } from './dev.fixture.ts'

const timeouts = { evaluate: 120_000, endorse: 120_000 }

it("runs a project with its collections' MSP IDs on two channels", async () => {
  await using folder = await DevFolder.make()
  const project = await folder.project({
    'package.json': JSON.stringify({ name: 'claims', main: 'index.js' }),
    'collections_config.json': JSON.stringify([{ name: 'claims', policy: "OR('InsurerMSP.member', 'HospitalMSP.member')" }]),
    'index.js': `exports.contracts = [class Claims extends require('fabric-contract-api').Contract {
      async file(ctx) {
        await ctx.stub.putPrivateData('claims', 'key', Buffer.from('value'))
        return ctx.clientIdentity.getMSPID() + ' ' + ctx.stub.getChannelID()
      }
    }]`,
  })
  const { config } = await folder.dev(project, '--channel', 'one', '--channel', 'two', '--no-explorer').next('ready')
  using gateway = await connect(join(folder.path, 'network'), { organization: 'Insurer', timeouts })
  for (const channel of ['one', 'two'])
    expect(Buffer.from(await gateway.channel(channel).contract('claims').submit('file')).toString()).toBe(`InsurerMSP ${channel}`)
  await expect(folder.heddle('channel', 'create', 'three', '-c', String(config))).rejects.toThrow('--channel two --channel three')
})

it("lets a chaincode read the implicit collections for other organizations' clients", async () => {
  await using folder = await DevFolder.make()
  const project = await folder.project({
    'package.json': JSON.stringify({ name: 'auction', main: 'index.js' }),
    'index.js': `exports.contracts = [class Auction extends require('fabric-contract-api').Contract {
      async bids(ctx) {
        return (await ctx.stub.getPrivateData('_implicit_org_Org2MSP', 'bid')).length
      }
    }]`,
  })
  await folder.dev(project, '--shared-implicit-collections', 'auction', '--no-explorer').next('ready')
  using gateway = await connect(join(folder.path, 'network'), { organization: 'Org1', timeouts })
  const bids = await gateway.contract('auction').evaluate('bids', { endorsingOrganizations: ['Org2MSP'] })
  expect(Buffer.from(bids).toString()).toBe('0')
})

// Linux routes all of 127.0.0.0/8 to loopback, so the test needs no other interface.
it('opens only the peers and the orderer on another address, here without chaincode', async () => {
  await using folder = await DevFolder.make()
  const host = '127.0.0.2'
  const ready = await folder.dev('--no-chaincode', '--msp-id', 'BankMSP', '--listen', host).next('ready')
  const { identities, endpoints } = ready as unknown as Ready
  const { address, tlsAuthority } = endpoints[0]!
  const organization = join(identities, 'peerOrganizations/org1.example.com')
  const identity = { mspId: 'BankMSP', mspFolder: join(organization, 'users/User1@org1.example.com/msp') }
  const profiles = ['connection-org1.json', 'connection-org1-remote.yaml'].map((name) => join(organization, name))
  for (const target of [...profiles, String(ready.config), { address, tls: { roots: tlsAuthority } }]) {
    using gateway = await connect(target, { identity, channel: 'mychannel', timeouts })
    expect(await gateway.contract('qscc').evaluate('GetChainInfo', 'mychannel')).not.toHaveLength(0)
  }
  const reachable = []
  for (const { node, address } of [...endpoints, { node: 'explorer', address: new URL(String(ready.explorer)).host }]) {
    const socket = createConnection(Number(address.split(':')[1]), host)
    if (await once(socket, 'connect').catch(() => false)) reachable.push(node)
    socket.destroy()
  }
  expect(reachable).toEqual(['peer0.org1.example.com', 'orderer.example.com'])
})

it.for([['ShopMSP', 'BankMSP'], ['Org3MSP']])(
  'keeps the MSP IDs of a network that begins with %s, whatever the policy names',
  async (ids) => {
    await using folder = await DevFolder.make()
    for (const flags of [
      ids.flatMap((id) => ['--msp-id', id]),
      ['--endorsement', "OR('AirMSP.peer', 'BankMSP.peer', 'Org3MSP.peer')"],
    ]) {
      const running = folder.dev('--no-chaincode', '--no-explorer', '--keep', ...flags)
      const endpoints = (await running.next('ready')).endpoints as { role: string; mspId: string }[]
      expect(endpoints.filter(({ role }) => role === 'peer').map(({ mspId }) => mspId)).toEqual(ids)
      running.stop()
      await running.ended
    }
  },
)
