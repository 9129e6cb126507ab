import { ConfigError } from '@heddle/api/internal/config/errors'
import type { NetworkDefinition } from '@heddle/core/internal/config/definition'
import { describe, expect, it } from 'vitest'
import { resolveConfig } from './resolve-config.ts'

const refused = (definition: unknown): { code: string; message: string } => {
  try {
    resolveConfig(definition as NetworkDefinition, { from: 'code' })
  } catch (error) {
    if (error instanceof ConfigError) return { code: error.code, message: error.message }
    throw error
  }
  throw new Error('the definition was accepted')
}

describe('resolveConfig', () => {
  it('fills in every default: one channel, one peer per organization, one orderer, memory', () => {
    const config = resolveConfig({ organizations: ['Org1', 'Org2'] }, { from: 'code' })
    expect(config.organizations[1]).toEqual({
      name: 'Org2',
      mspId: 'Org2MSP',
      group: 'Org2',
      peers: ['peer0.org2'],
      clients: ['client'],
    })
    expect(config.orderers).toEqual([{ name: 'Orderer', mspId: 'OrdererMSP', group: 'Orderer', nodes: ['orderer0.orderer'] }])
    expect(config.channels.map(({ name, organizations }) => ({ name, organizations }))).toEqual([
      { name: 'main', organizations: ['Org1', 'Org2'] },
    ])
    expect([config.stateDb.use, config.chaincodeRuntime.use, config.folder]).toEqual(['memory', 'inline', undefined])
  })

  it('from a file, defaults to the process runtime and a data folder next to the file', () => {
    const config = resolveConfig({ organizations: ['Org1'] }, { from: 'file', base: 'file:///srv/net/network.yaml' })
    expect([config.stateDb.use, config.chaincodeRuntime.use, config.folder]).toEqual(['level', 'process', '/srv/net/data'])
  })

  it('takes certificates.renewBeforeFraction', () => {
    const certificates = { renewBeforeFraction: 0.5 }
    expect(resolveConfig({ organizations: ['Org1'], certificates }, { from: 'code' }).certificates).toEqual(certificates)
  })

  it('freezes the result', () => {
    const config = resolveConfig({ organizations: ['Org1'] }, { from: 'code' })
    expect(() => (config.channels[0]!.batch as { timeout: number }).timeout++).toThrow(TypeError)
  })

  it("does not freeze the caller's objects, so they can be modified and reused", () => {
    const options = { retries: 1, hosts: ['a'] }
    const definition = {
      organizations: [{ name: 'Org1', clients: ['ann'] }],
      channels: { main: { organizations: ['Org1'], batch: { timeout: 10 } } },
      ordering: { use: './ordering.js', options },
    }
    const config = resolveConfig(definition, { from: 'code' })
    definition.channels.main.batch.timeout = 20
    definition.organizations[0]!.clients.push('bob')
    options.hosts.push('b')
    expect(config.channels[0]!.explicitBatch).toEqual({ timeout: 10 })
    expect(config.organizations[0]!.clients).toEqual(['ann'])
    expect(config.ordering.options).toEqual({ retries: 1, hosts: ['a'] })
    expect(resolveConfig(definition, { from: 'code' }).channels[0]!.batch.timeout).toBe(20)
  })

  it.each([
    [{ organizations: ['Org1'], organisations: ['Org1'] }, /organisations is unknown; did you mean 'organizations'\?/],
    [{ organizations: ['Org1'], channels: { main: { bach: {} } } }, /channels\.main\.bach is unknown; did you mean 'batch'\?/],
    [{ organizations: ['Org1'], log: { level: 'wran' } }, /log\.level is 'wran'; did you mean 'warn'\?/],
    [{}, /lacks 'organizations'/],
    [{ organizations: [] }, /organizations needs at least 1 element/],
    [{ organizations: ['Org 1'] }, /organizations\[0\] is 'Org 1'/],
    [
      { organizations: ['Org1'], channels: { main: { batch: { timeout: 0 } } } },
      /channels\.main\.batch\.timeout must be at least 1/,
    ],
    [{ organizations: ['Org1'], ordering: 3 }, /ordering must be a string or an object/],
    [{ organizations: ['Org1'], storage: 'disk' }, /storage must be 'memory' or an object with folder, not the string 'disk'/],
    [
      { organizations: ['Org1'], chaincodes: { asset: { module: './a.js', endorsement: "AND('Org1MSP.peer'" } } },
      /chaincodes\.asset\.endorsement is not a valid policy: expected ',' or '\)' at position 18/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { policies: { Admins: "AND('Org1MSP.admin'" } } } },
      /channels\.main\.policies\.Admins is not a valid policy: expected ',' or '\)' at position 19/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { policies: { Admins: 'majority Admins' } } } },
      /policies\.Admins is not a valid policy: 'majority Admins' is not ANY, ALL or MAJORITY/,
    ],
    [{ organizations: ['Org1'], channels: { main: { policies: { My_own: 'ANY Admins' } } } }, /is not a valid policy name/],
  ])('rejects an invalid shape and reports its path: %j', (definition, message) => {
    const error = refused(definition)
    expect(error.code).toBe('CONFIG_INVALID')
    expect(error.message).toMatch(message)
  })

  it.each([
    [
      { organizations: ['Org1'], channels: { main: { organizations: ['Org2'] } } },
      /names the organization 'Org2', which is not defined; did you mean 'Org1'\?/,
    ],
    [{ organizations: ['Org1', 'org1'] }, /has the name 'org1' twice/],
    [{ organizations: ['Org_1'] }, /group name 'Org_1' is invalid; set 'group'/],
    [
      { organizations: ['Org1'], channels: { main: { policies: { Endorsment: "AND('Org1MSP.peer')" } } } },
      /policies\.Endorsment is a policy that nothing refers to; did you mean 'Endorsement'\?/,
    ],
    [
      { organizations: ['Org1', 'Org2'], channels: { main: { policies: { Endorsement: "AND('Org1.peer','Org2MSP.peer')" } } } },
      /can never be satisfied: Org1 is not an MSP of the channel; the MSPs are Org1MSP, Org2MSP, OrdererMSP/,
    ],
    [
      { organizations: ['Org1'], chaincodes: { asset: { module: './a.js', endorsement: 'AND("Org2MSP.peer")' } } },
      /names the MSP 'Org2MSP', which is not defined; did you mean 'Org1MSP'\?/,
    ],
    [
      { organizations: ['Org1'], chaincodes: { asset: {} } },
      /needs either 'module', 'project', 'server' or, in code, 'chaincode'/,
    ],
    [{ organizations: ['Org1'], chaincodes: { asset: { module: './a.js', server: 'localhost:9999' } } }, /needs either 'module'/],
    [{ organizations: ['Org1'], chaincodes: { asset: { server: {} } } }, /server needs either 'address'/],
    [
      {
        organizations: ['Org1'],
        chaincodes: { asset: { server: { address: 'cc:1', tls: { rootCertificate: 'ca', key: 'k' } } } },
      },
      /needs 'key' and 'certificate' together/,
    ],
    [
      {
        organizations: ['Org1'],
        chaincodes: { asset: { server: { listen: { peer: 'cc:1' }, tls: { rootCertificate: 'ca' } } } },
      },
      /needs the peer's 'key' and 'certificate'/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { batch: { preferredMaxBytes: 20, absoluteMaxBytes: 10 } } } },
      /more than absoluteMaxBytes/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { policies: { Endorsement: 'MAJORITY Endorsment' } } } },
      /policies\.Endorsement refers to the organization policy 'Endorsment', .* did you mean 'Endorsement'\?/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { acls: { 'peer/Propos': 'Writers' } } } },
      /acls\.peer\/Propos is not a known ACL resource; did you mean 'peer\/Propose'\?/,
    ],
    [
      { organizations: ['Org1'], channels: { main: { acls: { 'peer/Propose': '/Channel/Application/Writer' } } } },
      /refers to \/Channel\/Application\/Writer, .* did you mean '\/Channel\/Application\/Writers'\?/,
    ],
    [{ organizations: ['Org1'], seed: 'x', storage: { folder: '/data' } }, /seed produces keys that anyone can compute/],
    [{ organizations: ['Org1'], chaincodes: { asset: { module: './a.js', channels: ['mian'] } } }, /did you mean 'main'\?/],
  ])('rejects contradictory options: %j', (definition, message) => {
    const error = refused(definition)
    expect(error.code).toBe('CONFIG_CONTRADICTION')
    expect(error.message).toMatch(message)
  })
})

