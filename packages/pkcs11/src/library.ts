import { createRequire } from 'node:module'
import { Pkcs11Error } from './errors.ts'

/** The constants that this package uses (PKCS#11 2.40, pkcs11t.h). */
export const CK = {
  F_OS_LOCKING_OK: 0x2,
  F_RW_SESSION: 0x2,
  F_SERIAL_SESSION: 0x4,
  U_USER: 1,
  O_PRIVATE_KEY: 3,
  K_EC: 3,
  A_CLASS: 0x0,
  A_TOKEN: 0x1,
  A_PRIVATE: 0x2,
  A_LABEL: 0x3,
  A_KEY_TYPE: 0x100,
  A_ID: 0x102,
  A_SENSITIVE: 0x103,
  A_SIGN: 0x108,
  A_VERIFY: 0x10a,
  A_EXTRACTABLE: 0x162,
  A_EC_PARAMS: 0x180,
  A_EC_POINT: 0x181,
  M_EC_KEY_PAIR_GEN: 0x1040,
  M_ECDSA: 0x1041,
} as const

type Template = { type: number; value?: number | boolean | string | Buffer }[]

/** The functions of pkcs11js that this package calls. They are declared here so that the build does not need that optional package. */
export interface Cryptoki {
  load(path: string): void
  C_Initialize(options: { flags: number }): void
  C_GetSlotList(hasToken: boolean): Buffer[]
  C_GetTokenInfo(slot: Buffer): { label: string }
  C_OpenSession(slot: Buffer, flags: number): Buffer
  C_CloseSession(session: Buffer): void
  C_Login(session: Buffer, user: number, pin: string): void
  C_FindObjectsInit(session: Buffer, template: Template): void
  C_FindObjects(session: Buffer, count: number): Buffer[]
  C_FindObjectsFinal(session: Buffer): void
  C_GenerateKeyPair(
    session: Buffer,
    mechanism: { mechanism: number },
    publicKey: Template,
    privateKey: Template,
  ): { publicKey: Buffer; privateKey: Buffer }
  C_GetAttributeValue(session: Buffer, object: Buffer, template: Template): { value: Buffer }[]
  C_SetAttributeValue(session: Buffer, object: Buffer, template: Template): void
  C_SignInit(session: Buffer, mechanism: { mechanism: number }, key: Buffer): void
  C_Sign(session: Buffer, digest: Buffer, output: Buffer): Buffer
  C_SignAsync(session: Buffer, digest: Buffer, output: Buffer): Promise<Buffer>
}

/** Returns the name of the return value in an error of pkcs11js, such as `CKR_PIN_INCORRECT`, or else the first line of its message. */
export function reasonOf(error: unknown): string {
  return String((error as Error).message).split('\n')[0]!
}

/** By path. A library is initialized once per process, however many nodes use it. */
const libraries = new Map<string, Cryptoki>()

/**
 * Loads and initializes a library, which stays loaded until the process exits.
 *
 * @throws Pkcs11Error PKCS11_LIBRARY_UNUSABLE
 */
export function loadLibrary(path: string): Cryptoki {
  let library = libraries.get(path)
  if (library !== undefined) return library
  let step = 'the package pkcs11js, which needs a C++ compiler when it is installed,'
  try {
    const { PKCS11 } = createRequire(import.meta.url)('pkcs11js') as { PKCS11: new () => Cryptoki }
    step = `the PKCS#11 library ${path}`
    library = new PKCS11()
    library.load(path)
    library.C_Initialize({ flags: CK.F_OS_LOCKING_OK })
  } catch (cause) {
    // Other code in the process, such as a Fabric client, may use the library too.
    if (library === undefined || reasonOf(cause) !== 'CKR_CRYPTOKI_ALREADY_INITIALIZED')
      throw new Pkcs11Error('PKCS11_LIBRARY_UNUSABLE', `${step} cannot be loaded: ${reasonOf(cause)}`, { path }, { cause })
  }
  libraries.set(path, library)
  return library
}
