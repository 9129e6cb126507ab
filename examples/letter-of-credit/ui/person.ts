// A person of the importer's bank, whose key stays in this browser.
import { certificateRequest, connect, type Gateway, webCryptoSigner } from '@heddle/client'
import { get, set } from 'idb-keyval'
import { LETTERS } from '../src/client.ts'
import { EXPORTER_BANK, IMPORTER_BANK } from '../src/organizations.ts'
import { ENROLL_PATH, type Enrollment, RELAY_PATH } from '../src/web/protocol.ts'

const BANKS = { endorsingOrganizations: [IMPORTER_BANK, EXPORTER_BANK] }

/** Returns the person's key. IndexedDB stores it without letting any script read it. */
async function keysOf(name: string): Promise<CryptoKeyPair> {
  const stored = await get<CryptoKeyPair>(name)
  const keys = stored ?? (await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign']))
  await set(name, keys)
  return keys
}

/** The certificate is requested each time, because the example's CA changes whenever its data is deleted. */
async function signIn(name: string): Promise<{ gateway: Gateway; channel: string }> {
  const keys = await keysOf(name)
  const body = JSON.stringify({ name, request: await certificateRequest(keys, name) })
  const response = await fetch(ENROLL_PATH, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
  if (!response.ok) throw new Error(`The bank did not certify the key: ${(await response.json()).detail}`)
  const { channel, certificate } = (await response.json()) as Enrollment
  const identity = { mspId: IMPORTER_BANK, certificate, signer: webCryptoSigner(keys.privateKey) }
  return { channel, gateway: await connect({ relay: RELAY_PATH }, { channel, identity }) }
}

/**
 * Pays a letter in the person's name.
 *
 * @returns a function that gets the receipt, which both banks sign
 */
export async function payAs(name: string, id: string): Promise<() => Promise<Uint8Array>> {
  const { gateway, channel } = await signIn(name)
  const submitted = await gateway.contract(LETTERS).submitAsync.pay({ id }, BANKS)
  const { successful, status, transactionId } = await submitted.getStatus()
  if (!successful) throw new Error(`The payment is invalid (${status}), and has changed nothing.`)
  return () => gateway.channel(channel).receipt(transactionId, BANKS)
}
