import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { inspect, promisify } from 'node:util'
import { HeddleError } from '@heddle/api'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { manualClock, noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { describe, it } from 'vitest'
import { MemoryMetrics, prometheusMetrics } from './metrics.ts'
import { pinoLogger } from './pino-logger.ts'

describe('manual clock', () => {
  it('advances only on request and runs timers in order of due time', () => {
    const clock = manualClock(1_000_000)
    const ran: string[] = []
    const note = (name: string) => (): void => void ran.push(`${name}@${clock.monotonic()}`)
    clock.setTimer(20, note('late'))
    clock.setTimer(10, () => {
      note('early')()
      clock.setTimer(5, note('nested'))
    })
    clock.setTimer(20, note('second late'))
    clock.setTimer(15, note('canceled')).cancel()
    assert.equal(clock.untilNext, 10)
    clock.advance(9)
    assert.deepEqual(ran, [])
    clock.advance(11)
    assert.deepEqual(ran, ['early@10', 'nested@15', 'late@20', 'second late@20'])
    assert.equal(clock.now(), 1_000_020)
    assert.equal(clock.untilNext, undefined)
  })

  it('can set the wall clock without affecting timers', () => {
    const clock = manualClock(0)
    let ran = false
    clock.setTimer(10, () => {
      ran = true
    })
    clock.setTime(1e12)
    assert.equal(ran, false)
    assert.equal(clock.monotonic(), 0)
    clock.advance(10)
    assert.equal(ran, true)
    assert.equal(clock.now(), 1e12 + 10)
  })
})

describe('system clock', () => {
  it('runs a timer once, not early, and not if it is canceled', async () => {
    const start = systemClock.monotonic()
    let canceled = true
    systemClock
      .setTimer(1, () => {
        canceled = false
      })
      .cancel()
    await new Promise<void>((resolve) => {
      systemClock.setTimer(5, resolve)
      // The timer does not keep the process alive; this test does.
      setTimeout(() => {}, 50)
    })
    assert.ok(systemClock.monotonic() - start >= 4)
    assert.equal(canceled, true)
  })
})

describe('random', () => {
  it('produces the same stream for the same seed', () => {
    assert.equal(
      Buffer.from(seededRandom('heddle').bytes(16)).toString('hex'),
      Buffer.from(seededRandom('heddle').bytes(16)).toString('hex'),
    )
    // SHA-256(SHA-256("heddle random\0" || "vector") || u64 0), as documented.
    assert.equal(Buffer.from(seededRandom('vector').bytes(8)).toString('hex'), '6e27ca0f1aff0740')
    assert.notDeepEqual(seededRandom('a').bytes(8), seededRandom('b').bytes(8))
  })

  it('produces the same stream regardless of the read sizes', () => {
    const whole = seededRandom(1).bytes(100)
    const parts = seededRandom(1)
    const joined = [1, 31, 32, 33, 3].flatMap((length) => [...parts.bytes(length)])
    assert.deepEqual(joined, [...whole])
  })

  it('derives a fork from its label, regardless of earlier reads', () => {
    const parent = seededRandom(1)
    const first = parent.fork('x').bytes(8)
    parent.bytes(50)
    assert.deepEqual(parent.fork('x').bytes(8), first)
    assert.notDeepEqual(parent.fork('y').bytes(8), first)
  })

  it('returns evenly spread floats in [0, 1)', () => {
    for (const random of [seededRandom(1), systemRandom()]) {
      const floats = Array.from({ length: 2000 }, () => random.float())
      assert.ok(floats.every((float) => float >= 0 && float < 1))
      const mean = floats.reduce((sum, float) => sum + float, 0) / floats.length
      assert.ok(mean > 0.45 && mean < 0.55)
    }
  })

  it('never repeats system random bytes, and supports large reads', () => {
    const random = systemRandom()
    const seen = new Set(Array.from({ length: 2000 }, () => Buffer.from(random.bytes(24)).toString('hex')))
    assert.equal(seen.size, 2000)
    assert.equal(random.bytes(100_000).length, 100_000)
  })

  it('does not show its next bytes when it is logged', () => {
    const random = systemRandom()
    random.bytes(1)
    const logged = inspect(random).replaceAll(' ', '')
    assert.ok(!logged.includes(Buffer.from(random.bytes(16)).toString('hex')))
  })
})

describe('logs', () => {
  it('are JSON lines with level, fields and message, with a level per subsystem', async () => {
    const lines: Record<string, unknown>[] = []
    const log = await pinoLogger({
      level: 'warn',
      subsystems: { ledger: 'debug', gateway: 'silent' },
      destination: { write: (line) => void lines.push(JSON.parse(line)) },
    })
    log.info({}, 'not shown')
    log.child({ subsystem: 'ledger', channel: 'c' }).debug({ block: 7 }, 'shown')
    log.child({ subsystem: 'gateway' }).fatal({}, 'not shown')
    log.child({ subsystem: 'other' }).error({ error: new HeddleError('SOME_CODE', 'retry', 'why') }, 'failed')
    assert.equal(lines.length, 2)
    const [debug, error] = lines
    assert.deepEqual(
      [debug!.level, debug!.subsystem, debug!.channel, debug!.block, debug!.msg],
      ['debug', 'ledger', 'c', 7, 'shown'],
    )
    assert.equal((error!.error as { code: string }).code, 'SOME_CODE')
    assert.equal(log.isEnabled('info'), false)
    assert.equal(log.child({ subsystem: 'ledger' }).isEnabled('debug'), true)
  })

  it("never repeat a field name, so that another node's name is not mistaken for the logger's own", async () => {
    const lines: string[] = []
    const log = await pinoLogger({ destination: { write: (line) => void lines.push(line) } })
    const ofNode = log.child({ node: 'peer0' }).child({ node: 'peer0', subsystem: 'gossip' })
    ofNode.warn({ node: 'peer1', why: 'bad' }, 'a peer misbehaved')
    ofNode.warn({ node: 'peer0', level: 7 }, 'follows')
    ofNode.warn(undefined as never, 'without fields')
    assert.deepEqual(
      lines.map((line) => line.replace(/"time":"[^"]*",/, '').trimEnd()),
      [
        '{"level":"warn","node":"peer0","subsystem":"gossip","why":"bad","other_node":"peer1","msg":"a peer misbehaved"}',
        '{"level":"warn","node":"peer0","subsystem":"gossip","other_level":7,"msg":"follows"}',
        '{"level":"warn","node":"peer0","subsystem":"gossip","msg":"without fields"}',
      ],
    )
  })

  it('do not crash the process if they cannot be written, as on a full disk', () => {
    const script = `
      const { pinoLogger } = await import('${new URL('./pino-logger.ts', import.meta.url).href}')
      const log = await pinoLogger()
      for (let i = 0; i < 3; i++) log.error({}, 'nobody takes this')
      console.log('still here')`
    // The descriptor is read-only, so every write fails.
    const unwritable = openSync(fileURLToPath(import.meta.url), 'r')
    const child = spawnSync(process.execPath, ['--input-type=module', '-e', script], { stdio: ['ignore', 'pipe', unwritable] })
    closeSync(unwritable)
    assert.deepEqual([child.status, child.stdout.toString()], [0, 'still here\n'])
  })

  it('are disabled in all children of the silent logger', () => {
    assert.equal(silentLogger.child({ subsystem: 'x' }).isEnabled('fatal'), false)
  })
})

describe('metrics', () => {
  it('are exposed in the Prometheus format, with one instrument per name and labels', async () => {
    const metrics = await prometheusMetrics({ shared: { node: 'peer0' } })
    metrics.counter('heddle_blocks_total', 'Blocks', { channel: 'a' }).add()
    metrics.counter('heddle_blocks_total', 'Blocks', { channel: 'a' }).add(2)
    metrics.counter('heddle_blocks_total', 'Blocks', { channel: 'b' }).add()
    metrics.gauge('heddle_height', 'Height').set(5)
    metrics.histogram('heddle_commit_seconds', 'Commit', {}, [0.1, 1]).observe(0.5)
    const text = await metrics.text()
    assert.match(text, /heddle_blocks_total\{channel="a",node="peer0"\} 3/)
    assert.match(text, /heddle_blocks_total\{channel="b",node="peer0"\} 1/)
    assert.match(text, /heddle_height\{node="peer0"\} 5/)
    assert.match(text, /heddle_commit_seconds_bucket\{le="1",node="peer0"\} 1/)
  })

  it('can be read from memory by name and labels', () => {
    const metrics = new MemoryMetrics()
    metrics.counter('c', '', { b: '2', a: '1' }).add(3)
    metrics.gauge('g', '').set(4)
    metrics.histogram('h', '').observe(5)
    assert.equal(metrics.value('c', { a: '1', b: '2' }), 3)
    assert.equal(metrics.value('c'), undefined)
    assert.equal(metrics.value('g'), 4)
    assert.deepEqual(metrics.observed('h'), [5])
    noMetrics.counter('c', '').add()
  })
})

describe('imports', () => {
  it('pino, prom-client and classic-level are loaded only when used', async () => {
    const modules = [
      './pino-logger.ts',
      './metrics.ts',
      '../../../api/src/transport/in-process-transport.ts',
      '../../../storage/src/block-store/plugin.ts',
      '../../../storage/src/state-db/level/plugin.ts',
      '../../../storage/src/state-db/memory/plugin.ts',
      '../../../storage/src/history/open-history.ts',
    ].map((path) => new URL(path, import.meta.url).href)
    const script = `
      import { registerHooks } from 'node:module'
      const seen = []
      registerHooks({ resolve: (specifier, context, next) => (seen.push(specifier), next(specifier, context)) })
      for (const url of ${JSON.stringify(modules)}) await import(url)
      console.log(seen.filter((name) => /^(pino|prom-client|classic-level)/.test(name)).join())`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script])
    assert.equal(stdout.trim(), '')
  })
})

it('does not fire a system timer of several months before one of a few milliseconds', async () => {
  const first = Promise.withResolvers<number>()
  const timers = [2 ** 33, 5].map((delay) => systemClock.setTimer(delay, () => first.resolve(delay), true))
  assert.equal(await first.promise, 5)
  for (const timer of timers) timer.cancel()
})
