import type { QuorumConsenter, Value } from '@heddle/consensus-kit/quorum'
import { clip } from '../simulator/diagram/describer.ts'
import type { Delivery, Diagram, DiagramEvent } from '../simulator/diagram/diagram.ts'
import type { DetachedCluster, Observer, SentVote } from './cluster.ts'
import { type RunFailure, run } from './run.ts'
import { type Action, type Ballot, keyOf, type Schedule, type Statement } from './schedule.ts'

/** A stall or an endless loop has any number of effects in one step. The text shows this many at each end, and the diagram the first ones. */
const MAX_EFFECTS = { text: 8, diagram: 300 }
const VALUE = /\b[0-9a-f]{64}\/\d+/g

const ACTIONS = {
  timeout: 'times out',
  suspect: 'finds its leader silent',
  restart: 'crashes and restarts',
  pause: 'becomes slow: its syncs, validations and new blocks are held up',
  resume: 'is no longer slow',
}

/** Runs a schedule again, and describes it as numbered steps and as a diagram. Values get the names A, B and so on. */
export function explain(protocol: QuorumConsenter, schedule: Schedule, failure: RunFailure) {
  let narrator!: Narrator
  const play = (cluster: DetachedCluster): void => {
    for (const action of schedule.actions) {
      narrator.look(cluster)
      cluster.act(action)
    }
  }
  const { cluster } = run(protocol, schedule, play, { observe: () => (narrator = new Narrator(schedule)) })
  if (failure.checker !== 'hang') narrator.look(cluster)
  return narrator.finish(failure)
}

class Narrator implements Observer {
  private readonly schedule: Schedule
  private readonly steps: { action: string; senders: string[]; effects: string[] }[] = [
    { action: 'All start', senders: [], effects: [] },
  ]
  private readonly events: DiagramEvent[] = []
  private readonly deliveries = new Map<string, Delivery[]>()
  private readonly states = new Map<number, string>()
  private readonly names = new Map<string, string>()

  constructor(schedule: Schedule) {
    this.schedule = schedule
    for (const id of schedule.faulty) this.draw(id, 'state', 'is faulty', { snapshot: { process: 'up', faults: ['faulty'] } })
  }

  acts(action: Action, vote: Ballot | undefined): void {
    if (action.type === 'heal') {
      const votes = action.isLossy
        ? 'votes that have not arrived are lost, unless a host repeats them'
        : 'all earlier votes arrive'
      this.steps.push({ action: `The faulty consenters fall silent, the network heals, and ${votes}`, senders: [], effects: [] })
      this.draw('network', 'event', this.steps.at(-1)!.action)
    } else if (vote === undefined) {
      const text = ACTIONS[action.type as keyof typeof ACTIONS]
      this.steps.push({ action: `${action.at} ${text}`, senders: [], effects: [] })
      this.draw(action.at, 'event', text)
    } else this.receives(action.at, vote, action.type === 'forge')
  }

  sends(vote: SentVote): void {
    const deliveries: Delivery[] = []
    this.deliveries.set(keyOf(vote), deliveries)
    const to = vote.to === undefined ? '' : ` only to ${vote.to}`
    this.effect(vote.signer, 'message', `sends${to} ${describe(vote)}`, { kind: vote.step, deliveries })
  }

  saves(consenter: number, state: unknown): void {
    // Of several saves in a row, the last one says it all.
    const { effects } = this.steps.at(-1)!
    if (effects.at(-1)?.startsWith(`${consenter} saves`)) effects.pop()
    this.effect(consenter, 'save', `saves ${compact(state)}`, { saved: this.named(compact(state)) })
  }

  decides(consenter: number, value: Value): void {
    this.effect(consenter, 'block', `DECIDES ${value}`)
  }

  /** Records each consenter's round and status, where they have changed. */
  look({ correct }: DetachedCluster): void {
    for (const [id, consenter] of correct)
      try {
        const [period, role] = [`round ${consenter.round}`, consenter.leader === id ? 'leader' : 'follower']
        const status = this.named(`${period} ${compact(consenter.status())}`)
        if (this.states.get(id) !== status)
          this.draw(id, 'state', status, { snapshot: { process: 'up', faults: [], role, period, status } })
        this.states.set(id, status)
      } catch {
        // A consenter that has halted, or has never started, has no status.
      }
  }

