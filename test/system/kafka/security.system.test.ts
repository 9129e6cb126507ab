import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { KafkaOptions } from '@heddle/consensus-kafka'
import { afterAll, beforeAll, describe, it } from 'vitest'
import { kafkaLogs } from '../../../packages/consensus-kafka/src/cluster/kafka-logs.ts'
import { KafkaCluster } from './kafka-cluster.ts'
import { kafkaClassPath } from './kafka-jars.ts'
import { GIVEN_BROKERS } from './test-cluster.ts'
import { channelInfo, environment, errorOf, take, uniquePrefix } from './test-logs.ts'

const PASSWORD = 'changeit'
/** The time after which the broker requires reauthentication. */
const SESSION_MS = 4_000
const USER = { username: 'alice', password: 'wonder land' }

describe.skipIf(GIVEN_BROKERS.length > 0)('a broker that requires mutual TLS and SASL', () => {
  const cleanup = new AsyncDisposableStack()
  let folder: string
  let brokers: readonly string[]
  beforeAll(async () => {
    const classPath = kafkaClassPath(console.error)
    folder = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'heddle-kafka-tls-'))).path
    certificates(folder)
    const cluster = await KafkaCluster.start({
      brokers: 1,
      classPath,
      listener: 'SASL_SSL',
      properties: brokerProperties(folder),
      format: ['--add-scram', `SCRAM-SHA-256=[name=${USER.username},password=${USER.password}]`],
    })
    cleanup.defer(() => cluster.stop())
    brokers = cluster.addresses
  })
  afterAll(() => cleanup.disposeAsync())

  const tls = { ca: 'broker.pem', certificate: 'client.pem', key: 'client-key.pem' }
  const scram = { mechanism: 'SCRAM-SHA-256', ...USER } as const
  const logs = (options: KafkaOptions) =>
    kafkaLogs(
      { node: 'conformance', environment, base: pathToFileURL(`${folder}/`).href },
      { brokers, topicPrefix: uniquePrefix(), allowSingleBroker: true, timeouts: { start: 20_000 }, ...options },
    )
  const expectSuccess = async (options: KafkaOptions): Promise<void> => {
    const provider = logs(options)
    const log = await provider.open('channel', channelInfo)
    await log.start()
    await log.append([Buffer.from('secret')])
    assert.deepEqual(
      (await take(log, new Uint8Array(0), 1)).map(({ data }) => Buffer.from(data).toString()),
      ['secret'],
    )
    await log.stop()
    await provider.stop()
  }
  const expectDenied = async (options: KafkaOptions, pattern: RegExp): Promise<void> => {
    const provider = logs(options)
    const startedAt = performance.now()
    const error = await errorOf((await provider.open('channel', channelInfo)).start())
    await provider.stop()
    assert.equal(error.code, 'KAFKA_ACCESS_DENIED', error.message)
    assert.match(error.message, pattern)
    assert.ok(performance.now() - startedAt < 15_000, 'an authentication failure is reported immediately, without retries')
  }
  it('TLS and SASL: SCRAM-SHA-256 with mutual TLS', () => expectSuccess({ tls, sasl: scram }))
  it('TLS and SASL: PLAIN with the password from a file', async () => {
    writeFileSync(join(folder, 'password'), `${USER.password}\n`)
    await expectSuccess({ tls, sasl: { mechanism: 'PLAIN', username: USER.username, password: { file: 'password' } } })
  })
  it('TLS and SASL: no append fails when sessions expire', async () => {
    const provider = logs({ tls, sasl: scram })
    const log = await provider.open('channel', channelInfo)
    await log.start()
    const end = performance.now() + 3 * SESSION_MS
    let count = 0
    // Two appends are in flight, as in an orderer.
    const worker = async (): Promise<void> => {
      for (; performance.now() < end; count++) await log.append([Buffer.from('record')])
    }
    await Promise.all([worker(), worker()])
    assert.equal((await take(log, new Uint8Array(0), count)).length, count)
    await log.stop()
    await provider.stop()
  })
  it('TLS and SASL: a wrong password is rejected', () =>
    expectDenied({ tls, sasl: { ...scram, password: 'wrong' } }, /[Aa]uthentication/))
  it('TLS and SASL: a mechanism that the broker does not support is rejected', () =>
    expectDenied({ tls, sasl: { ...scram, mechanism: 'SCRAM-SHA-512' } }, /mechanism|authentication/i))
  it('TLS and SASL: a broker with an untrusted CA is rejected', () =>
    expectDenied({ tls: { ...tls, ca: 'client.pem' }, sasl: scram }, /certificate|self.signed/i))
  it('TLS and SASL: a broker with a different name is rejected', () =>
    expectDenied({ tls: { ...tls, serverName: 'elsewhere.example' }, sasl: scram }, /elsewhere\.example|altnames|Hostname/))
})