it('accepts the ACLs of Fabric’s sample configuration, organization policies and custom policies', () => {
  const acls = {
    'lscc/ChaincodeExists': '/Channel/Application/Readers',
    'event/Block': '/Channel/Readers',
    'peer/Propose': '/Channel/Application/Org1/Admins',
    'qscc/GetChainInfo': 'Auditors',
  }
  const main = { acls, policies: { Auditors: "OR('Org1MSP.admin')" } }
  expect(resolveConfig({ organizations: ['Org1'], channels: { main } }, { from: 'code' }).channels[0]!.acls).toEqual(acls)
  // An organization's policies are in its group. A custom policy's name may resemble a standard one.
  const named = {
    organizations: [{ name: 'Org_1', group: 'First' }],
    channels: {
      main: {
        acls: { 'peer/Propose': '/Channel/Application/First/Admins', 'event/Block': 'Reader' },
        policies: { Reader: 'ANY Readers' },
      },
    },
  }
  expect(() => resolveConfig(named, { from: 'code' })).not.toThrow()
  const later = { organizations: ['Org1'], policies: { Everyone: "AND('Org1MSP.peer','Org2MSP.peer')" } }
  expect(() => resolveConfig({ organizations: ['Org1', 'Org2'], channels: { later } }, { from: 'code' })).not.toThrow()
  // A chaincode deployed later may use these.
  const policies = Object.fromEntries(['Traders', 'Leaders', 'Readers2', 'EuAdmins'].map((name) => [name, "OR('Org1MSP.peer')"]))
  expect(() => resolveConfig({ organizations: ['Org1'], channels: { main: { policies } } }, { from: 'code' })).not.toThrow()
})

