import { formatAddress } from '@heddle/api/internal/model/address'
import type { Listener } from '@heddle/core/internal/config/definition'
import { expect, it } from 'vitest'
import { serviceHosts } from './listeners.ts'
import { resolveConfig } from './resolve-config.ts'

const resolve = (more: object) => resolveConfig({ organizations: ['A'], ...more }, { from: 'code' })
const both = (listener: Listener | undefined) => [listener!.address, listener!.listen].map(formatAddress).join(' on ')

it('separates the advertised address of every listener from its listen address', () => {
  const at = (port: number) => ({ address: `h${port}.example:443`, listen: `0.0.0.0:${port}` })
  const { services, nodes, authorities, operations } = resolve({
    organizations: [{ name: 'A', ca: at(1) }],
    services: { 'orderer0.orderer': { ...at(2), admin: at(3) } },
    nodes: { 'orderer0.orderer': { ...at(4), operations: at(5) }, 'peer0.a': { address: 'a.example:1', operations: 9443 } },
    operations: { address: 'h6.example:443', host: '0.0.0.0', port: 6 },
  })
  const listeners = [authorities[0], services[0], services[0]!.admin, nodes[0], nodes[0]!.operations, operations]
  expect(listeners.map(both)).toEqual([1, 2, 3, 4, 5, 6].map((port) => `h${port}.example:443 on 0.0.0.0:${port}`))
  expect(both(nodes[1]!.operations)).toBe('a.example:9443 on 0.0.0.0:9443')
  expect(serviceHosts(services[0]!)).toEqual(['orderer0.orderer', 'localhost', '127.0.0.1', 'h2.example', 'h3.example'])
})

it('advertises a service that has only a wildcard address under the name of its node', () => {
  const [service] = resolve({ services: { 'orderer0.orderer': { address: '0.0.0.0:7050', admin: '[::]:7053' } } }).services
  expect(both(service)).toBe('orderer0.orderer:7050 on 0.0.0.0:7050')
  expect(both(service!.admin)).toBe('orderer0.orderer:7053 on [::]:7053')
})

it.each([
  [{ address: '0.0.0.0:1', listen: '0.0.0.0:1' }, 'advertises 0.0.0.0'],
  [{ address: '[::0]:1', listen: '0.0.0.0:1' }, 'advertises ::0'],
  [{ address: 'a:1', admin: { address: '0:2', listen: 'a:2' } }, 'admin advertises 0'],
  [{ address: 'a:1', listen: 'a:0' }, 'listens on any free port'],
  [{ address: 'a:1', listen: 'a:70000' }, 'invalid port 70000'],
])('rejects the service %j', (service, message) => {
  expect(() => resolve({ services: { 'orderer0.orderer': service } })).toThrow(message)
})

it.each<[string, (address: string) => object]>([
  ['services', (listen) => ({ services: { 'peer0.a': { address: '127.0.0.1:1', listen } } })],
  ['admin', (admin) => ({ services: { 'orderer0.orderer': { address: '127.0.0.1:2', admin } } })],
  ['CA', (ca) => ({ organizations: [{ name: 'A', ca }] })],
  ['operations', (operations) => ({ operations })],
  ['chaincode', (listen) => ({ chaincodes: { kv: { server: { listen: { 'peer0.a': listen } } } } })],
])('allows a seed only while the %s listener is on loopback', (_, withListener) => {
  for (const address of ['127.0.0.1:1', 'localhost:1', '[::1]:1']) resolve({ seed: 'x', ...withListener(address) })
  for (const address of ['0.0.0.0:1', '192.0.2.7:1', '127.0.0.1.example.com:1'])
    expect(() => resolve({ seed: 'x', ...withListener(address) })).toThrow("'seed' produces keys that anyone can compute")
})