function brokerProperties(folder: string): Record<string, string> {
  const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
  const user = `username="admin" password="admin" user_admin="admin" user_${USER.username}="${USER.password}";`
  return {
    'ssl.keystore.location': join(folder, 'broker.p12'),
    'ssl.keystore.type': 'PKCS12',
    'ssl.keystore.password': PASSWORD,
    'ssl.truststore.location': join(folder, 'trusted.p12'),
    'ssl.truststore.type': 'PKCS12',
    'ssl.truststore.password': PASSWORD,
    'ssl.client.auth': 'required',
    'ssl.endpoint.identification.algorithm': '',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'connections.max.reauth.ms': `${SESSION_MS}`,
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plain} ${user}`,
    'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  }
}

/** Creates self-signed certificates for the broker and the client. */
function certificates(folder: string): void {
  const keytool = (...args: string[]): void => {
    const { status, stdout, stderr } = spawnSync('keytool', args, { cwd: folder, encoding: 'utf8' })
    if (status !== 0) throw new Error(`keytool ${args[0]} failed: ${stdout}${stderr}`)
  }
  const pair = (alias: string): void =>
    keytool(
      ...['-genkeypair', '-alias', alias, '-keyalg', 'EC', '-groupname', 'secp256r1', '-validity', '2', '-dname', `CN=${alias}`],
      ...['-ext', 'SAN=ip:127.0.0.1,dns:localhost', '-storetype', 'PKCS12', '-keystore', `${alias}.p12`, '-storepass', PASSWORD],
    )
  const certificate = (alias: string): void =>
    keytool('-exportcert', '-rfc', '-alias', alias, '-keystore', `${alias}.p12`, '-storepass', PASSWORD, '-file', `${alias}.pem`)
  for (const alias of ['broker', 'client']) {
    pair(alias)
    certificate(alias)
    keytool(
      '-importcert',
      '-noprompt',
      '-alias',
      alias,
      '-file',
      `${alias}.pem`,
      '-keystore',
      'trusted.p12',
      '-storetype',
      'PKCS12',
      '-storepass',
      PASSWORD,
    )
  }
  writeFileSync(join(folder, 'client-key.pem'), clientKey(join(folder, 'client.p12')))
}

/** keytool cannot export private keys, so this runs a Java program. */
function clientKey(keystore: string): string {
  const source = `
    var store = java.security.KeyStore.getInstance(new java.io.File("${keystore}"), "${PASSWORD}".toCharArray());
    var key = store.getKey("client", "${PASSWORD}".toCharArray()).getEncoded();
    System.out.println("-----BEGIN PRIVATE KEY-----");
    System.out.println(java.util.Base64.getMimeEncoder(64, new byte[] {10}).encodeToString(key));
    System.out.println("-----END PRIVATE KEY-----");`
  const file = join(keystore, '..', 'ClientKey.java')
  writeFileSync(file, `class ClientKey { public static void main(String[] a) throws Exception { ${source} } }`)
  const { status, stdout, stderr } = spawnSync('java', [file], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`the client's key cannot be read: ${stderr}`)
  return stdout
}
