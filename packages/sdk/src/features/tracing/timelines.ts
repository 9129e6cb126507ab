// A peer asks the other nodes of a channel for their steps of a transaction, and puts them on its own clock.

import { HeddleError } from '@heddle/api'
import { validationCodeName } from '@heddle/api/internal/model/validation-code'
import { bool, embed, type Infer, message, repeated, string, uint32, uint64 } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import type { StepName, Timeline, TimelineStep } from '@heddle/core/internal/extension-points/step-recorder'
import { STEP_NAMES } from '@heddle/core/internal/extension-points/step-recorder'
import type { DirectoryNode } from '../../directory/network-directory.ts'
import { MAX_REPORT_BYTES } from '../../rpc/limits.ts'
import { OBSERVATION_TIMEOUT_MS } from '../status/limits.ts'
import { mspIdOf } from '../status/progress-over-transport.ts'
import { MAX_TIMELINE_STEPS } from './limits.ts'
import type { MeasuredStep } from './measured-step.ts'
import type { RecentSteps } from './recent-steps.ts'

const SERVICE = 'transaction-steps'

const Question = message('heddle.StepsQuestion', { transactionId: string(1), blockNumber: uint64(2) })
/** A child follows its step, and repeats its audience. Times are in microseconds. */
const ReportedStep = message('heddle.ReportedStep', {
  name: string(1),
  subject: string(2),
  depth: uint32(3),
  age: uint64(4),
  duration: uint64(5),
  isRunning: bool(6),
  error: string(7),
  clientMspId: string(8),
})
type ReportedStep = Infer<typeof ReportedStep>
/** `time` is the moment from which the ages count, since 1970. */
const Answer = message('heddle.StepsAnswer', { steps: repeated(embed(1, ReportedStep)), time: uint64(2) })

/** The steps that every member may see. How long a chaincode ran can depend on private data. */
const SHARED: ReadonlySet<string> = new Set<StepName>(['order', 'commit', 'validate', 'fetch private data', 'store'])

const micros = (ms: number): number => Math.max(0, Math.round(ms * 1000))

function isVisible({ name, clientMspId }: ReportedStep, nodeMspId: string, callerMspId: string): boolean {
  return SHARED.has(name) || callerMspId === nodeMspId || (callerMspId === clientMspId && clientMspId !== '')
}

export interface TimelinesDeps {
  readonly channel: string
  readonly self: Pick<DirectoryNode, 'name' | 'mspId' | 'role'>
  readonly steps: RecentSteps
  readonly clock: Clock
  readonly transport: Transport
  /** Returns the peers and orderers of the channel. */
  nodes(): readonly DirectoryNode[]
  /** Finds a transaction, if this node is a peer and has committed it. */
  locate(transactionId: string): Promise<{ readonly blockNumber: number; readonly code: number } | undefined>
}

export class Timelines {
  constructor(private readonly deps: TimelinesDeps) {}

  /** Answers other nodes, until the returned function is called. */
  serve(): () => void {
    const { transport, channel, self, locate } = this.deps
    transport.onRequest(SERVICE, channel, async (from, request) => {
      const { transactionId, blockNumber } = Question.decode(request)
      const { at, steps } = this.own(transactionId, Number(blockNumber) || (await locate(transactionId))?.blockNumber)
      const visible = steps.filter((step) => isVisible(step, self.mspId, mspIdOf(from)))
      return Answer.encode({ steps: visible, time: micros(performance.timeOrigin + at) })
    })
    return () => transport.withdraw(SERVICE, channel)
  }

  async timeline(transactionId: string, callerMspId: string): Promise<Timeline> {
    const { self, clock, locate } = this.deps
    const { blockNumber, code } = (await locate(transactionId)) ?? {}
    const question = Question.encode({ transactionId, blockNumber: blockNumber ?? 0 })
    const own = { node: self, ...this.own(transactionId, blockNumber) }
    const others = this.deps.nodes().filter(({ name }) => name !== self.name)
    const askAll = (signal: AbortSignal) => Promise.all(others.map((node) => this.ask(node, question, signal)))
    const answers = [own, ...(await withTimeout(clock, OBSERVATION_TIMEOUT_MS, askAll))]
    const rows = answers.flatMap(({ node, at, steps = [] }) =>
      steps.filter((step) => isVisible(step, node.mspId, callerMspId)).map((step) => rowOf(step, node.name, at)),
    )
    const silent = answers.flatMap(({ node, steps }) => (steps === undefined ? node.name : []))
    const peers = answers.flatMap(({ node, steps }) => (node.role === 'peer' && steps !== undefined ? node.name : []))
    const missing = blockNumber === undefined ? [] : missingSteps(rows, peers)
    const status = code === undefined ? undefined : validationCodeName(code)
    return { transactionId, blockNumber, status, steps: inOrder(rows), missing, silent }
  }

