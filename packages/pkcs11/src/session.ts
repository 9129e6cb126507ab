import { createHash, createPublicKey, verify } from 'node:crypto'
import { encodeSignature, type KeyReference, toLowS } from '@heddle/api/identity'
import { Pkcs11Error } from './errors.ts'
import { CK, type Cryptoki, loadLibrary, reasonOf } from './library.ts'

/** The options, with files and environment variables read. */
export interface TokenAccess {
  readonly library: string
  readonly token: string
  readonly pin: string
  readonly altId: string | undefined
}

interface OpenSession {
  readonly api: Cryptoki
  readonly handle: Buffer
  readonly token: string
  readonly altId: string | undefined
  /** The handles of private keys by ID. */
  readonly keys: Map<string, Buffer>
}

/** The DER of the object identifier of P-256 (RFC 5480, 2.1.1.1). */
const P256 = Buffer.from('06082a8648ce3d030107', 'hex')
const POINT_BYTES = 65
/** r and s. */
const SIGNATURE_BYTES = 64
/** The signature of the largest curve that a token may hold, P-521. */
const MAX_SIGNATURE_BYTES = 132
/** What a key signs to show which public key it belongs to. It is no valid message of any protocol. */
const PROBE = Buffer.from('heddle pkcs11 key probe')

/** The last PIN that each token rejected. Tokens lock after a few wrong attempts, and all nodes of a process would make one. */
const rejectedPins = new Map<string, { readonly pin: string; readonly error: Pkcs11Error }>()

/** A session with a token. It opens on first use and again after a failure. The caller runs one operation at a time. */
export class Session {
  private readonly access: () => TokenAccess
  private open: OpenSession | undefined

  constructor(access: () => TokenAccess) {
    this.access = access
  }

  /** Generates a key that cannot leave the token, and returns its uncompressed point. */
  generateKey(label: string): Uint8Array {
    try {
      const { api, handle } = this.connect()
      const common = [
        { type: CK.A_TOKEN, value: true },
        { type: CK.A_LABEL, value: label },
      ]
      const { publicKey, privateKey } = api.C_GenerateKeyPair(
        handle,
        { mechanism: CK.M_EC_KEY_PAIR_GEN },
        [...common, { type: CK.A_EC_PARAMS, value: P256 }, { type: CK.A_VERIFY, value: true }],
        [
          ...common,
          ...[CK.A_PRIVATE, CK.A_SENSITIVE, CK.A_SIGN].map((type) => ({ type, value: true })),
          { type: CK.A_EXTRACTABLE, value: false },
        ],
      )
      // Most tokens wrap the point in a DER octet string.
      const point = api.C_GetAttributeValue(handle, publicKey, [{ type: CK.A_EC_POINT }])[0]!.value.subarray(-POINT_BYTES)
      for (const key of [privateKey, publicKey]) api.C_SetAttributeValue(handle, key, [{ type: CK.A_ID, value: sha256(point) }])
      return point
    } catch (error) {
      throw this.failed(`generate a key for ${label}`, error)
    }
  }

  /** Signs on a thread of Node's pool. */
  async sign(key: KeyReference, message: Uint8Array): Promise<Uint8Array> {
    try {
      const { api, handle } = this.startSigning(key)
      return toLowS(encodeSignature(await api.C_SignAsync(handle, sha256(message), Buffer.alloc(SIGNATURE_BYTES))))
    } catch (error) {
      throw this.failed(`sign for ${key.owner}`, error)
    }
  }

  signSync(key: KeyReference, message: Uint8Array): Uint8Array {
    try {
      const { api, handle } = this.startSigning(key)
      return toLowS(encodeSignature(api.C_Sign(handle, sha256(message), Buffer.alloc(SIGNATURE_BYTES))))
    } catch (error) {
      throw this.failed(`sign for ${key.owner}`, error)
    }
  }

  close(): void {
    const open = this.open
    this.open = undefined
    try {
      open?.api.C_CloseSession(open.handle)
    } catch {
      // The token has dropped the session already.
    }
  }

