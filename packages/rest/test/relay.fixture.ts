import { type ConnectOptions, certificateRequest, connect, type RelayTarget, webCryptoSigner } from '@heddle/client'
import { serveFabric } from '@heddle/fabric'
import { type RelayOptions, serveRelay } from '@heddle/rest'
import { createNetwork } from '@heddle/sdk'
import { counter } from './network.fixture.ts'

export const BOTH = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
const TIMEOUTS = { evaluate: 60_000, endorse: 60_000, submit: 60_000, commitStatus: 60_000 }

/** Starts a relay for the chaincodes `counter` and `silent`, in front of a network that also has `hidden`. */
export async function startRelay(upstream: 'in this process' | 'over gRPC') {
  const stack = new AsyncDisposableStack()
  const chaincode = { chaincode: counter }
  const network = stack.use(
    await createNetwork({
      organizations: ['Org1', 'Org2'],
      channels: { main: {}, other: {} },
      chaincodes: { counter: chaincode, silent: chaincode, hidden: chaincode },
      log: { level: 'silent' },
    }),
  )
  const services = upstream === 'over gRPC' ? stack.use(await serveFabric(network, { limits: { grace: 50 } })) : undefined
  const options: RelayOptions = {
    peer: services === undefined ? network.peer('peer0.org1').host : { address: services.address('peer0.org1')!, tls: false },
    channel: 'main',
    chaincodes: ['counter', 'silent'],
    events: ['counter'],
  }
  const { url } = stack.use(await serveRelay({ ...options, port: 0, origins: ['https://app.example.com'] }))

  /** Enrolls a person with a new key, and records all that the key signs. */
  async function person(name: string, target: RelayTarget = { relay: url }, more: ConnectOptions = {}) {
    const keys = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])
    const request = await certificateRequest(keys, name)
    const { certificate } = network.organization('Org1').authority.issue({ enrollmentId: name, role: 'client' }, { request })
    const signed: Uint8Array[] = []
    const sign = (message: Uint8Array) => {
      signed.push(Uint8Array.from(message))
      return webCryptoSigner(keys.privateKey).sign(message)
    }
    const identity = { mspId: 'Org1MSP', certificate, signer: { sign } }
    const gateway = stack.use(await connect(target, { channel: 'main', identity, timeouts: TIMEOUTS, ...more }))
    return { keys, certificate, signed, gateway, channel: gateway.channel('main'), contract: gateway.contract('counter') }
  }
  return { network, options, url, person, [Symbol.asyncDispose]: () => stack.disposeAsync() }
}
