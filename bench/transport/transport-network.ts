import { MspAdmission } from '../../packages/core/src/adapters/admission/msp-admission.ts'
import { systemClock } from '../../packages/core/src/adapters/environment/clock.ts'
import { noMetrics } from '../../packages/core/src/adapters/environment/metrics.ts'
import { systemRandom } from '../../packages/core/src/adapters/environment/random.ts'
import { silentLogger } from '../../packages/core/src/adapters/environment/silent-logger.ts'
import { X509IdentityProvider } from '../../packages/core/src/adapters/identity/x509-identity-provider.ts'
import { InlineSignaturePool } from '../../packages/core/src/adapters/signature-pool/inline-signature-pool.ts'
import { serializeIdentity } from '../../packages/core/src/model/messages/identities.ts'
import { CertificateAuthority } from '../../packages/core/src/pki/ca/certificate-authority.ts'
import { mspConfig } from '../../packages/core/src/pki/ca/msp-definition.ts'
import type { Credentials } from '../../packages/core/src/ports/admission.ts'
import type { Endpoint } from '../../packages/transport-tcp/src/listener.ts'
import { TcpTransport } from '../../packages/transport-tcp/src/tcp-transport.ts'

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
