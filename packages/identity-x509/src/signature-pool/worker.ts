// A worker of the signature pool. It claims jobs from the ring until STOP is set, and returns to its event loop
// only to load a provider.

import { type MessagePort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import type { CryptoProvider, PrivateKey, PublicKey } from '@heddle/api/identity'
import { BoundedMap } from '@heddle/api/internal/concurrency/bounded-map'
import { opensslCrypto } from '../crypto/openssl-crypto.ts'
import { MAX_WORKER_PUBLIC_KEYS, WAKE_MAIN_AFTER_JOBS, WORKER_SLEEP_MS, WORKER_SPINS } from './limits.ts'
import * as ring from './ring.ts'

const data = workerData as ring.ThreadData
const memory = ring.viewBuffers(data.buffers)
const { control, slots, bytes, busy } = memory
const owner = ring.State.THREAD + data.thread
const busyAt = ring.busyIndex(data.thread)
const publicKeys = new BoundedMap<number, PublicKey>(MAX_WORKER_PUBLIC_KEYS)
const privateKeys = new Map<number, PrivateKey>()
/** The private keys that have arrived, and that no job has needed yet. */
const encodedKeys = new Map<number, Uint8Array>()
const keyPort: MessagePort = data.keys
/** The start of `poolProviders`. The others double the time that a worker takes to start, and most networks never use them. */
let providers: readonly CryptoProvider[] = [opensslCrypto]

function publicKey(provider: CryptoProvider, id: number, offset: number, length: number): PublicKey {
  let key = publicKeys.get(id)
  if (key === undefined) {
    key = provider.importPublicKey(bytes.slice(offset + ring.KEY_AT, offset + ring.KEY_AT + length))
    publicKeys.set(id, key)
  }
  return key
}

function privateKey(provider: CryptoProvider, id: number): PrivateKey | undefined {
  if (privateKeys.has(id)) return privateKeys.get(id)
  while (!encodedKeys.has(id)) {
    const received = receiveMessageOnPort(keyPort) as { message: ring.KeyMessage } | undefined
    if (received === undefined) return undefined
    encodedKeys.set(received.message.id, received.message.pkcs8)
  }
  const key = provider.importPrivateKey(encodedKeys.get(id)!)
  privateKeys.set(id, key)
  encodedKeys.delete(id)
  return key
}

/** Runs the job in a slot and returns the slot's resulting state. */
function run(slot: number, provider: CryptoProvider): number {
  const at = slot * ring.SLOT_FIELDS
  const offset = slots[at + ring.Field.OFFSET]!
  const id = slots[at + ring.Field.KEY]!
  const messageAt = offset + ring.MESSAGE_AT
  const message = bytes.subarray(messageAt, messageAt + slots[at + ring.Field.LENGTH]!)
  const signatureAt = offset + ring.SIGNATURE_AT
  if (slots[at + ring.Field.KIND] === ring.SIGN) {
    const key = privateKey(provider, id)
    if (key === undefined) return ring.State.HANDED_BACK
    const start = performance.now()
    const signature = provider.sign(key, message)
    busy[busyAt] = busy[busyAt]! + (performance.now() - start) * 1e6
    bytes.set(signature, signatureAt)
    slots[at + ring.Field.SIGNATURE_LENGTH] = signature.length
    return ring.State.GOOD
  }
  const signature = bytes.subarray(signatureAt, signatureAt + slots[at + ring.Field.SIGNATURE_LENGTH]!)
  const key = publicKey(provider, id, offset, slots[at + ring.Field.KEY_LENGTH]!)
  const start = performance.now()
  const verdict = provider.verify(key, message, signature)
  busy[busyAt] = busy[busyAt]! + (performance.now() - start) * 1e6
  return verdict ? ring.State.GOOD : ring.State.BAD
}

function wakeMain(): void {
  Atomics.add(control, ring.WAKE, 1)
  Atomics.notify(control, ring.WAKE)
}

let unreported = 0
let spins = 0
while (Atomics.load(control, ring.STOP) === 0) {
  const tail = Atomics.load(control, ring.TAIL)
  const slot = ring.claim(memory, owner)
  if (slot >= 0) {
    const provider = providers[slots[slot * ring.SLOT_FIELDS + ring.Field.PROVIDER]!]
    let outcome: number
    try {
      outcome = provider === undefined ? ring.State.HANDED_BACK : run(slot, provider)
    } catch {
      outcome = ring.State.HANDED_BACK
    }
    Atomics.store(slots, slot * ring.SLOT_FIELDS + ring.Field.STATE, outcome)
    spins = 0
    if (++unreported >= WAKE_MAIN_AFTER_JOBS || provider === undefined) {
      unreported = 0
      wakeMain()
    }
    if (provider === undefined) providers = (await import('../crypto/providers.ts')).poolProviders
    continue
  }
  if (unreported > 0) {
    unreported = 0
    wakeMain()
  }
  if (spins++ < WORKER_SPINS) continue
  Atomics.add(control, ring.SLEEPERS, 1)
  Atomics.wait(control, ring.TAIL, tail, WORKER_SLEEP_MS)
  Atomics.sub(control, ring.SLEEPERS, 1)
}
keyPort.close()
