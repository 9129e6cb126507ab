import type { Authority } from '../authorities.ts'
import type { Call } from './call.ts'
import type { Reply } from './reply.ts'

/** The server version reported to clients. */
const VERSION = 'heddle-0.5.0'

/** GET or POST cainfo: needs no authentication. */
export function caInfo(call: Call): Reply {
  return { status: 200, result: describe(call.authority) }
}

/** Describes a CA, also in enrollment responses. Idemix is not supported, so its keys are empty. */
export function describe({ name, certificate }: Authority) {
  return {
    CAName: name,
    CAChain: Buffer.from(certificate).toString('base64'),
    IssuerPublicKey: '',
    IssuerRevocationPublicKey: '',
    Version: VERSION,
  }
}