  finish({ checker, message: raw }: RunFailure): { message: string; explanation: string; diagram: Diagram } {
    const { height, consenters, faulty } = this.schedule
    const lines = this.steps.flatMap(({ action, senders, effects }, i) => {
      const heading = `${String(i + 1).padStart(3)}. ${action}${senders.length > 0 ? ` from ${senders.join(', ')}` : ''}`
      return [heading, ...effects.map((effect) => `       ${effect}`)]
    })
    const message = this.named(raw, false)
    this.draw('checker', 'violation', `${checker}: ${message}`)
    const cast = `The consenters ${consenters.join(', ')} work on block ${height}. Faulty: ${faulty.join(', ')}.`
    const nodes = consenters.map((id) => ({ name: String(id), isFaulty: faulty.includes(id) }))
    return {
      message,
      explanation: `${cast}\n${lines.join('\n')}\n${message.charAt(0).toUpperCase()}${message.slice(1)}\n`,
      diagram: { title: `Block ${height}`, nodes, events: this.events, from: 1, omitted: 0, isInSteps: true },
    }
  }

  private receives(at: number, vote: Ballot, isForged: boolean): void {
    const [last, action] = [this.steps.at(-1)!, this.named(`${at} gets ${describe(vote)}`)]
    const sender = `${vote.signer}${isForged ? ' (faulty)' : ''}`
    // Equal votes from several consenters are one step.
    if (last.action === action && last.effects.length === 0) last.senders.push(sender)
    else this.steps.push({ action, senders: [sender], effects: [] })
    const deliveries = isForged ? [] : this.deliveries.get(keyOf(vote))
    deliveries?.push({ to: String(at), time: this.steps.length })
    if (isForged) this.draw(vote.signer, 'message', `sends ${describe(vote)}`, { kind: vote.step, deliveries: deliveries! })
    else this.draw(at, 'arrival', `gets from ${vote.signer}: ${describe(vote, false)}`, { kind: vote.step })
  }

  private effect(consenter: number, type: DiagramEvent['type'], text: string, more?: Partial<DiagramEvent>): void {
    const { effects } = this.steps.at(-1)!
    if (effects.push(this.named(`${consenter} ${text}`)) > 2 * MAX_EFFECTS.text + 1) effects.splice(MAX_EFFECTS.text, 2, '…')
    if (this.events.at(-MAX_EFFECTS.diagram)?.time !== this.steps.length) this.draw(consenter, type, text, more)
  }

  private draw(actor: number | string, type: DiagramEvent['type'], text: string, more?: Partial<DiagramEvent>): void {
    this.events.push({ time: this.steps.length, actor: String(actor), type, text: this.named(text), ...more })
  }

  private named(text: string, isClipped = true): string {
    const { names } = this
    const nameOf = (value: string): string => {
      if (!names.has(value))
        names.set(value, `${String.fromCharCode(65 + (names.size % 26))}${Math.floor(names.size / 26) || ''}`)
      return names.get(value)!
    }
    const named = text.replace(VALUE, nameOf)
    return isClipped ? clip(named) : named
  }
}

function describe(vote: Statement & Partial<Ballot>, withProof = true): string {
  const { step, round, value = 'nil', lockRound, proof = [], link } = vote
  const parent = link === undefined ? '' : ` on ${vote.invented ? 'an invented ' : ''}${link.parent ?? 'no parent'}`
  const quotes = withProof && proof.length > 0 ? ` quoting ${describeAll(proof)}` : ''
  return `${step}(round ${round}, ${value}${parent}${lockRound === undefined ? '' : `, lockRound ${lockRound}`})${quotes}`
}

function describeAll(votes: readonly Statement[]): string {
  const groups = Map.groupBy(votes, (vote) => describe(vote, false))
  return `[${[...groups].map(([text, like]) => `${text} of ${like.map(({ signer }) => signer).sort()}`).join('; ')}]`
}

/** Describes plain data in one line, in which a certificate or a list of votes is short. */
function compact(data: unknown): string {
  const isVotes = (list: unknown): list is Statement[] => Array.isArray(list) && list[0]?.signature instanceof Uint8Array
  const shorten = (_: string, value: { votes?: unknown } | undefined) => {
    const votes = [value, value?.votes].find(isVotes)
    return votes === undefined ? value : describeAll(votes)
  }
  return (JSON.stringify(data, shorten, 1) ?? '').replaceAll('"', '').replace(/\s+/g, ' ')
}
