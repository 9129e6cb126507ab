import { createPublicKey, verify as opensslVerify } from 'node:crypto'
import type { StateWrite } from '@heddle/api/state-db'
import { describe, expect, it } from 'vitest'
import { encodeSpki } from '../../api/src/model/p256.ts'
import type { ChaincodeInstance, ChaincodeRuntime } from '../../api/src/ports/chaincode.ts'
import type { CryptoProvider, SignaturePool } from '../../api/src/ports/crypto-provider.ts'
import type { Dissemination, PeerChannelHost } from '../../api/src/ports/dissemination.ts'
import type { IdentityProvider, Membership } from '../../api/src/ports/identity.ts'
import type { StateDB } from '../../api/src/ports/state-db.ts'
import { InlineRuntime } from '../../chaincode-node/src/runtimes/inline/inline-runtime.ts'
import { DeliverDissemination } from '../../core/src/deliver/peer/deliver-dissemination.ts'
import { opensslCrypto } from '../../identity-x509/src/crypto/openssl-crypto.ts'
import { InlineSignaturePool } from '../../identity-x509/src/signature-pool/inline-signature-pool.ts'
import { MemoryStateDB } from '../../storage/src/state-db/memory/memory-state-db.ts'
import { chaincodeRuntimeConformance } from '../src/chaincode-runtime-conformance/suite.ts'
import { signaturePoolConformance } from '../src/crypto-conformance/signature-pool.ts'
import { cryptoConformance } from '../src/crypto-conformance/suite.ts'
import { disseminationConformance } from '../src/dissemination-conformance/suite.ts'
import { identityConformance } from '../src/identity-conformance/suite.ts'
import { stateDbConformance } from '../src/state-db-conformance/suite.ts'
import { registerSuite, type TestApi } from '../src/test-api.ts'
import { collector, like } from './collect.fixture.ts'
import { testSuiteDetects } from './suite-mutants.fixture.ts'
import { x509Subject } from './x509-identity.fixture.ts'

testSuiteDetects<CryptoProvider>(
  'crypto providers',
  (api, broken) => cryptoConformance(api, { name: 'mutant', create: () => broken(opensslCrypto) }),
  [
    [
      'accepts a high s and lax DER, as OpenSSL does',
      /rejects an r or/,
      (good) => {
        const handles = new Map<string, ReturnType<typeof createPublicKey>>()
        return like(good, {
          verify(key, message, signature) {
            const id = Buffer.from(key.raw).toString('hex')
            const handle =
              handles.get(id) ?? createPublicKey({ key: Buffer.from(encodeSpki(key.raw)), format: 'der', type: 'spki' })
            handles.set(id, handle)
            return opensslVerify('sha256', message, handle, signature)
          },
        })
      },
    ],
    [
      'ignores bytes after the signature',
      /rejects every encoding other/,
      (good) =>
        like(good, {
          verify: (key, message, signature) => good.verify(key, message, signature.subarray(0, (signature[1] ?? 0) + 2)),
        }),
    ],
    [
      'throws instead of returning false',
      /./,
      (good) =>
        like(good, {
          verify(key, message, signature) {
            if (signature.length === 0) throw new Error('no signature')
            return good.verify(key, message, signature)
          },
        }),
    ],
    ['accepts everything', /rejects every encoding other/, (good) => like(good, { verify: () => true })],
    ['rejects everything', /accepts valid signatures, including/, (good) => like(good, { verify: () => false })],
    [
      'does not check points',
      /a point that is off the curve/,
      (good) =>
        like(good, {
          importPublicKey: (point) => (point.length === 65 ? { provider: 'openssl', raw: point } : good.importPublicKey(point)),
        }),
    ],
    [
      'retains its input buffer',
      /copies a key out/,
      (good) => like(good, { importPublicKey: (point) => like(good.importPublicKey(point), { raw: point }) }),
    ],
    [
      'appends bytes to signatures',
      /creates valid signatures in strict/,
      (good) => like(good, { sign: (key, message) => Uint8Array.of(...good.sign(key, message), 0) }),
    ],
    [
      'always generates the same key',
      /generates distinct keys with 65-byte/,
      (good) => {
        const key = good.generateKeyPair()
        return like(good, { generateKeyPair: () => key })
      },
    ],
  ],
)

