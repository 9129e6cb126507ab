import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ConnectOptions, type ConnectTarget, connect } from '@heddle/client'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { Relay } from './relay.fixture.ts'

/** No test depends on how fast a peer answers. */
export const LONG_TIMEOUTS = { evaluate: 300_000, endorse: 300_000, submit: 300_000, commitStatus: 300_000 }

export const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes!).toString()

export const records = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, value)
    stub.setEvent('put', Buffer.from(key))
  },
  get: (stub, key = '') => stub.getState(key),
  blob: (_stub, bytes = '0') => new Uint8Array(Number(bytes)),
  refuse() {
    throw new Error('no')
  },
})

/** Starts an organization with two peers, each behind a relay. */
export async function twoPeers(
  settings: { seed?: string; channels?: Record<string, object>; storage?: { folder: string } } = {},
) {
  const stack = new AsyncDisposableStack()
  const network = stack.use(
    await createNetwork({
      organizations: [{ name: 'Org1', peers: 2 }],
      chaincodes: { records: { chaincode: records } },
      log: { level: 'silent' },
      ...settings,
    }),
  )
  const services = stack.use(await serveFabric(network, { limits: { grace: 50 } }))
  const first = stack.use(await Relay.to(services.address('peer0.org1')!))
  const second = stack.use(await Relay.to(services.address('peer1.org1')!))
  const identity = network.organization('Org1').identity('client')
  async function open(options: ConnectOptions = {}, target: ConnectTarget = [first.endpoint, second.endpoint]) {
    const gateway = stack.use(await connect(target, { identity, channel: 'main', timeouts: LONG_TIMEOUTS, ...options }))
    return { gateway, channel: gateway.channel('main'), contract: gateway.contract('records') }
  }
  const local = network.gateway('Org1').contract('records')
  return { network, services, first, second, identity, local, open, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}

/** Starts two networks from copies of one data folder. The second is like a peer that is cut off from the first. */
export async function withStuckCopy() {
  const stack = new AsyncDisposableStack()
  const folder = stack.adopt(await mkdtemp(join(tmpdir(), 'heddle-')), (path) => rm(path, { recursive: true }))
  const start = (name: string) => twoPeers({ storage: { folder: join(folder, name) } })
  await (await start('original'))[Symbol.asyncDispose]()
  await cp(join(folder, 'original'), join(folder, 'copy'), { recursive: true })
  const [peers, stuck] = [stack.use(await start('original')), stack.use(await start('copy'))]
  return { peers, stuck, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}
