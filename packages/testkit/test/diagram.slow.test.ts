import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { DiagramEvent } from '../src/simulator/diagram/diagram.ts'
import { withinSize } from '../src/simulator/diagram/excerpts.ts'
import { explainFailure } from '../src/simulator/runner/explain.ts'
import { shrinkWith } from '../src/simulator/shrink.ts'
import { timeline } from '../src/simulator/timeline.ts'
import { planOf, recordDiagram, simulate } from '../src/simulator.ts'
import { leaderless, shortPlan } from './leaderless.fixture.ts'
import { viewstamped } from './viewstamped.fixture.ts'

const subject = leaderless(() => 'hi')
const { diagram } = await recordDiagram(subject, shortPlan(subject))
const of = (actor: string, type: DiagramEvent['type']) =>
  diagram.events.filter((each) => each.actor === actor && each.type === type)

describe('a recording', () => {
  it('does not change the run, and names the envelopes in batches', async () => {
    const subject = { plugin: viewstamped('nothing'), plan: () => ({ nodes: 3 }) }
    const plan = { ...planOf(subject, 3), duration: 60_000, envelopes: 30 }
    const { outcome, diagram } = await recordDiagram(subject, plan)
    expect(outcome).toEqual(await simulate(subject, plan))
    const texts = diagram.events.map(({ text }) => text)
    expect(texts).toContainEqual(expect.stringMatching(/^prepare view=\d+ commit=\d+ batches=\[<block 1 of term \d+: tx\d/))
    expect(texts).toContainEqual(expect.stringMatching(/^has saved view=\d+ log=.*<block 1 of term \d+: tx\d/))
  })

  it('is the same run whatever the plugin logs, and its violation has no control characters', async () => {
    const inner = viewstamped('nothing')
    const cyclic: Record<string, unknown> = { big: 1n }
    cyclic.self = cyclic
    const create: typeof inner.create = (context) => {
      context.environment.logger.info(cyclic, 'creating')
      throw new Error('\u001b[2J\u202e')
    }
    const subject = { plugin: { ...inner, create } }
    const { outcome, diagram } = await recordDiagram(subject, planOf(subject, 0))
    expect(outcome).toEqual(await simulate(subject, planOf(subject, 0)))
    expect(diagram.events.map(({ text }) => text)).toContainEqual(expect.stringContaining('creating big=1n'))
    expect(outcome.violations[0]!.message).toMatch(/ {2}\[2J $/)
  })

  it('has one event for a broadcast, with the fate of each copy', () => {
    const hellos = of('orderer0', 'message').filter(({ kind }) => kind === 'hello')
    const fates = hellos.map(({ time, deliveries }) =>
      deliveries!.map((each) => `${each.to} ${each.lost ?? `after ${Math.round(each.time! - time)} ms`}`).join(', '),
    )
    expect([...new Set(fates)]).toEqual([
      'orderer1 after 1 ms, orderer2 after 1 ms',
      'orderer1 the receiver is down, orderer2 after 1 ms',
      'orderer1 after 1 ms, orderer2 the link is cut',
    ])
    // The second is the first that the restarted node gets.
    expect(hellos.filter(({ isRoutine }) => !isRoutine).map(({ time }) => Math.floor(time / 1000))).toEqual([0, 2])
  })

  it('has the faults of each node, and what it has saved', () => {
    const conditions = (node: string) =>
      of(node, 'state').map(({ snapshot }) => [snapshot!.process, ...snapshot!.faults].join(', '))
    expect(conditions('orderer1')).toContain('down')
    expect(conditions('orderer2')).toContain('up, cannot reach orderer0 orderer1, cannot hear orderer0 orderer1')
    expect(of('orderer1', 'save').map(({ text }) => text)).toEqual(
      expect.arrayContaining(['has saved text=hi', 'restarts with text=hi']),
    )
    expect(of('orderer1', 'sync')).not.toEqual([])
  })

  it('gives a timeline without repeats that ends with the violation', () => {
    const lines = timeline(diagram).trimEnd().split('\n')
    expect(lines.filter((line) => /orderer0 +to 1, 2: hello text=hi/.test(line))).toHaveLength(1)
    expect(lines.at(-1)).toMatch(/checker +liveness/)
    expect(diagram.from, 'the stall starts with the first envelope').toBe(
      diagram.events.find(({ type }) => type === 'client')!.time,
    )
    expect(diagram.unanswered).toEqual(['tx0', 'tx1'])
  })

  it('is cut down to the faults and the ends of the period', () => {
    const small = withinSize(diagram, JSON.stringify(diagram).length / 2)
    const faults = ({ events }: typeof diagram) => events.filter(({ type }) => type === 'event' || type === 'violation')
    expect(JSON.stringify(small).length).toBeLessThan(JSON.stringify(diagram).length * 0.55)
    expect(small.omitted).toBe(diagram.events.length - small.events.length)
    expect(faults(small)).toEqual(faults(diagram))
  })

  it.each([
    ['vote term=3 for=[a]', () => Buffer.from('{"term":3,"type":"vote","for":["a"]}')],
    ['<3 bytes 0001ff>', () => Uint8Array.of(0, 1, 255)],
    ['<unreadable: oops>', () => assert.fail('oops')],
  ])("shows a message in a format of the plugin's own as %s", async (text, explain) => {
    const { outcome, diagram } = await recordDiagram({ ...subject, prepare: () => ({ explain }) }, shortPlan(subject))
    expect(outcome.violations[0]!.checker).toBe('liveness')
    expect(diagram.events.find(({ type }) => type === 'message')!.text).toBe(text)
  })
})

describe('shrinking ends', () => {
  it.each([
    ['when its budget of events is spent', 'agreement', 1_000_000, 3],
    ['at the first plan that hangs', 'hang', 0, 2],
  ])('%s', async (_, checker, events, expected) => {
    let runs = 0
    const run = async () => ({
      events,
      violations: [{ checker: runs++ === 0 ? 'agreement' : checker, message: '', time: 100_000 }],
    })
    await shrinkWith(run, planOf(subject, 0))
    expect(runs).toBe(expected)
  })
})

describe('explaining a failure', () => {
  function explain(say: string, checker: string) {
    const folder = mkdtempSync(join(tmpdir(), 'heddle-diagram-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const file = join(folder, 'subject.mjs')
    const fixture = new URL('./leaderless.fixture.ts', import.meta.url)
    writeFileSync(file, `import { leaderless } from '${fixture}'; export default leaderless(() => ${say})`)
    const options = { command: '', html: join(folder, 'page.html'), planFile: undefined, log() {} }
    const failure = { plan: shortPlan(subject), violation: { checker, message: '', time: 0 } }
    return explainFailure(failure, { ...options, target: { module: pathToFileURL(file).href } })
  }

  it('shows where two runs of a nondeterministic plugin first differ', async () => {
    const { violation, html } = await explain('String(Math.random())', 'determinism')
    expect(violation.message).toMatch(/^two runs first differ where one has '.*text=0\.\d+.*, and the other '.*text=0\.\d+/)
    expect(readFileSync(html!, 'utf8')).toContain(violation.message)
  })

  it('outlives a plugin that ends its process, and does not run one that hangs', async () => {
    expect((await explain('process.exit(3)', 'liveness')).problem).toContain('exited with 3')
    expect((await explain('{ for (;;); }', 'hang')).problem).toContain('--seed 0')
  })
})