testSuiteDetects<SignaturePool>(
  'signature pools',
  (api, broken, timeoutMs) =>
    signaturePoolConformance(api, {
      name: 'mutant',
      timeoutMs,
      create() {
        const pool = new InlineSignaturePool()
        return { pool: broken(pool), crypto: opensslCrypto, dispose: () => pool.close() }
      },
    }),
  [
    [
      'returns results in reverse order',
      /returns results in the order/,
      (good) => like(good, { verifyAll: async (jobs) => [...(await good.verifyAll(jobs))].reverse() }),
    ],
    [
      'returns a result for the first job only',
      /keeps concurrent jobs of several/,
      (good) => like(good, { verifyAll: async (jobs) => await good.verifyAll(jobs.slice(0, 1)) }),
    ],
    [
      'lets one bad signature spoil the rest',
      /a malformed signature does/,
      (good) =>
        like(good, {
          verifyAll: async (jobs) => {
            const verdicts = await good.verifyAll(jobs)
            return verdicts.includes(false) ? verdicts.map(() => false) : verdicts
          },
        }),
    ],
    [
      'counts nothing',
      /counts each operation once/,
      (good) => like(good, { work: { signatures: 0, verifications: 0, busyNanoseconds: 0 } }),
    ],
    [
      'signs something else',
      /creates valid signatures under/,
      (good) => like(good, { sign: (key) => good.sign(key, Uint8Array.of(0)) }),
    ],
  ],
)

const membershipLike = (good: IdentityProvider, change: (membership: Membership) => Partial<Membership>): IdentityProvider =>
  like(good, {
    createMembership(configs) {
      const membership = good.createMembership(configs)
      return like(membership, change(membership))
    },
  })

testSuiteDetects<IdentityProvider>(
  'identity providers',
  (api, broken) =>
    identityConformance(api, {
      name: 'mutant',
      create() {
        const subject = x509Subject()
        return { ...subject, provider: broken(subject.provider) }
      },
    }),
  [
    [
      'accepts every signature',
      /rejects signatures over other/,
      (good) => like(good, { verifyAll: (items) => items.map(() => true) }),
    ],
    [
      'accepts padded signatures as canonical',
      /a signature is canonical/,
      (good) => like(good, { isCanonicalSignature: () => true }),
    ],
    ['declares too small a size', /no signature is longer/, (good) => like(good, { maxSignatureBytes: 64 })],
    ['refuses no MSP for its cost', /refuses an MSP with 30 roots/, (good) => like(good, { screenMsp() {} })],
    ['grants every role', /a role principal matches/, (good) => membershipLike(good, () => ({ satisfies: () => true }))],
    ['grants no role', /a role principal matches/, (good) => membershipLike(good, () => ({ satisfies: () => false }))],
    [
      'throws for a malformed principal',
      /a malformed principal matches/,
      (good) =>
        membershipLike(good, (membership) => ({
          satisfies(identity, principal) {
            if (principal.principalClassification > 4) throw new Error('unknown principal')
            return membership.satisfies(identity, principal)
          },
        })),
    ],
    [
      "uses the MSP ID as the identity's ID",
      /gives each identity a stable/,
      (good) =>
        membershipLike(good, (membership) => ({
          identity(bytes) {
            const identity = membership.identity(bytes)
            return like(identity, { id: identity.mspId })
          },
        })),
    ],
    [
      'keeps members of an earlier configuration',
      /creating a membership does/,
      (good) => {
        let first: Membership | undefined
        return like(good, {
          createMembership(configs) {
            first ??= good.createMembership(configs)
            return first
          },
        })
      },
    ],
    [
      'returns keys for malformed identities',
      /rejects a malformed identity/,
      (good) => {
        const key = opensslCrypto.generateKeyPair().publicKey
        return like(good, { keyOf: (bytes) => good.keyOf(bytes) ?? key })
      },
    ],
    [
      'accepts revoked members',
      /rejects each untrusted identity/,
      (good) =>
        membershipLike(good, (membership) => ({
          identity(bytes) {
            try {
              return membership.identity(bytes)
            } catch (error) {
              if ((error as { code?: string }).code === 'IDENTITY_REVOKED') return { mspId: 'Org1MSP' } as never
              throw error
            }
          },
        })),
    ],
  ],
)

const instanceLike = (
  good: ChaincodeRuntime,
  change: (instance: ChaincodeInstance) => Partial<ChaincodeInstance>,
): ChaincodeRuntime =>
  like(good, {
    async load(name, source) {
      const instance = await good.load(name, source)
      return like(instance, change(instance))
    },
  })

