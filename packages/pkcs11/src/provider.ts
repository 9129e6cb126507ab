import type { KeyReference, PluginContext } from '@heddle/api/identity'
import { ConnectionOptionReader, Mutex } from '@heddle/api/utilities'
import { X509IdentityProvider } from '@heddle/identity-x509'
import { Pkcs11Error } from './errors.ts'
import type { Pkcs11Options } from './options.ts'
import { Session, type TokenAccess } from './session.ts'

/** The concurrent signatures of a node. They share Node's four libuv threads with disk I/O. */
const SESSIONS = 2

/** The X.509 identity provider, with external keys in a PKCS#11 token. */
export class Pkcs11Provider extends X509IdentityProvider {
  private readonly generateFor: readonly string[] | undefined
  /** For synchronous operations, which cannot overlap. */
  private readonly session: Session
  private readonly sessions: readonly { readonly session: Session; readonly mutex: Mutex }[]
  private next = 0
  private isClosed = false

  constructor({ signatures, base }: PluginContext, options: Pkcs11Options) {
    super(signatures)
    const reader = new ConnectionOptionReader(base, (message) => new Pkcs11Error('PKCS11_OPTIONS_WRONG', `identity: ${message}`))
    const read = (name: 'library' | 'token' | 'pin'): string => reader.secret(options[name], name)()
    const access = (): TokenAccess => {
      if (this.isClosed) throw new Error('the provider is closed')
      const altId = options.altId === undefined ? undefined : reader.secret(options.altId, 'altId')()
      return { library: read('library'), token: read('token'), pin: read('pin'), altId }
    }
    this.generateFor = options.generateFor
    this.session = new Session(access)
    this.sessions = Array.from({ length: SESSIONS }, () => ({ session: new Session(access), mutex: new Mutex() }))
  }

  generateKey(owner: string): Uint8Array | undefined {
    return this.generateFor?.includes(owner) === false ? undefined : this.session.generateKey(owner)
  }

  signWith(key: KeyReference, message: Uint8Array): Promise<Uint8Array> {
    const { session, mutex } = this.sessions[this.next++ % SESSIONS]!
    return mutex.run(() => session.sign(key, message))
  }

  signWithSync(key: KeyReference, message: Uint8Array): Uint8Array {
    return this.session.signSync(key, message)
  }

  override async close(): Promise<void> {
    await Promise.all(this.sessions.map(({ mutex }) => mutex.idle()))
    this.isClosed = true
    this.session.close()
    await Promise.all(this.sessions.map(({ session, mutex }) => mutex.run(() => session.close())))
    await super.close()
  }
}
