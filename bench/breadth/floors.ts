import assert from 'node:assert/strict'
import { generateKeyPairSync, hash, sign, verify } from 'node:crypto'
import { ownCpuTime } from './cpu-time.ts'
import { timedBy, type Work } from './row.ts'

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const MESSAGE = Buffer.alloc(1000)
const SIGNATURE = sign('sha256', MESSAGE, privateKey)

/** Verifies signatures, and hashes bytes once. No node that checks what it handles can do less. */
export function signaturesAndHashes(signatures: number, bytes = 0): Work {
  const data = Buffer.alloc(bytes)
  return timedBy(ownCpuTime, () => {
    for (let i = 0; i < signatures; i++) assert.ok(verify('sha256', MESSAGE, publicKey, SIGNATURE))
    hash('sha256', data)
  })
}
