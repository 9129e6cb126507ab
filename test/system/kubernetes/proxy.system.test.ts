// @module-tag extended
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { loadConfigFile } from '@heddle/sdk'
import { afterAll, describe, expect } from 'vitest'
import { stringify } from 'yaml'
import { type Spawn, spawnLocally } from '../cluster/command.ts'
import { traefik } from '../support/install.ts'
import { freePortRange } from '../support/ports.ts'
import { HEDDLE, Processes } from '../support/processes.ts'
import { sequence } from '../support/sequence.ts'
import { RemoteLoad } from './load.ts'
import { found, Organization } from './organization.ts'

const ORDERERS = ['orderer0.buyer', 'orderer1.buyer', 'orderer2.buyer']
const NODES = [...ORDERERS, 'peer0.buyer', 'ca.buyer']

describe('nodes that share one port of a proxy, which routes by server name', () => {
  const step = sequence()
  const resources = new AsyncDisposableStack()
  const root = resources.use(mkdtempDisposableSync(join(tmpdir(), 'heddle-proxy-'))).path
  const env = { NODE_OPTIONS: `--import=${new URL('./test-hosts.ts', import.meta.url)}`, no_grpc_proxy: '.test' }
  const spawn: Spawn = (program, args, options) => resources.use(spawnLocally(program, args, { ...options, env }))
  const buyer = new Organization(root, 'Buyer', spawn)
  const load = resources.use(new RemoteLoad())
  const nodes = resources.use(new Processes(root))
  let port: number
  const operationsOf = (node: string): number => port + 20 + NODES.indexOf(node)
  const readiness = async (node: string) => (await fetch(`http://127.0.0.1:${operationsOf(node)}/readyz`)).text()
  const start = async (node: string, delay = 0): Promise<void> => {
    const args = `node start -c nodes.yaml --node ${node} --shutdown-delay ${delay}`.split(' ')
    const child = nodes.begin(node, [process.execPath, HEDDLE, ...args], { cwd: buyer.folder, env })
    await Promise.race([child.output(), expect.poll(() => readiness(node)).toContain('"OK"')])
  }
  afterAll(() => resources.disposeAsync())

  step('found a channel, and commit', async () => {
    port = await freePortRange(30)
    await buyer.heddle(`org init Buyer --host *.buyer.test --port ${port} --listen 127.0.0.1 --orderers 3 --ca`)
    await found([buyer])
    buyer.configure(['organizations', 0, 'ca', 'operations'], operationsOf('ca.buyer'))
    for (const node of NODES.slice(0, -1))
      buyer.configure(['nodes', node], { address: `${node}.test:${port}`, operations: operationsOf(node) })
    const { services, authorities } = await loadConfigFile(join(buyer.folder, 'network.yaml'))
    const listeners = [...services, ...authorities, ...services.flatMap(({ admin }) => admin ?? [])]
    const table = (entry: (host: string, target: number) => object) =>
      Object.fromEntries(listeners.map(({ address, listen }) => [`p${listen.port}`, entry(address.host, listen.port)]))
    const tcp = {
      routers: table((host, target) => ({ rule: `HostSNI(\`${host}\`)`, service: `p${target}`, tls: { passthrough: true } })),
      services: table((_, target) => ({ loadBalancer: { servers: [{ address: `127.0.0.1:${target}` }] } })),
    }
    buyer.write('routes.yaml', stringify({ tcp }))
    spawn(
      traefik(),
      [`--entrypoints.tls.address=127.0.0.1:${port}`, '--providers.file.filename=routes.yaml', '--global.checknewversion=false'],
      { cwd: buyer.folder },
    )
    // Commands would take the shortcut to a listener on their own machine.
    buyer.write('nodes.yaml', buyer.read('network.yaml'))
    buyer.write('network.yaml', buyer.read('network.yaml').replace(/listen: \S+/g, 'listen: 127.0.0.1:1'))

    const peer = start('peer0.buyer', 3_600)
    await expect.poll(() => readiness('peer0.buyer')).toMatch(/has not caught up with an orderer|no orderer of channel main/)
    await Promise.all([peer, ...[...ORDERERS, 'ca.buyer'].map((node) => start(node))])
    await buyer.heddle('chaincode deploy')
    await load.connect(buyer, `peer0.buyer.test:${port}`)
  })

  step('restart one by one without a failed submit', () =>
    load.unaffectedBy(async () => {
      for (const node of ORDERERS) {
        await nodes.stop(node)
        await load.progress()
        await start(node)
      }
    }),
  )

  step("admit members while a stranger holds hundreds of connections from the proxy's address", async () => {
    using sockets = new DisposableStack()
    for (const [node, protocol] of [
      ['orderer0', 'heddle/1'],
      ['peer0', 'h2'],
      ['ca', 'http/1.1'],
      ['orderer0-admin', 'http/1.1'],
    ] as const)
      for (let i = 0; i < 260; i++) {
        const socket = connect({
          host: '127.0.0.1',
          port,
          servername: `${node}.buyer.test`,
          ALPNProtocols: [protocol],
          rejectUnauthorized: false,
        })
        await once(
          sockets.adopt(
            socket.on('error', () => {}),
            () => socket.destroy(),
          ),
          'secureConnect',
        )
      }
    const admin = 'data/organizations/peerOrganizations/buyer/users/Admin@buyer'
    await buyer.heddle(
      `ca renew admin --url https://ca.buyer.test:${port} --identity ${admin}/msp --tls-root ${admin}/tls/ca.crt`,
    )
    await buyer.heddle('channel update --set Orderer/BatchTimeout=timeout:70ms --yes')
    await buyer.heddle('channel found second ../Buyer.json --ordering raft -o ../second.block')
    expect(await buyer.heddle('channel join ../second.block')).toMatch(/(serves it now.*){4}/s)
  })

  step('become unready on SIGTERM, and keep serving until the delay ends', async () => {
    nodes.servers.get('peer0.buyer')!.signal('SIGTERM')
    await expect.poll(() => readiness('peer0.buyer')).toContain('is stopping')
    await load.progress()
    await load.expectAt(buyer, 'peer0.buyer')
  })
})
