// Beyond loopback, every connection needs TLS or a setting that says `false`. Nothing here connects or listens beyond loopback.
import { gzipSync } from 'node:zlib'
import { serveConfigured, serveFabric } from '@heddle/fabric'
import { createNetwork } from '@heddle/sdk'
import { resolveStateServer } from '@heddle/storage'
import { describe, expect, it } from 'vitest'
import { plainTextServer } from '../packages/cli/src/chaincode/server-address.ts'
import { connectToRelay } from '../packages/client/src/connect/connect-relay.ts'
import { checkBroker, settingsOf } from '../packages/consensus-kafka/src/cluster/settings.ts'
import { packageSource } from '../packages/core/src/lifecycle/running/installed-chaincode.ts'
import { tar } from '../packages/core/test/support/lifecycle/packages/package.fixture.ts'
import { resolveConfig } from '../packages/sdk/src/config/resolve-config.ts'

type Setting = { readonly tls?: false }

const identity = { mspId: 'Org1MSP', identity: new Uint8Array(1) }
const CONNECTIONS: Record<string, readonly [(host: string, setting: Setting) => unknown, string]> = {
  PostgreSQL: [(host, setting) => resolveStateServer({ url: `postgres://${host}/db`, ...setting }, ['postgres:']), 'tls: false'],
  CouchDB: [(host, setting) => resolveStateServer({ url: `http://${host}:5984`, ...setting }, ['http:', 'https:']), 'tls: false'],
  Kafka: [(host, setting) => settingsOf({ brokers: ['127.0.0.1:9092', `${host}:9092`], ...setting }, 'orderer0'), 'tls: false'],
  'a broker that Kafka advertises': [
    (host, setting) => checkBroker(host, settingsOf({ brokers: ['127.0.0.1:9092'], ...setting }, 'orderer0')),
    'tls: false',
  ],
  'a configured chaincode server': [
    (host, setting) =>
      resolveConfig(
        { organizations: ['Org1'], chaincodes: { shop: { server: { address: `${host}:9999`, ...setting } } } },
        { from: 'code' },
      ),
    'tls: false }',
  ],
  "a package's chaincode server": [
    (host, { tls }) => {
      const code = gzipSync(tar({ 'connection.json': JSON.stringify({ address: `${host}:9999`, tls_required: tls }) }))
      return packageSource('id', { label: 'shop', type: 'ccaas', path: '', code }, 'peer0')
    },
    '"tls_required": false',
  ],
  "a command's chaincode server": [(host, { tls }) => plainTextServer('--server', `${host}:9999`, tls ?? true), '--no-tls'],
  'a relay': [
    (host, setting) => connectToRelay({ relay: `http://${host}/ledger`, ...setting }, { identity }).close(),
    'tls: false',
  ],
}

describe.each(Object.entries(CONNECTIONS))('plain text to %s', (_, [configure, line]) => {
  const attempt = async (host: string, setting: Setting = {}) => void (await configure(host, setting))

  it.each(['db', 'db.example', '192.0.2.1', '127.0.0.1.example', '[2001:db8::1]'])(
    'at %s needs the line that the refusal names',
    async (host) => {
      await expect(attempt(host)).rejects.toThrow(line)
      await expect(attempt(host, { tls: false })).resolves.toBeUndefined()
    },
  )

  it.each(['localhost', '127.0.0.1', '[::1]'])('at %s is allowed', (host) => expect(attempt(host)).resolves.toBeUndefined())
})

it('needs no setting for a database with an https URL or a Unix socket', () => {
  expect(resolveStateServer({ url: 'https://db.example' }, ['https:']).url.protocol).toBe('https:')
  expect(resolveStateServer({ url: 'postgres://%2Frun%2Fpostgresql/db' }, ['postgres:']).tls).toBeUndefined()
})

it('does not serve gRPC in plain text beyond loopback', async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    services: { 'peer0.org1': '192.0.2.1:7051' },
    log: { level: 'silent' },
  })
  const refusal = (line: string) => ({ code: 'SERVICE_OPEN_TO_ALL', message: expect.stringContaining(line) })
  await expect(serveConfigured(network)).rejects.toMatchObject(refusal("peer0.org1: { address: '192.0.2.1:7051', tls: false }"))
  await expect(serveFabric(network, { endpoint: () => ({ host: '192.0.2.1' }) })).rejects.toMatchObject(refusal('tls: false'))
})

it('serves gRPC in plain text if the configuration says so', async () => {
  const services = { 'peer0.org1': { address: '127.0.0.1:0', tls: false } } as const
  await using network = await createNetwork({ organizations: ['Org1'], services, log: { level: 'silent' } })
  expect((await serveConfigured(network)).address('peer0.org1')).toMatch(/^127\.0\.0\.1:\d+$/)
})
