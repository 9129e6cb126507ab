// @module-tag extended
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from '@heddle/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DevFolder, type Ready, type RunningDev } from './dev.fixture.ts'

const timeouts = { evaluate: 120_000, endorse: 120_000 }

const CONTRACT = `exports.contracts = [class Roles extends require('fabric-contract-api').Contract {
  async who({ clientIdentity: caller }) { return caller.getMSPID() + ' ' + caller.getAttributeValue('role') }
  async rate() { return String(require('../rate.json')) }
}]`

let folder: DevFolder
let project: string
let running: RunningDev
let ready: Ready & { readonly explorer: string }

beforeAll(async () => {
  folder = await DevFolder.make()
  project = await folder.project({ 'package.json': '{"name":"roles"}', 'index.js': CONTRACT, '../rate.json': '1' })
  running = folder.start(['dev', project, '--any-ports', '--user', 'ann:role=a,b=c,d', '--user', 'Org2/bob:role=x,y'])
  ready = (await running.next('ready')) as never
}, 180_000)
afterAll(() => folder[Symbol.asyncDispose]())

const json = async (...args: string[]) => JSON.parse(await folder.heddle(...args, '--json'))

describe('users', () => {
  it('are known to the command, the client and the explorer, whether declared or added', async () => {
    await folder.heddle('ca', 'enroll', 'eve', '--organization', 'Org2', '--attribute', 'role=auditor')
    const { users } = (await (await fetch(`${ready.explorer}/api/session`)).json()) as { users: { id: string }[] }
    for (const [organization, user, expected] of [
      ['org1.example.com', 'ann', 'Org1MSP a'],
      ['org2.example.com', 'bob', 'Org2MSP x,y'],
      ['org2.example.com', 'eve', 'Org2MSP auditor'],
    ] as const) {
      expect(await folder.heddle('query', 'roles', 'who', '--as', user)).toBe(expected)
      using gateway = await connect(join(folder.path, '.heddle/dev'), { user, timeouts })
      expect(Buffer.from(await gateway.contract('roles').submit('who')).toString()).toBe(expected)
      expect(users.map(({ id }) => id)).toContain(`${organization}/${user}`)
      const mspId = expected.split(' ')[0]
      const session = await fetch(`${ready.explorer}/api/session`, { headers: { 'heddle-user': `${mspId}/${user}` } })
      expect(await session.json()).toMatchObject({ identity: { mspId, name: user } })
    }
  })

  it('are listed, renewed and revoked through the running CA', async () => {
    const { serialNumber } = await json('ca', 'enroll', 'joe', '--attribute', 'role=clerk')
    await expect(folder.heddle('ca', 'enroll', 'joe')).rejects.toThrow('CA_ALREADY_REGISTERED')
    expect((await json('ca', 'list')).identities).toContainEqual(expect.objectContaining({ name: 'joe', serialNumber }))
    expect((await json('ca', 'renew', 'joe')).serialNumber).not.toBe(serialNumber)
    await expect(folder.heddle('ca', 'renew', 'peer0.org1.example.com')).rejects.toThrow('while the network runs')
    expect(await folder.heddle('query', 'roles', 'who', '--as', 'joe')).toBe('Org1MSP clerk')
    await folder.heddle('ca', 'revoke', 'joe')
    await expect(folder.heddle('query', 'roles', 'who', '--as', 'joe')).rejects.toThrow('COMMAND_REFUSED')
    expect(await folder.heddle('channel', 'update', '--crl', 'org1.example.com', '--yes')).toContain('already has this update')
  })

  it.each([
    ['Org3/ann', 'one of the organizations Org1MSP, Org2MSP'],
    ['ann:role', 'such as Org2/ann:role=auditor'],
  ])('cannot be declared as %s', (user, message) =>
    expect(folder.heddle('dev', project, '--user', user)).rejects.toThrow(message),
  )
})

it('refuses the commands that do not apply, and finds the network for the others', async () => {
  for (const command of ['up', 'deploy compose', 'chaincode deploy', 'channel create other', 'channel update --addresses Org1'])
    await expect(folder.heddle(...command.split(' '))).rejects.toThrow('COMMAND_NOT_FOR_DEV')
  expect(await folder.heddle('config', 'check')).toContain('peer0.org2.example.com')
})

it('redeploys only for a change to what the contract loads', async () => {
  const sequence = async () =>
    Number(/"sequence": ?(\d+)/.exec(await folder.heddle('chaincode', 'query', 'committed', 'roles', '--json'))![1])
  await writeFile(join(project, 'events.json'), '{}')
  await writeFile(join(project, 'client.js'), "require('./index.js')")
  // A write that truncates is two changes on a busy machine.
  await writeFile(join(project, 'index.js'), CONTRACT, { flag: 'r+' })
  expect(await sequence()).toBe(1)
  // Deployments run in order, so a needless one would be reported first, or else leave a higher sequence.
  await writeFile(join(folder.path, 'rate.json'), '2', { flag: 'r+' })
  await running.next('deployed')
  expect(await folder.heddle('query', 'roles', 'rate')).toBe('2')
  expect(await sequence()).toBe(2)
})

it('has the addresses and TLS roots of its nodes in the channel config, also when it is kept', async () => {
  await using kept = await DevFolder.make()
  for (const flags of [[], ['--advertise', 'dev.example.net']]) {
    const dev = kept.start(['dev', '--no-chaincode', '--no-explorer', '--any-ports', '--keep', ...flags])
    const { endpoints } = (await dev.next('ready')) as unknown as Ready
    const document = JSON.parse(await kept.heddle('channel', 'inspect', '--json')).config
    expect(document.values.OrdererAddresses.value).toEqual(document.groups.Orderer.groups.OrdererOrg.values.Endpoints.value)
    const config = JSON.stringify(document)
    for (const { node, address, tlsAuthority } of endpoints.filter(({ node }) => !node.startsWith('ca.'))) {
      const [host, port] = [flags[1] ?? node, Number(address.split(':')[1])]
      expect(config).toContain(JSON.stringify([node.startsWith('peer') ? { host, port } : `${host}:${port}`]))
      expect(config).toContain(`"tlsRootCerts":${JSON.stringify([`text:${await readFile(tlsAuthority, 'utf8')}`])}`)
    }
    dev.stop()
    await dev.ended
  }
})
