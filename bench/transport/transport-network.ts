import type { Credentials } from '@heddle/api/transport'
import { noMetrics, silentLogger, systemClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, X509IdentityProvider } from '@heddle/identity-x509'
import { serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { InlineSignaturePool, MspAdmission } from '@heddle/sdk/testing'
import { TcpTransport } from '@heddle/transport-tcp'
import type { Endpoint } from '../../packages/transport-tcp/src/listener.ts'

const MSP = 'Org1MSP'

/** The certificates and keys that two processes share to form one network. */
export interface NetworkRecord {
  readonly root: string
  readonly nodes: Readonly<Record<string, Credentials>>
}

/** Two nodes, `a` and `b`, with certificates from the same CA. */
export class BenchNetwork {
  readonly record: NetworkRecord
  readonly addresses = new Map<string, Endpoint>()

  constructor(record: NetworkRecord = BenchNetwork.create()) {
    this.record = record
  }

  static create(): NetworkRecord {
    const authority = CertificateAuthority.createRoot({ commonName: 'ca' }, { clock: systemClock, random: systemRandom() })
    const enroll = (name: string): Credentials => {
      const { certificate, privateKey } = authority.issue({ enrollmentId: name, role: 'peer' })
      return { certificates: certificate, privateKey: privateKey! }
    }
    return { root: authority.certificate, nodes: { a: enroll('a'), b: enroll('b') } }
  }

  credentials(name: string): Credentials {
    return this.record.nodes[name]!
  }

  transport(self: string, listen?: Endpoint): TcpTransport {
    const provider = new X509IdentityProvider(new InlineSignaturePool())
    const base = provider.createMembership([mspConfig({ mspId: MSP, roots: [this.record.root] })])
    const credentials = this.credentials(self)
    return new TcpTransport({
      self,
      identity: serializeIdentity(MSP, credentials.certificates),
      credentials,
      ...(listen === undefined ? {} : { listen }),
      addressesOf: (name) => [this.addresses.get(name) ?? []].flat(),
      admission: new MspAdmission({ clock: systemClock, base, nodes: (name) => [{ name, mspId: MSP, role: 'peer' }] }),
      clock: systemClock,
      random: systemRandom(),
      metrics: noMetrics,
      logger: silentLogger,
    })
  }
}
