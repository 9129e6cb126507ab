// A person of the importer's bank, whose key stays in this browser.
import { certificateRequest, connect, type Gateway, webCryptoSigner } from '@heddle/client'
import { get, set } from 'idb-keyval'
import { LETTERS } from '../src/client.ts'
import { EXPORTER_BANK, IMPORTER_BANK } from '../src/organizations.ts'
import { ENROLL_PATH, type Enrollment, type PhaseResult, RELAY_PATH } from '../src/web/protocol.ts'
import { type Ledger, transact } from '../src/web/transact.ts'
import { request } from './api.ts'

const BANKS = { endorsingOrganizations: [IMPORTER_BANK, EXPORTER_BANK] }
/** The page updates itself when its own peer has the block. */
const LEDGER: Ledger = { waitForBlock: async () => {}, linkTo: (id) => `/importer-bank/explorer?transaction=${id}` }

/** Returns the person's key. IndexedDB stores it without letting any script read it. */
async function keysOf(name: string): Promise<CryptoKeyPair> {
  const stored = await get<CryptoKeyPair>(name)
  const keys = stored ?? (await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign']))
  await set(name, keys)
  return keys
}

/** The certificate is requested each time, because the example's CA changes whenever its data is deleted. */
async function signIn(name: string): Promise<Gateway> {
  const keys = await keysOf(name)
  const body = JSON.stringify({ name, request: await certificateRequest(keys, name) })
  const response = await request(ENROLL_PATH, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
  const { channel, certificate } = (await response.json()) as Enrollment
  const identity = { mspId: IMPORTER_BANK, certificate, signer: webCryptoSigner(keys.privateKey) }
  return connect({ relay: RELAY_PATH }, { channel, identity })
}

/** Pays a letter in the person's name, and yields the result of each phase. */
export async function* payAs(name: string, id: string): AsyncGenerator<PhaseResult> {
  const contract = (await signIn(name)).contract(LETTERS)
  yield* transact(contract, id, contract.newProposal.pay({ id }, BANKS), LEDGER)
}