testSuiteDetects<ChaincodeRuntime>(
  'chaincode runtimes',
  (api, broken, timeoutMs) =>
    chaincodeRuntimeConformance(api, {
      name: 'mutant',
      isolated: false,
      timeoutMs,
      create() {
        const runtime = new InlineRuntime('Org1MSP')
        return { runtime: broken(runtime), dispose: () => runtime.stop() }
      },
    }),
  [
    [
      'rejects with what chaincode throws',
      /turns a throw or/,
      (good) =>
        instanceLike(good, (instance) => ({
          async invoke(invocation, ledger, signal) {
            const response = await instance.invoke(invocation, ledger, signal)
            if (response.status === 500) throw new Error(response.message)
            return response
          },
        })),
    ],
    [
      'accepts invalid return values',
      /rejects an invalid return/,
      (good) =>
        instanceLike(good, (instance) => ({
          invoke: async (invocation, ledger, signal) => {
            try {
              return await instance.invoke(invocation, ledger, signal)
            } catch {
              return { status: 200, message: '', payload: new Uint8Array(0) }
            }
          },
        })),
    ],
    [
      'runs invocations serially',
      /concurrent invocations/,
      (good) =>
        instanceLike(good, (instance) => {
          let last: Promise<unknown> = Promise.resolve()
          return {
            invoke(invocation, ledger, signal) {
              const answer = last.then(() => instance.invoke(invocation, ledger, signal))
              last = answer.catch(() => {})
              return answer
            },
          }
        }),
    ],
    [
      'loses the codes of errors',
      /delivers a ledger error/,
      (good) =>
        instanceLike(good, (instance) => ({
          invoke: (invocation, ledger, signal) =>
            instance.invoke(
              invocation,
              like(ledger, {
                async getState(key) {
                  try {
                    return await ledger.getState(key)
                  } catch (error) {
                    throw new Error((error as Error).message)
                  }
                },
              }),
              signal,
            ),
        })),
    ],
    [
      'reads only the first page of a range',
      /reads a range to its end/,
      (good) =>
        instanceLike(good, (instance) => ({
          invoke: (invocation, ledger, signal) =>
            instance.invoke(
              invocation,
              like(ledger, {
                getStateByRange: async (start, end, page) => ({
                  ...(await ledger.getStateByRange(start, end, page)),
                  cursor: undefined,
                }),
              }),
              signal,
            ),
        })),
    ],
    [
      'never closes queries',
      /closed early/,
      (good) =>
        instanceLike(good, (instance) => ({
          invoke: (invocation, ledger, signal) => instance.invoke(invocation, like(ledger, { queryClose: () => {} }), signal),
        })),
    ],
    [
      'shares one instance',
      /creates a separate instance/,
      (good) => {
        let first: Promise<ChaincodeInstance> | undefined
        return like(good, { load: (name, source) => (first ??= good.load(name, source)) })
      },
    ],
    ['keeps running after stop', /rejects invocations after stop/, (good) => like(good, { stop: async () => {} })],
  ],
)

const hostLike = (good: Dissemination, change: (host: PeerChannelHost) => Partial<PeerChannelHost>): Dissemination =>
  like(good, { join: (host) => good.join(like(host, change(host))) })