describe('certificate authorities and mutual TLS', () => {
  const resolve = (definition: object) => resolveConfig(definition as never, { from: 'code' })

  it('creates a CA, named after the organization, for each organization with a CA address', () => {
    const { authorities } = resolve({
      organizations: [{ name: 'Org1', ca: 'a.example:7054' }, 'Org2'],
      orderers: { ca: { address: 'o.example:7054', listen: '0.0.0.0:7054', operations: 9443 } },
    })
    expect(authorities).toMatchObject([
      {
        name: 'ca.orderer',
        organization: 'Orderer',
        mspId: 'OrdererMSP',
        kind: 'orderer',
        listen: { host: '0.0.0.0' },
        operations: { listen: { host: '127.0.0.1', port: 9443 } },
      },
      { name: 'ca.org1', organization: 'Org1', mspId: 'Org1MSP', kind: 'peer', address: { host: 'a.example', port: 7054 } },
    ])
  })

  it('rejects duplicate addresses, invalid ports, and client CAs without mutual TLS', () => {
    const at = (one: string, other: string) =>
      resolve({
        organizations: [
          { name: 'Org1', ca: one },
          { name: 'Org2', ca: other },
        ],
      })
    expect(() => at('a:7054', 'a:7054')).toThrow(/ca\.org2 has the same address as ca\.org1/)
    expect(() => at('a:0', 'b:7054')).toThrow(/has the invalid port 0/)
    expect(() =>
      resolve({ organizations: ['Org1'], services: { 'peer0.org1': { address: 'a:1', clientAuthorities: ['x.pem'] } } }),
    ).toThrow(/mutualTls/)
    expect(() => resolve({ organizations: [{ name: 'Org1', ca: { adress: 'a:1' } }] })).toThrow(/adress.*address/s)
    expect(() => resolve({ organizations: ['Org1'], certificates: { renewBeforeFraction: 1.5 } })).toThrow(/at most 0\.99/)
  })

  it('resolves client CA paths relative to the file', () => {
    const services = { 'peer0.org1': { address: 'a:1', mutualTls: true, clientAuthorities: ['partners.pem'] } }
    const { services: resolved } = resolveConfig(
      { organizations: ['Org1'], services },
      { from: 'file', base: 'file:///etc/net/network.yaml' },
    )
    expect(resolved[0]).toMatchObject({ mutualTls: true, clientAuthorities: ['/etc/net/partners.pem'] })
  })
})
