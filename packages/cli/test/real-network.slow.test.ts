import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type FabricServices, serveConfigured } from '@heddle/fabric'
import { createNetworkFromFile, type Network } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, expect, it } from 'vitest'

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))
const ALPHA = 'data/organizations/peerOrganizations/alpha'

let folder: string
let network: Network
let services: FabricServices
let ports: number[]

async function heddle(cwd: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [program, ...args], { cwd })).stdout
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-real-'))
  ports = await freePorts(3)
  await writeFile(join(folder, 'notes.mjs'), "export default { invoke: () => 'noted' }\n")
  // The advertised names do not resolve, as on a machine behind NAT.
  await writeFile(
    join(folder, 'network.yaml'),
    `organizations: [Alpha]
ordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))}
chaincodes: { notes: { module: ./notes.mjs } }
chaincodeRuntime: inline
log: { level: error }
services:
  peer0.alpha: { address: 'peer.invalid:443', listen: '0.0.0.0:${ports[0]}', mutualTls: true }
  orderer0.orderer:
    address: orderer.invalid:443
    listen: 0.0.0.0:${ports[1]}
    mutualTls: true
    admin: { address: 'admin.invalid:443', listen: '0.0.0.0:${ports[2]}' }
`,
  )
  network = await createNetworkFromFile(join(folder, 'network.yaml'))
  services = await serveConfigured(network)
})

afterAll(async () => {
  await services?.stop()
  await network?.stop()
  await rm(folder, { recursive: true })
})

it('puts the advertised addresses into certificates and the channel config', async () => {
  const certificate = await readFile(
    join(folder, 'data/organizations/ordererOrganizations/orderer/orderers/orderer0.orderer/tls/server.crt'),
  )
  const { subjectAltName } = new X509Certificate(certificate)
  expect(subjectAltName).toContain('DNS:orderer.invalid, DNS:admin.invalid')
  expect(subjectAltName).not.toContain('0.0.0.0')
  const config = await heddle(folder, 'channel', 'inspect')
  expect(config).toContain('orderer.invalid:443')
  expect(config).not.toContain('0.0.0.0')
})

it('submits, reads blocks and updates the channel over mutual TLS', async () => {
  expect(await heddle(folder, 'submit', 'notes', 'put')).toContain('noted')
  expect(await heddle(folder, 'channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:1s', '--yes', '--json')).toContain(
    '"updated"',
  )
})

it("connects at the advertised address from a machine that has only the administrator's folder", async () => {
  const remote = join(folder, 'workstation')
  for (const path of [`${ALPHA}/users/Admin@alpha`, `${ALPHA}/tlsca/tlsca.alpha-cert.pem`])
    await cp(join(folder, path), join(remote, path), { recursive: true })
  // Another node answers at the listen address.
  const service = `{ address: 'localhost:${ports[0]}', listen: '0.0.0.0:${ports[1]}', mutualTls: true }`
  await writeFile(join(remote, 'network.yaml'), `organizations: [Alpha]\nservices: { peer0.alpha: ${service} }\n`)
  expect(await heddle(remote, 'channel', 'list', '--as', 'admin')).toContain('main')
  await rm(join(remote, ALPHA, 'users/Admin@alpha/tls'), { recursive: true })
  await expect(heddle(remote, 'channel', 'list', '--as', 'admin')).rejects.toThrow('admin has no tls/client.crt')
})
