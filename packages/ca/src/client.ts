import type { IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { AuthorityAddress, AuthorityClient, RenewalRequest } from '@heddle/api/certificate-authority'
import { readAtMost } from '@heddle/api/utilities'
import { presentedCertificate, readSigningRequest, signerOfKey } from '@heddle/identity-x509'
import { CaServiceError } from './errors.ts'
import { createToken, tokenPayload } from './identity/token.ts'
import { CLIENT_MAX_RESPONSE_BYTES, CLIENT_TIMEOUT_MS } from './limits.ts'

/** An HTTPS client with which a member re-enrolls at a CA service. It also works with Fabric CA's server. */
export class AuthorityOverHttps implements AuthorityClient {
  private readonly address: AuthorityAddress

  constructor(address: AuthorityAddress) {
    this.address = address
  }

  async reenroll(renewal: RenewalRequest, signal?: AbortSignal): Promise<string> {
    const { certificate, request, purpose, hosts, replaces } = renewal
    const result = await this.post('/api/v1/reenroll', renewal, signal, {
      certificate_request: request,
      caname: this.address.name,
      ...(purpose === 'tls' ? { profile: 'tls', replaces } : {}),
      ...(hosts === undefined ? {} : { hosts }),
    })
    const encoded = (result as { Cert?: unknown } | undefined)?.Cert
    const pem = typeof encoded === 'string' ? Buffer.from(encoded, 'base64').toString('latin1') : ''
    let issued: ReturnType<typeof presentedCertificate>
    try {
      issued = presentedCertificate(pem)
    } catch (cause) {
      throw new CaServiceError('CA_SERVICE_BAD_ANSWER', `${this.name} returned no certificate`, {}, { cause })
    }
    // The TLS certificate of a node from cryptogen has the name that it requests.
    const current = presentedCertificate(certificate)
    const names = [current, readSigningRequest(request, undefined, current.keyType)].map(({ commonName }) => commonName)
    if (!names.includes(issued.commonName))
      throw new CaServiceError('CA_SERVICE_BAD_ANSWER', `${this.name} returned a certificate for '${issued.commonName}'`, {})
    return pem
  }

  private get name(): string {
    const { name, host, port } = this.address
    return `${name} (${host}:${port})`
  }

  private async post(path: string, own: RenewalRequest, signal: AbortSignal | undefined, body: object): Promise<unknown> {
    const bytes = Buffer.from(JSON.stringify(body))
    const signedRequest = { method: 'POST', uri: path, body: bytes }
    const payload = tokenPayload(own.certificate, signedRequest)
    const signature = await (own.signer?.sign(payload) ?? signerOfKey(own.privateKey)(payload))
    const authorization = createToken(own.certificate, signedRequest, () => signature)
    const { host, port, trusted } = this.address
    const timeout = AbortSignal.timeout(CLIENT_TIMEOUT_MS)
    let status: number
    let text: string
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const call = httpsRequest({
          host,
          port,
          path,
          method: 'POST',
          ca: [...trusted],
          // Used only if the CA requires mutual TLS, which an external key or one of another type cannot do.
          ...(own.signer === undefined && presentedCertificate(own.certificate).suitsTls
            ? { cert: own.certificate, key: own.privateKey }
            : {}),
          agent: false,
          headers: { authorization, 'content-type': 'application/json', 'content-length': bytes.length },
          signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
        })
        call.on('response', resolve)
        call.on('error', reject)
        call.end(bytes)
      })
      status = response.statusCode ?? 0
      text = String(await readAtMost(response, CLIENT_MAX_RESPONSE_BYTES, () => new Error('the response is too large')))
    } catch (cause) {
      const message = `${this.name} is unreachable: ${(cause as Error).message}`
      throw new CaServiceError('CA_SERVICE_UNAVAILABLE', message, { host, port }, { cause })
    }
    const { success, result, errors } = this.parse(text, status)
    if (success === true) return result
    const [first] = errors ?? []
    const message = `${this.name} responded with ${status}: ${first?.message ?? 'no reason'} (code ${first?.code ?? '?'})`
    const code = status >= 500 ? 'CA_SERVICE_UNAVAILABLE' : 'CA_SERVICE_REFUSED'
    throw new CaServiceError(code, message, { status, code: first?.code })
  }

  private parse(text: string, status: number): Envelope {
    try {
      return JSON.parse(text) as Envelope
    } catch (cause) {
      throw new CaServiceError(
        'CA_SERVICE_BAD_ANSWER',
        `${this.name} responded with ${status} and a body that is not JSON`,
        { status },
        { cause },
      )
    }
  }
}

interface Envelope {
  readonly success?: boolean
  readonly result?: unknown
  readonly errors?: readonly { readonly code?: number; readonly message?: string }[]
}
