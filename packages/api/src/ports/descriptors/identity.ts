import type { SignaturePool } from '../crypto-provider.ts'
import type { ExternalKeys, IdentityProvider, Membership, Signer } from '../identity.ts'
import type { MessageSigner, SignatureFormat, SignatureVerifier } from '../signature-format.ts'
import { CLOSE, describePort, READ, SYNC, VERDICT } from './descriptor.ts'
import { BOOLEAN, isBoolean, isBytes, isString, objectWith, onePerItem, optional } from './result-tests.ts'

const SIGNATURE = ['return the signature as a Uint8Array', isBytes] as const
const VERDICTS = ['return one boolean for each signature', onePerItem(isBoolean, 0)] as const

export const SIGNER = describePort<Signer>({
  name: 'Signer',
  methods: ['sign'],
  properties: ['mspId', 'identity'],
  contracts: { sign: { ...READ, result: SIGNATURE } },
})

const MEMBERSHIP = describePort<Membership>({
  name: 'Membership',
  methods: ['identity', 'satisfies'],
  contracts: {
    identity: { ...VERDICT, result: ['return an Identity', objectWith({ mspId: isString, id: isString, bytes: isBytes })] },
    satisfies: { ...VERDICT, result: BOOLEAN },
    screen: VERDICT,
  },
})

// Deadlines and retries apply to the ordinary signer and verifier, on which these wait.
const MESSAGE_SIGNER = describePort<MessageSigner>({
  name: 'MessageSigner',
  methods: ['sign'],
  contracts: { sign: { result: SIGNATURE } },
})
const VERIFIER = describePort<SignatureVerifier>({
  name: 'SignatureVerifier',
  methods: ['verifyAll'],
  contracts: { verifyAll: { result: VERDICTS }, isCanonicalSignature: { ...SYNC, result: BOOLEAN } },
})
const SIGNATURE_FORMAT = describePort<SignatureFormat>({
  name: 'SignatureFormat',
  methods: ['signer', 'verifier'],
  contracts: { signer: { ...SYNC, returns: MESSAGE_SIGNER }, verifier: { ...SYNC, returns: VERIFIER } },
})

export const IDENTITY_PROVIDER = describePort<IdentityProvider & ExternalKeys>({
  name: 'IdentityProvider',
  methods: ['createMembership', 'keyOf', 'verifyAll', 'signer', 'close'],
  contracts: {
    createMembership: { ...VERDICT, returns: MEMBERSHIP },
    screenMsp: VERDICT,
    keyOf: { ...SYNC, result: ['return a PublicKey or undefined', optional(objectWith({}))] },
    verifyAll: { ...READ, result: VERDICTS },
    isCanonicalSignature: { ...SYNC, result: BOOLEAN },
    signatureFormat: { ...SYNC, returns: SIGNATURE_FORMAT },
    signer: { ...SYNC, returns: SIGNER },
    generateKey: { hasDeadline: true, result: ['return a public key or undefined', optional(isBytes)] },
    signWith: { ...READ, result: SIGNATURE },
    signWithSync: { ...SYNC, result: SIGNATURE },
    close: CLOSE,
  },
})

export const SIGNATURE_POOL = describePort<SignaturePool>({
  name: 'SignaturePool',
  methods: ['sign', 'verify', 'verifyAll', 'close'],
  contracts: {
    sign: { ...READ, result: SIGNATURE },
    verify: { ...READ, result: BOOLEAN },
    verifyAll: { ...READ, result: VERDICTS },
  },
})
