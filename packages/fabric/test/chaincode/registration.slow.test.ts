import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import type { Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { invocation } from '../../../testkit/src/chaincode-runtime-conformance/harness.ts'
import { ExternalRuntime } from '../../src/chaincode/external-runtime.ts'
import { ChaincodeProcess } from './chaincode-process.ts'

const signal = new AbortController().signal
const ledger = { getState: () => Buffer.from('value') } as unknown as LedgerAccess
const LISTEN = '127.0.0.1:0'

const get = (txId: string): Invocation => invocation(['get', 'key'], { txId })

describe('a fabric-shim chaincode process', () => {
  let runtime: ExternalRuntime
  let process_: ChaincodeProcess | undefined
  beforeEach(() => {
    runtime = new ExternalRuntime({ clock: systemClock, random: seededRandom('external'), logger: silentLogger })
  })
  afterEach(async () => {
    await process_?.stop()
    process_ = undefined
    await runtime.stop()
  })

  it('registers with a listening peer, runs transactions, and can register again after a restart', async () => {
    const chaincode = await runtime.load('specimen:1', { kind: 'server', connection: { listen: LISTEN } })
    const ADDRESS = `127.0.0.1:${await runtime.portOf(LISTEN)}`
    process_ = await ChaincodeProcess.start({ MODE: 'register', ADDRESS: `grpc://${ADDRESS}`, ID: 'specimen:1' })
    const first = await chaincode.invoke(get('tx1'), ledger, signal)
    expect(Buffer.from(first.payload).toString()).toBe('value')
    await process_.stop()
    process_ = await ChaincodeProcess.start({ MODE: 'register', ADDRESS: `grpc://${ADDRESS}`, ID: 'specimen:1' })
    expect((await chaincode.invoke(get('tx2'), ledger, signal)).status).toBe(200)
  })

  it('is rejected under an unexpected name, and the expected chaincode can still register', async () => {
    const chaincode = await runtime.load('specimen:1', { kind: 'server', connection: { listen: LISTEN } })
    const ADDRESS = `grpc://127.0.0.1:${await runtime.portOf(LISTEN)}`
    const untrusted = await ChaincodeProcess.start({ MODE: 'register', ADDRESS, ID: 'stranger:1' })
    try {
      const outcome = chaincode.invoke(get('tx1'), ledger, signal)
      await expect(outcome).rejects.toMatchObject({
        code: 'CHAINCODE_UNREACHABLE',
        message: expect.stringMatching(/none has registered/),
      })
      process_ = await ChaincodeProcess.start({ MODE: 'register', ADDRESS, ID: 'specimen:1' })
      expect((await chaincode.invoke(get('tx2'), ledger, signal)).status).toBe(200)
    } finally {
      await untrusted.stop()
    }
  })

  it('is reached over mutual TLS only with a trusted client certificate and the right server name', async () => {
    const environment = { clock: systemClock, random: seededRandom('tls') }
    const [own, untrusted] = ['chaincode', 'stranger'].map((name) =>
      CertificateAuthority.createRoot({ commonName: name, organization: name }, environment),
    )
    const server = own!.issueTls('specimen', ['specimen.example'])
    const TLS = JSON.stringify({ key: server.privateKey, cert: server.certificate, clientCACerts: own!.certificate })
    process_ = await ChaincodeProcess.start({ ID: 'specimen:1', TLS })
    const { address } = process_
    const attempt = async (issuer: CertificateAuthority, serverName: string, rootCertificate: string, txId: string) => {
      const { privateKey, certificate } = issuer.issueTls('peer0.org1', ['peer0.org1'])
      const tls = { rootCertificate, serverName, client: { key: privateKey!, certificate } }
      const chaincode = await runtime.load('specimen:1', { kind: 'server', connection: { address, dialTimeout: 2000, tls } })
      return Promise.resolve(chaincode.invoke(get(txId), ledger, signal)).finally(() => chaincode.close())
    }
    expect((await attempt(own!, 'specimen.example', own!.certificate, 'tx1')).status).toBe(200)
    const refused = { code: 'CHAINCODE_UNREACHABLE' }
    await Promise.all([
      expect(attempt(untrusted!, 'specimen.example', own!.certificate, 'tx2')).rejects.toMatchObject(refused),
      expect(attempt(own!, 'bonds.example', own!.certificate, 'tx3')).rejects.toMatchObject(refused),
      expect(attempt(own!, 'specimen.example', untrusted!.certificate, 'tx4')).rejects.toMatchObject(refused),
    ])
  })

  it('registers over mutual TLS and is rejected without a certificate', async () => {
    const environment = { clock: systemClock, random: seededRandom('tls') }
    const own = CertificateAuthority.createRoot({ commonName: 'peer', organization: 'Org1' }, environment)
    const peer = own.issueTls('peer0.org1', ['localhost'])
    const client = own.issueTls('specimen', ['specimen'])
    const folder = await mkdtemp(join(tmpdir(), 'heddle-chaincode-'))
    try {
      const connection = {
        listen: LISTEN,
        tls: { key: peer.privateKey!, certificate: peer.certificate, clientAuthority: own.certificate },
      }
      const chaincode = await runtime.load('specimen:1', { kind: 'server', connection })
      const port = await runtime.portOf(LISTEN)
      // The shim expects the client key and certificate as base64-encoded PEM files.
      const files = { 'root.pem': own.certificate, key: base64(client.privateKey!), cert: base64(client.certificate) }
      for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content)
      process_ = await ChaincodeProcess.start({
        MODE: 'register',
        ADDRESS: `localhost:${port}`,
        ID: 'specimen:1',
        CORE_PEER_TLS_ENABLED: 'true',
        CORE_PEER_TLS_ROOTCERT_FILE: join(folder, 'root.pem'),
        CORE_TLS_CLIENT_KEY_PATH: join(folder, 'key'),
        CORE_TLS_CLIENT_CERT_PATH: join(folder, 'cert'),
      })
      expect((await chaincode.invoke(get('tx1'), ledger, signal)).status).toBe(200)
      const plain = connect({
        port: port!,
        host: '127.0.0.1',
        ca: own.certificate,
        servername: 'localhost',
        ALPNProtocols: ['h2'],
      })
      // With TLS 1.3, the client sees the rejection only after its side of the handshake is complete.
      await expect(
        once(
          plain.on('secureConnect', () => plain.write('x')),
          'close',
        ),
      ).rejects.toMatchObject({
        code: 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED',
      })
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})

const base64 = (text: string): string => Buffer.from(text).toString('base64')
