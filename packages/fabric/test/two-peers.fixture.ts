import { serveFabric } from '@heddle/fabric'
import { type ConnectOptions, type ConnectTarget, connect } from '@heddle/fabric/client'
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
export async function twoPeers(settings: { readonly seed?: string; readonly channels?: Record<string, object> } = {}) {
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
