import { errorFamily } from './errors.ts'

/** An error in a key or an encoding. A signature that fails verification is a result, not an error. */
export class CryptoError extends errorFamily('CryptoError', {
  CRYPTO_BAD_KEY: {
    duty: 'fix-input',
    meaning:
      'The key is of an unsupported type, has the wrong length or encoding, is off the curve, is at infinity, or is out of range.',
  },
  CRYPTO_BAD_DER: { duty: 'fix-input', meaning: 'The bytes are not the expected DER structure.' },
  CRYPTO_BAD_PEM: { duty: 'fix-input', meaning: 'The text contains no PEM block of the expected type.' },
  CRYPTO_FOREIGN_KEY: {
    duty: 'fix-config',
    meaning: 'A key of one crypto provider was passed to another. Import it into that provider first.',
  },
  CRYPTO_UNKNOWN_PROVIDER: {
    duty: 'fix-config',
    meaning: 'There is no crypto provider with this name. Use auto, openssl or noble.',
  },
}) {}