testSuiteDetects<Dissemination>(
  'dissemination',
  (api, broken, timeoutMs) =>
    disseminationConformance(api, {
      name: 'mutant',
      timeoutMs,
      create() {
        const dissemination = new DeliverDissemination()
        return { dissemination: broken(dissemination), dispose: () => dissemination.stop() }
      },
    }),
  [
    [
      'starts at the genesis block',
      /resumes at the peer's height|resumes at the peer's height when a channel/,
      (good) => {
        let asked = false
        return hostLike(good, (host) => ({
          orderers: () =>
            host.orderers().map((orderer) =>
              like(orderer, {
                deliver(from, signal) {
                  const first = asked ? from : 0
                  asked = true
                  return orderer.deliver(first, signal)
                },
              }),
            ),
        }))
      },
    ],
    [
      'ignores backpressure',
      /respects the peer's backpressure/,
      (good) =>
        hostLike(good, (host) => ({
          receive: async (block, from) => {
            void host.receive(block, from)
            return 'accepted'
          },
        })),
    ],
    [
      'stays with the first orderer',
      /fails over when an orderer/,
      (good) => hostLike(good, (host) => ({ orderers: () => host.orderers().slice(0, 1) })),
    ],
    [
      'caches the initial orderers',
      /uses the orderers of the current/,
      (good) =>
        hostLike(good, (host) => {
          const first = [...host.orderers()]
          return { orderers: () => first }
        }),
    ],
    [
      'does not log rejected blocks',
      /logs a block that the peer/,
      (good) =>
        hostLike(good, (host) => {
          const quiet = { ...host.environment.logger, warn: () => {}, error: () => {}, child: () => quiet }
          return { environment: like(host.environment, { logger: quiet }) }
        }),
    ],
    ['does not close its streams', /leave closes the stream/, (good) => like(good, { leave: async () => {} })],
    ['keeps running after stop', /stop closes all streams/, (good) => like(good, { stop: async () => {} })],
    [
      'never pauses',
      /backs off and retries/,
      (good) =>
        hostLike(good, (host) => {
          const clock = like(host.environment.clock, {
            setTimer(_delay, task) {
              const timer = setImmediate(task)
              return { cancel: () => clearImmediate(timer) }
            },
          })
          return { environment: like(host.environment, { clock }) }
        }),
    ],
  ],
)

function rewriting(rewrite: (write: StateWrite) => StateWrite): (good: StateDB) => StateDB {
  return (good) => like(good, { commit: (writes, height) => good.commit(writes.map(rewrite), height) })
}

testSuiteDetects<StateDB>(
  'state databases',
  (api, broken) =>
    stateDbConformance(api, {
      name: 'mutant',
      async create() {
        const db = new MemoryStateDB()
        await db.open()
        return { db: broken(db), dispose: () => db.close() }
      },
    }),
  [
    ['forgets its save point', /./, (good) => like(good, { savePoint: () => undefined })],
    [
      'refuses a leading underscore',
      /reserve or refuse/,
      rewriting((write) => (write.key[0] === '_' ? expect.unreachable() : write)),
    ],
    ['truncates keys', /differ only at the end/, rewriting((write) => ({ ...write, key: write.key.slice(0, 65_535) }))],
    [
      'truncates namespaces',
      /namespaces that are long/,
      rewriting((write) => ({ ...write, namespace: write.namespace.slice(0, 238) })),
    ],
    ['limits values to 8 MB', /9 MB/, rewriting((write) => ({ ...write, value: write.value?.subarray(0, 8_000_000) }))],
    [
      'normalizes numbers in JSON',
      /JSON byte for byte/,
      rewriting((write) => ({
        ...write,
        value: write.value && Buffer.from(Buffer.from(write.value).toString().replace('1.10', '1.1')),
      })),
    ],
    [
      'leaves deleted keys',
      /deletion/,
      (good) =>
        like(good, {
          commit: (writes, height) =>
            good.commit(
              writes.filter(({ value }) => value !== undefined),
              height,
            ),
        }),
    ],
    [
      'includes the end key in ranges',
      /a range includes its start/,
      (good) => like(good, { range: (namespace, start, end) => good.range(namespace, start, end === '' ? '' : `${end}\u0000`) }),
    ],
    [
      'mixes namespaces',
      /keeps namespaces separate, whatever/,
      (good) => like(good, { get: (_namespace, key) => good.get('a', key) }),
    ],
    [
      'returns getMany results in the wrong order',
      /getMany/,
      (good) => like(good, { getMany: async (namespace, keys) => [...(await good.getMany(namespace, keys))].reverse() }),
    ],
  ],
)

describe('skips', () => {
  const suite = { name: 'suite', rules: { rule: () => {} }, create: () => 1, dispose: () => {} }

  it('rejects a skip that matches no test', () => {
    const skips = [{ test: 'no such rule', reason: 'none' }]
    expect(() => registerSuite(collector().api, suite, { skips })).toThrow(/cannot skip unknown test/)
  })

  it('keeps a skipped test in the report with its reason', () => {
    const names: string[] = []
    const skip = (name: string): void => void names.push(name)
    const api: TestApi = { describe: (_name, body) => body(), it: Object.assign(() => expect.unreachable(), { skip }) }
    registerSuite(api, suite, { skips: [{ test: 'rule', reason: 'it has no clock' }] })
    expect(names).toEqual(['rule (not tested: it has no clock)'])
  })
})
