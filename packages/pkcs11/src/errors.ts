import { errorFamily } from '@heddle/api/utilities'

/** Errors of a PKCS#11 token. */
export class Pkcs11Error extends errorFamily('Pkcs11Error', {
  PKCS11_OPTIONS_WRONG: { duty: 'fix-config', meaning: 'A file or environment variable that an option names cannot be read.' },
  PKCS11_LIBRARY_UNUSABLE: {
    duty: 'fix-config',
    meaning: "The HSM's library or the package pkcs11js could not be loaded. Check the path, and install with a C++ compiler.",
  },
  PKCS11_TOKEN_NOT_FOUND: {
    duty: 'fix-config',
    meaning: 'No token, or more than one, has the configured label. The message lists the labels.',
  },
  PKCS11_PIN_REJECTED: {
    duty: 'fix-config',
    meaning:
      'The PIN is wrong, expired or locked. The process does not try the same PIN again, so that it cannot lock the token.',
  },
  PKCS11_KEY_NOT_FOUND: {
    duty: 'fix-config',
    meaning:
      'A node or CA has no key file, and the token has no private key with the ID of its certificate, nor a matching one under altId.',
  },
  PKCS11_FAILED: { duty: 'retry', meaning: 'The token failed an operation. The next attempt opens a new session.' },
}) {}
