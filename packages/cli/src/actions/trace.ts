import type { Timeline, TimelineStep } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { type ClientOptions, connectTo, withCommandErrors } from '../network/client.ts'
import { type Output, printable, table } from '../output.ts'

export interface TraceOptions extends ClientOptions {
  readonly json?: true
}

const BAR_WIDTH = 30

/** Prints where a recent transaction has spent its time. */
export async function trace(id: string, options: TraceOptions, output: Output): Promise<void> {
  const transactionId = id.trim().toLowerCase()
  if (!/^[0-9a-f]{64}$/.test(transactionId))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `a transaction ID has 64 hexadecimal digits, unlike '${id.slice(0, 100)}'`)
  const timeline = await withCommandErrors(() => askPeer(transactionId, options))
  const { steps, blockNumber, status, missing, silent } = timeline
  const unanswered = silent.length === 0 ? [] : [`no answer from ${silent.join(', ')}`]
  if (steps.length === 0) {
    const why =
      blockNumber === undefined
        ? 'is unknown: the peer has not committed it, and no node remembers a step of it'
        : `is too old: it is in block ${blockNumber}, and no node remembers its steps`
    throw new CommandError('COMMAND_BAD_ARGUMENT', [`transaction ${transactionId} ${why}`, ...unanswered].join('; '))
  }
  if (options.json === true) return output.json(timeline)
  const heading = `transaction ${transactionId}, ${blockNumber === undefined ? 'not committed' : `${status} in block ${blockNumber}`}`
  const gaps =
    missing.length === 0
      ? []
      : [`not shown: ${missing.join(', ')} (forgotten, not reached yet, or hidden from you or from this peer)`]
  output.print(
    `${printable(heading)}\n${waterfall(steps)}${[...gaps, ...unanswered].map((line) => `${printable(line)}\n`).join('')}`,
  )
}

async function askPeer(id: string, options: ClientOptions): Promise<Timeline> {
  using client = await connectTo(options)
  const answer = await client.readPeer(client.channel, 'qscc', 'TraceTransaction', [client.channel, id])
  return JSON.parse(Buffer.from(answer).toString()) as Timeline
}

function waterfall(steps: readonly TimelineStep[]): string {
  const total = Math.max(...steps.map(({ start, duration }) => start + duration), 0.001)
  const rows = steps.map(({ node, name, subject, depth, start, duration, isRunning, error }) => {
    const from = Math.min(Math.floor((start / total) * BAR_WIDTH), BAR_WIDTH - 1)
    const bar = ' '.repeat(from) + '='.repeat(Math.min(Math.max(1, Math.round((duration / total) * BAR_WIDTH)), BAR_WIDTH - from))
    const step = '  '.repeat(depth) + (subject === undefined ? name : `${name} ${subject}`)
    const ms = (value: number): string => value.toFixed(1).padStart(8)
    return [node, step, ms(start), ms(duration), `|${bar.padEnd(BAR_WIDTH)}|`, isRunning ? 'running' : (error ?? '')].map(
      printable,
    )
  })
  return table([['node', 'step', 'start ms', ' took ms', '', ''], ...rows])
}
