import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import type { Clock, Logger } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import { serveConfigured } from '@heddle/fabric'
import { createNetwork, prepareNetwork, resolveConfig, startNetwork, systemClock } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { expect, it, vi } from 'vitest'
import { TlsFolder } from '../src/tls/tls-folder.ts'

// Permissions do not bind root, and mounts need it. `npm run test:cluster` has real ones.
vi.mock(import('../../storage/src/disk/private-folder.ts'), async (original) => ({
  ...(await original()),
  isReadOnly: async (folder) => /pod.*(msp|tls)$/.test(folder),
}))

const MONTH_MS = 30 * 86_400_000
const PEER = 'peer0.org1'
/** It reloads certificates a hundred times as often. */
const clockAt = (months: number): Clock => ({
  ...systemClock,
  now: () => Date.now() + months * MONTH_MS,
  setTimer: (delay, ...rest) => systemClock.setTimer(delay === 10_000 ? 100 : delay, ...rest),
})
const monthsLeft = (certificate: string | Buffer) =>
  Math.round((Date.parse(new X509Certificate(certificate).validTo) - Date.now()) / MONTH_MS)

it('a node renews beside read-only keys, and follows when they are replaced by usable ones', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'heddle-keys-'))
  const [ca, orderer, peer, service] = await freePorts(4)
  const at = (port?: number) => `127.0.0.1:${port}`
  const definition = {
    organizations: [{ name: 'Org1', ca: at(ca) }],
    nodes: { 'orderer0.orderer': at(orderer), [PEER]: at(peer) },
    services: { [PEER]: at(service), 'orderer0.orderer': at(0) },
  }
  const config = (folder: string) =>
    resolveConfig({ ...definition, storage: { folder: join(root.path, folder) } }, { from: 'code', base: import.meta.url })
  const mount = (node: string): void => {
    cpSync(join(root.path, 'office/public'), join(root.path, 'pod/public'), { recursive: true })
    for (const folder of ['msp', 'tls']) {
      rmSync(join(root.path, 'pod/nodes', PEER, folder), { recursive: true, force: true })
      cpSync(join(root.path, 'office/nodes', node, folder), join(root.path, 'pod/nodes', PEER, folder), { recursive: true })
    }
  }
  const refused = new Set<unknown>()
  const warn: Logger['warn'] = ({ kind }: { kind?: string }, message) =>
    void (message.includes('keeping the current') && refused.add(kind))
  const logger: Logger = { ...silentLogger, child: () => logger, warn }
  const run = async (use: (months: () => Promise<number[]>) => Promise<void>): Promise<void> => {
    await using network = await startNetwork(config('pod'), { only: [PEER], clock: clockAt(0), logger })
    await using _ = await serveConfigured(network)
    await use(async () => {
      const socket = connect({ port: service!, host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2'] })
      const { raw } = await once(socket, 'secureConnect')
        .then(() => socket.getPeerCertificate())
        .finally(() => socket.destroy())
      return [network.organization('Org1').identity(PEER).certificate, raw].map(monthsLeft)
    })
  }
  await prepareNetwork(config('office'), { clock: clockAt(-11) })
  mount(PEER)
  {
    await using _ = await startNetwork(config('office'), { only: ['ca.org1'] })
    await run((months) => expect.poll(months).toEqual([12, 12]))
  }
  expect(
    ['msp/signcerts/cert.pem', 'tls/server.crt'].map((file) =>
      monthsLeft(readFileSync(join(root.path, 'pod/nodes', PEER, file))),
    ),
  ).toEqual([1, 1])

  await run(async (months) => {
    expect(await months()).toEqual([12, 12])
    mount('orderer0.orderer')
    await expect.poll(() => refused).toEqual(new Set(['member', 'tls']))
    expect(await months()).toEqual([12, 12])
    await prepareNetwork(config('office'), { clock: clockAt(-2) })
    mount(PEER)
    await expect.poll(months).toEqual([10, 10])
  })

  cpSync(join(root.path, 'office/nodes/ca.org1/owner'), join(root.path, 'pod/nodes', PEER, 'owner'))
  await expect(run(async () => {})).rejects.toMatchObject({ code: 'NODE_FOREIGN_FOLDER' })
})

it.each([
  [['peer.example.com', 'gateway.example.com'], true],
  [['peer.example.com'], false],
])("a starting node keeps an operator's certificate for %j: %s", async (hosts, isKept) => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'heddle-keys-'))
  const [port] = await freePorts(1)
  const services = { [PEER]: { address: 'peer.example.com:443', listen: `127.0.0.1:${port}`, aliases: ['gateway.example.com'] } }
  await using network = await createNetwork({ organizations: ['Org1'], services, storage: { folder: root.path } })
  const { certificate } = await (await TlsFolder.open(root.path, 'peer', 'Org1')).certificateOf(PEER, hosts)
  await using _ = await serveConfigured(network)
  expect(readFileSync(join(await hostOf(network).certificates!.tlsFolder(PEER), 'server.crt'), 'utf8') === certificate).toBe(
    isKept,
  )
})

it('a node sets a pair from another CA aside instead of overwriting it', async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'heddle-keys-'))
  const services = { [PEER]: `127.0.0.1:${(await freePorts(1))[0]}` }
  const start = (name: string) => createNetwork({ organizations: ['Org1'], services, storage: { folder: join(root.path, name) } })
  await using other = await start('other')
  await (await serveConfigured(other))[Symbol.asyncDispose]()
  await using network = await start('own')
  const [foreign, own] = [await hostOf(other).certificates!.tlsFolder(PEER), await hostOf(network).certificates!.tlsFolder(PEER)]
  cpSync(foreign, own, { recursive: true })
  await using _ = await serveConfigured(network)
  for (const file of ['server.key', 'server.crt']) {
    expect(readFileSync(join(own, `${file}.replaced`))).toEqual(readFileSync(join(foreign, file)))
    expect(readFileSync(join(own, file))).not.toEqual(readFileSync(join(foreign, file)))
  }
})

it("preparing again keeps an operator's certificate that has only the advertised host", async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'heddle-keys-'))
  const config = resolveConfig(
    {
      organizations: ['Org1'],
      nodes: { [PEER]: '127.0.0.1:7151', 'orderer0.orderer': '127.0.0.1:7150' },
      services: { [PEER]: 'peer.example.com:443' },
      storage: { folder: root.path },
    },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  const { certificate } = await (await TlsFolder.open(root.path, 'peer', 'Org1')).certificateOf(PEER, ['peer.example.com'])
  const installed = join(root.path, 'nodes', PEER, 'tls')
  cpSync(join(root.path, 'organizations/peerOrganizations/org1/peers', PEER, 'tls'), installed, { recursive: true })
  await prepareNetwork(config)
  expect(readFileSync(join(installed, 'server.crt'), 'utf8')).toBe(certificate)
})