  private startSigning({ id, owner, publicKey }: KeyReference): OpenSession {
    const open = this.connect()
    const { api, handle, token, altId, keys } = open
    let key = keys.get(id)
    if (key === undefined) {
      key = findKeys(open, Buffer.from(id, 'hex'))[0]
      // This ID says nothing about the key, and other nodes or earlier enrollments may have used it too.
      if (altId !== undefined) key ??= findKeys(open, Buffer.from(altId)).find((each) => belongsTo(open, each, publicKey))
      if (key === undefined) {
        const hint =
          altId === undefined ? 'if Fabric used AltID for the key, set altId' : 'no key under altId matches the certificate'
        const message = `${owner} has no key file, and token '${token}' has no private key with the ID of its certificate, ${id}; ${hint}`
        throw new Pkcs11Error('PKCS11_KEY_NOT_FOUND', message, { owner, token, id })
      }
      keys.set(id, key)
    }
    api.C_SignInit(handle, { mechanism: CK.M_ECDSA }, key)
    return open
  }

  private connect(): OpenSession {
    if (this.open !== undefined) return this.open
    const { library, token, pin, altId } = this.access()
    const tokenKey = `${library}\0${token}`
    const rejected = rejectedPins.get(tokenKey)
    if (rejected?.pin === pin) throw rejected.error
    const api = loadLibrary(library)
    const handle = api.C_OpenSession(slotOf(api, token), CK.F_SERIAL_SESSION | CK.F_RW_SESSION)
    this.open = { api, handle, token, altId, keys: new Map() }
    try {
      api.C_Login(handle, CK.U_USER, pin)
    } catch (cause) {
      const reason = reasonOf(cause)
      // All sessions of a process share one login.
      if (reason === 'CKR_USER_ALREADY_LOGGED_IN') return this.open
      if (!reason.startsWith('CKR_PIN_')) throw cause
      const error = new Pkcs11Error('PKCS11_PIN_REJECTED', `token '${token}' rejected the PIN (${reason})`, { token, reason })
      rejectedPins.set(tokenKey, { pin, error })
      throw error
    }
    return this.open
  }

  /** Closes the session, whose state is unknown after a failure, and returns a typed error. */
  private failed(action: string, cause: unknown): Pkcs11Error {
    this.close()
    if (cause instanceof Pkcs11Error) return cause
    const reason = reasonOf(cause)
    return new Pkcs11Error('PKCS11_FAILED', `the token failed to ${action}: ${reason}`, { reason }, { cause })
  }
}

/** Returns the handles of the private elliptic-curve keys with a `CKA_ID`. */
function findKeys({ api, handle }: OpenSession, id: Buffer): Buffer[] {
  api.C_FindObjectsInit(handle, [
    { type: CK.A_CLASS, value: CK.O_PRIVATE_KEY },
    { type: CK.A_KEY_TYPE, value: CK.K_EC },
    { type: CK.A_ID, value: id },
  ])
  const keys: Buffer[] = []
  for (let key = api.C_FindObjects(handle, 1)[0]; key !== undefined; key = api.C_FindObjects(handle, 1)[0]) keys.push(key)
  api.C_FindObjectsFinal(handle)
  return keys
}

/** A private key object does not reveal its public key, so the test is a signature. */
function belongsTo({ api, handle }: OpenSession, privateKey: Buffer, point: Uint8Array): boolean {
  api.C_SignInit(handle, { mechanism: CK.M_ECDSA }, privateKey)
  const signature = api.C_Sign(handle, sha256(PROBE), Buffer.alloc(MAX_SIGNATURE_BYTES))
  const [x, y] = [point.subarray(1, 33), point.subarray(33)].map((each) => Buffer.from(each).toString('base64url')) as [
    string,
    string,
  ]
  const key = createPublicKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', x, y } })
  return signature.length === SIGNATURE_BYTES && verify('sha256', PROBE, { key, dsaEncoding: 'ieee-p1363' }, signature)
}

/** Slot numbers change, so a token is found by its label. */
function slotOf(api: Cryptoki, token: string): Buffer {
  const slots = api.C_GetSlotList(true).map((slot) => ({ slot, label: api.C_GetTokenInfo(slot).label.trimEnd() }))
  const found = slots.filter(({ label }) => label === token)
  if (found.length === 1) return found[0]!.slot
  const labels = slots.map(({ label }) => label).filter((label) => label !== '')
  const message = `exactly one token must have the label '${token}'; the library has: ${labels.join(', ') || 'none'}`
  throw new Pkcs11Error('PKCS11_TOKEN_NOT_FOUND', message, { token, labels })
}

function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest()
}