  private own(transactionId: string, blockNumber: number | undefined): { at: number; steps: ReportedStep[] } {
    const { steps } = this.deps
    const now = steps.now()
    const reported = (step: MeasuredStep, depth: number, clientMspId = ''): ReportedStep[] => {
      const { name, subject = '', error = '', children = [] } = step
      const times = { age: micros(now - step.startedAt), duration: micros(step.duration), isRunning: step.endedAt === undefined }
      return [
        { name, subject, depth, error, clientMspId, ...times },
        ...children.flatMap((child) => reported(child, 1, clientMspId)),
      ]
    }
    const found = steps.find(transactionId, blockNumber).slice(0, MAX_TIMELINE_STEPS)
    return { at: now, steps: found.flatMap((step) => reported(step, 0, step.clientMspId)).slice(0, MAX_TIMELINE_STEPS) }
  }

  /** The steps are undefined if the node gives no usable answer. `at` is when it has answered, on this node's clock. */
  private async ask(node: DirectoryNode, question: Uint8Array, signal: AbortSignal) {
    const { transport, channel, clock } = this.deps
    const route = { to: node.name, service: SERVICE, channel, maxResponseBytes: MAX_REPORT_BYTES }
    try {
      const askedAt = clock.monotonic()
      const { steps, time } = Answer.decode(await transport.request(route, question, signal))
      // Whatever its clock says, the node has answered between the question and now.
      const at = Math.min(Math.max(Number(time) / 1000 - performance.timeOrigin, askedAt), clock.monotonic())
      return { node, at, steps: steps.slice(0, MAX_TIMELINE_STEPS).flatMap(plain) }
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      return { node, at: 0, steps: undefined }
    }
  }
}

/** Returns what a committed transaction's steps lack. A peer that has restarted answers, but has no steps. */
function missingSteps(rows: readonly TimelineStep[], peers: readonly string[]): string[] {
  const withoutCommit = peers.filter((peer) => !rows.some(({ name, node }) => name === 'commit' && node === peer))
  const steps = ['endorse', 'order'].filter((step) => !rows.some(({ name }) => name === step))
  return [...steps, ...withoutCommit.map((peer) => `commit on ${peer}`)]
}

/** Another organization's text could pose as advice, so only known steps and plain names are shown. */
function plain(step: ReportedStep): ReportedStep[] {
  if (!STEP_NAMES.includes(step.name as StepName)) return []
  const subject = /^[\w.:+-]{0,253}$/.test(step.subject) ? step.subject : ''
  return [{ ...step, subject, error: /^\w{0,60}$/.test(step.error) ? step.error : 'FAILED' }]
}

function rowOf({ name, subject, depth, age, duration, isRunning, error }: ReportedStep, node: string, at: number): TimelineStep {
  const times = { start: at - Number(age) / 1000, duration: Number(duration) / 1000, isRunning }
  return {
    node,
    name: name as StepName,
    subject: subject || undefined,
    depth: Math.min(depth, 1),
    ...times,
    error: error || undefined,
  }
}

/** Sorts the steps by their start, each with its children, and counts the time from the first. */
function inOrder(rows: readonly TimelineStep[]): TimelineStep[] {
  const groups: TimelineStep[][] = []
  for (const row of rows)
    if (row.depth === 0 || groups.at(-1)?.[0]?.node !== row.node) groups.push([row])
    else groups.at(-1)!.push(row)
  const sorted = groups.sort(([a], [b]) => a!.start - b!.start).flat()
  const origin = sorted[0]?.start ?? 0
  return sorted.map((row) => ({ ...row, start: Math.max(0, Math.round((row.start - origin) * 1000) / 1000) }))
}
