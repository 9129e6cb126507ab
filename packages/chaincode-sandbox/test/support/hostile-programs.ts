import { FakeLedger } from './sandbox-fixture.ts'

/** Returns the ledger that the programs expect. */
export const hostileLedger = (): FakeLedger => new FakeLedger({ large: 'x'.repeat(2 ** 20) })

/** Bodies of async functions that try to exhaust the peer, each with the limit that must end it. */
export const HOSTILE_PROGRAMS: Readonly<Record<string, readonly [limit: 'fuel' | 'memory' | 'depth', code: string]>> = {
  'an endless loop': ['fuel', 'for (;;);'],
  'a loop that catches everything': ['fuel', 'for (;;) try { for (;;); } catch {} finally { continue }'],
  'loops in promise executors': ['fuel', 'for (;;) new Promise(() => { for (;;); })'],
  'an endless chain of promises': ['fuel', 'for (;;) await 0'],
  'an endless chain of timers': ['fuel', 'const again = () => setTimeout(again, 1e9); again(); await new Promise(() => {})'],
  'a loop that starts after the response': ['fuel', '(async () => { for (let i = 0; i < 99; i++) await 0; for (;;); })()'],
  'a backtracking regular expression': ['fuel', "/(a+)+$/.test('a'.repeat(60) + 'b')"],
  'a quadratic indexOf': ['fuel', "'a'.repeat(2e6).indexOf('a'.repeat(1e6) + 'b')"],
  'reversing a huge array-like': ['fuel', 'Array.prototype.reverse.call({ length: 2 ** 50 })'],
  'BigInt arithmetic': ['fuel', 'for (;;) (7n ** 300000n).toString()'],
  'filling a large buffer': ['fuel', 'const a = new Uint8Array(2e7); for (;;) a.fill(1)'],
  'copying a large buffer': ['fuel', 'const a = new Uint8Array(2e7); for (;;) a.slice()'],
  'recursion that catches its stack overflow': ['fuel', 'const f = () => { try { f() } catch { f() } }; f()'],
  'hashing in the host': ['fuel', "const a = Buffer.alloc(1e6); for (;;) require('crypto').hash('sha3-512', a)"],
  'small calls of the host': ['fuel', "for (;;) Buffer.from('a')"],
  'calls of the host that fail': ['fuel', "for (;;) try { Buffer.from('a', 'none') } catch {}"],
  'decoding surrogates in the host': ['fuel', "const a = '\\ud800'.repeat(1e5); for (;;) Buffer.from(a)"],
  'drawing random bytes': ['fuel', "for (;;) require('crypto').randomBytes(65536)"],
  'parsing certificates in the host': [
    'fuel',
    "for (;;) try { new (require('crypto').X509Certificate)('x'.repeat(16000)) } catch {}",
  ],
  'endless reads': ['fuel', "for (;;) await stub.getState('k')"],
  'endless writes': ['fuel', "for (;;) await stub.putState('k', 'v'), await stub.getState('k')"],
  'endless queries': ['fuel', "for (;;) await (await stub.getStateByRange('', '')).close()"],
  'one read of very many keys': ['fuel', "await stub.getMultipleStates(new Array(5e4).fill('k'))"],
  'a sparse array as an argument': ['fuel', "Buffer.from('a', new Array(2 ** 32 - 1))"],
  'reading one large value many times': ['memory', "await stub.getMultipleStates(new Array(5000).fill('large'))"],
  'many buffers': ['memory', 'for (const all = []; ; ) all.push(new Uint8Array(1e6))'],
  'one huge buffer': ['memory', 'try { new Uint8Array(2 ** 30) } catch {}'],
  'a huge string': ['memory', "try { 'a'.repeat(2 ** 29) } catch {}"],
  'parsing deeply nested JSON': ['depth', "try { JSON.parse('['.repeat(1e6)) } catch {}"],
  'parsing deeply nested source': ['depth', "try { eval('('.repeat(1e5)) } catch {}"],
  'serializing deeply nested arrays': [
    'depth',
    'let a = []; for (let i = 0; i < 5e4; i++) a = [a]; try { JSON.stringify(a) } catch {}',
  ],
}
