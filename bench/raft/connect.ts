import { noMetrics, silentLogger, systemRandom } from '@heddle/api/utilities'
import { X509IdentityProvider } from '@heddle/identity-x509'
import { serializeIdentity, systemClock } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { createSignaturePool, MspAdmission } from '@heddle/sdk/testing'
import { TcpTransport } from '@heddle/transport-tcp'
import type { ClusterPlan, Credentials } from './cluster-plan.ts'

/** Creates a transport with mutual TLS on MSP certificates. Without a port it only makes outgoing calls. */
export function connect(plan: ClusterPlan, self: string, credentials: Credentials, port?: number) {
  const pool = createSignaturePool()
  const provider = new X509IdentityProvider(pool)
  const base = provider.createMembership(Object.entries(plan.roots).map(([mspId, root]) => mspConfig({ mspId, roots: [root] })))
  const addresses = new Map(plan.orderers.map(({ name, port: at }) => [name, { host: '127.0.0.1', port: at }]))
  const mspIds = new Map(plan.orderers.map(({ name, mspId }) => [name, mspId]))
  const admission = new MspAdmission({
    clock: systemClock,
    base,
    nodes: (name) => {
      const mspId = mspIds.get(name)
      return mspId === undefined ? [] : [{ name, mspId, role: 'orderer' }]
    },
  })
  const identity = serializeIdentity(credentials.mspId, credentials.certificate)
  const transport = new TcpTransport({
    self,
    identity,
    credentials: { certificates: credentials.certificate, privateKey: credentials.privateKey },
    ...(port === undefined ? {} : { listen: { host: '127.0.0.1', port } }),
    addressesOf: (name) => [addresses.get(name) ?? []].flat(),
    admission,
    clock: systemClock,
    random: systemRandom(),
    metrics: noMetrics,
    logger: silentLogger,
  })
  return { transport, provider, pool, identity }
}
