// Viewstamped Replication (Liskov and Cowling, 2012) with a durable log, and with switches for classic bugs.
import { definePlugin, type LeaderHost, type LeaderProtocol, listMembers, orderingFromLeader } from '@heddle/consensus-kit'

export type ViewstampedBug =
  | 'nothing'
  | 'a backup acknowledges before the sync'
  | 'the primary counts itself before the sync'
  | 'a member promises before the sync'
  | 'a member never saves its promise'
  | 'a view change prefers the longest log'
  | 'the quorum of replication is one too small'
  | 'the quorum of a view change is one too small'
  | 'half of the members are a quorum'
  | 'a member votes after losing its disk'

/** The batches after index `commit`, as the primary of `view` has ordered them. */
interface Log {
  readonly view: number
  readonly commit: number
  readonly batches: readonly Uint8Array[]
}

interface State {
  readonly view: number
  readonly log: Log
}

type Message = { readonly view: number } & (
  | { readonly type: 'start-view-change' | 'collect' }
  | { readonly type: 'do-view-change'; readonly lastIndex: number; readonly log: Log }
  | { readonly type: 'prepare'; readonly commit: number; readonly batches: readonly Uint8Array[] }
  | { readonly type: 'commit'; readonly commit: number }
  // The end 0 answers a heartbeat.
  | { readonly type: 'prepare-ok'; readonly end: number }
  | { readonly type: 'recovery'; readonly nonce: number }
  | { readonly type: 'recovery-response'; readonly nonce: number; readonly end: number }
)

const HEARTBEAT_MS = 200
const TIMEOUT_MS = 800
const MAX_BACKOFF_MS = 10_000

const endOf = ({ commit, batches }: Omit<Log, 'view'>): number => commit + batches.length

class Viewstamped implements LeaderProtocol<Message> {
  private readonly host: LeaderHost<Message, State>
  private readonly bug: ViewstampedBug
  private state: State
  /** The logs that this node has collected to become the primary. */
  private reports: Map<string, { readonly lastIndex: number; readonly log: Log }> | undefined
  /** On the primary, the batches after `lastIndex`, and how far each member has them. */
  private primary: { readonly batches: Uint8Array[]; readonly ends: Map<string, number> } | undefined
  /** After a lost disk, how far each other member was. This node votes again once it has a log that is at least as far. */
  private recovery: { readonly nonce: number; readonly answers: Map<string, { view: number; end: number }> } | undefined
  private readonly heard = new Set<string>()
  private timeout = TIMEOUT_MS

  constructor(host: LeaderHost<Message, State>, bug: ViewstampedBug) {
    this.host = host
    this.bug = bug
    this.state = host.state ?? { view: host.lastTerm, log: { view: 0, commit: 0, batches: [] } }
    if (host.hasLostState && bug !== 'a member votes after losing its disk')
      this.recovery = { nonce: host.random.float(), answers: new Map() }
  }

  start(): void {
    this.postpone()
    this.recover()
  }

  propose(batch: Uint8Array): void {
    this.primary?.batches.push(batch)
    this.prepare(TIMEOUT_MS)
  }

  async receive(from: string, message: Message): Promise<void> {
    const { host, recovery } = this
    const { view } = message
    if (message.type === 'recovery') {
      const end = Math.max(endOf(this.state.log), host.lastIndex + (this.primary?.batches.length ?? 0))
      return host.send(from, { type: 'recovery-response', view: this.state.view, nonce: message.nonce, end })
    }
    if (message.type === 'recovery-response') {
      if (recovery?.nonce === message.nonce) recovery.answers.set(from, message)
      return
    }
    if (view < this.state.view) return
    if (view > this.state.view) void this.enter(view)
    if (message.type === 'prepare' || message.type === 'commit') await this.follow(from, message)
    else if (message.type === 'prepare-ok') this.count(from, message.end)
    else if (message.type === 'collect' && recovery === undefined) {
      const report = { type: 'do-view-change', view, lastIndex: host.lastIndex, log: this.state.log } as const
      const saved = this.bug === 'a member never saves its promise' ? undefined : host.save(this.state)
      if (this.bug !== 'a member promises before the sync') await saved
      host.send(from, report)
    } else if (message.type === 'do-view-change') {
      this.reports?.set(from, message)
      this.startView()
    }
  }

  async caughtUp(): Promise<void> {
    if (this.primary === undefined) this.startView()
    else await this.suspect()
  }

  private recover(): void {
    const { host, recovery } = this
    if (recovery === undefined) return
    for (const member of host.members)
      if (member !== host.node && !recovery.answers.has(member))
        host.send(member, { type: 'recovery', view: 0, nonce: recovery.nonce })
    host.setTimer('recovery', TIMEOUT_MS, () => this.recover())
  }

  private isRecovered(log: Log): boolean {
    const answers = [...(this.recovery?.answers.values() ?? [])]
    const isBehind = ({ view, end }: (typeof answers)[number]) => view < log.view || (view === log.view && end <= endOf(log))
    if (answers.length === this.host.members.length - 1 && answers.every(isBehind)) this.recovery = undefined
    return this.recovery === undefined
  }

  private postpone(timeout = TIMEOUT_MS): void {
    this.heard.clear()
    this.timeout = timeout
    this.host.setTimer('view', timeout * (1 + this.host.random.float()), () => this.suspect())
  }

  private async suspect(): Promise<void> {
    if (this.recovery !== undefined) return
    const view = this.state.view + 1
    const entered = this.enter(view)
    this.broadcast({ type: 'start-view-change', view })
    await entered
  }

  private async enter(view: number): Promise<void> {
    const { host } = this
    this.state = { ...this.state, view }
    this.primary = this.reports = undefined
    host.setLeader(undefined, view)
    this.postpone(Math.min(1.5 * this.timeout, MAX_BACKOFF_MS))
    if (host.members[view % host.members.length] !== host.node || this.recovery !== undefined) return
    this.reports = new Map()
    await host.save(this.state)
    this.broadcast({ type: 'collect', view })
  }

  private startView(): void {
    const { host, reports, bug } = this
    if (reports === undefined || reports.size < this.quorum('the quorum of a view change is one too small')) return
    const ahead = [...reports].find(([, { lastIndex }]) => lastIndex > host.lastIndex)
    if (ahead !== undefined) {
      host.catchUp(ahead[0])
      return
    }
    const byAge = (a: Log, b: Log): number => b.view - a.view
    const byLength = (a: Log, b: Log): number => endOf(b) - endOf(a)
    const [first, second] = bug === 'a view change prefers the longest log' ? [byLength, byAge] : [byAge, byLength]
    const best = [...reports.values()].map(({ log }) => log).sort((a, b) => first(a, b) || second(a, b))[0]!
    this.reports = undefined
    this.primary = { batches: best.batches.slice(host.lastIndex - best.commit), ends: new Map() }
    host.setLeader(host.node, this.state.view)
    this.beat()
  }

  private beat(): void {
    if (this.primary === undefined) return
    this.broadcast({ type: 'commit', view: this.state.view, commit: this.host.lastIndex })
    this.host.setTimer('heartbeat', HEARTBEAT_MS, () => this.beat())
  }

  /** Sends all undecided batches to the members that lack some, at growing intervals. */
  private prepare(delay: number): void {
    const { host, primary } = this
    if (primary === undefined || primary.batches.length === 0) return
    const message = { type: 'prepare', view: this.state.view, commit: host.lastIndex, batches: primary.batches } as const
    for (const member of host.members) if ((primary.ends.get(member) ?? 0) < endOf(message)) host.send(member, message)
    host.setTimer('prepare', delay, () => this.prepare(Math.min(2 * delay, MAX_BACKOFF_MS)))
  }

  private async follow(primary: string, message: Extract<Message, { type: 'prepare' | 'commit' }>): Promise<void> {
    const { host, bug } = this
    const { view, log } = this.state
    if (primary !== host.node) {
      this.postpone()
      host.setLeader(primary, view)
      const decided = log.view === view ? Math.min(message.commit, endOf(log)) : 0
      for (let index = host.lastIndex + 1; index <= decided; index++) host.commit(index, log.batches[index - log.commit - 1]!)
    }
    if (host.lastIndex < message.commit) host.catchUp(primary)
    if (message.type === 'commit' || host.lastIndex < message.commit)
      return host.send(primary, { type: 'prepare-ok', view, end: 0 })
    const next = { view, commit: message.commit, batches: message.batches }
    if (!this.isRecovered(next)) return
    if (log.view < view || endOf(log) < endOf(next)) this.state = { view, log: next }
    const saved = host.save(this.state)
    if (bug !== (primary === host.node ? 'the primary counts itself before the sync' : 'a backup acknowledges before the sync'))
      await saved
    host.send(primary, { type: 'prepare-ok', view, end: endOf(next) })
  }

  private count(from: string, end: number): void {
    const { host, primary } = this
    if (primary === undefined) return
    const quorum = this.quorum('the quorum of replication is one too small')
    // A primary that hears no majority must step down, although its heartbeats may still arrive.
    if (this.heard.add(from).size >= this.quorum(undefined)) this.postpone()
    primary.ends.set(from, Math.max(end, primary.ends.get(from) ?? 0))
    const decided = [...primary.ends.values()].sort((a, b) => b - a)[quorum - 1] ?? 0
    if (decided <= host.lastIndex) return
    for (const batch of primary.batches.splice(0, decided - host.lastIndex)) host.commit(host.lastIndex + 1, batch)
    this.beat()
  }

  private quorum(tooSmallWith: ViewstampedBug | undefined): number {
    const { length } = this.host.members
    if (this.bug === 'half of the members are a quorum') return Math.ceil(length / 2)
    return Math.max(1, Math.floor(length / 2) + (this.bug === tooSmallWith ? 0 : 1))
  }

  private broadcast(message: Message): void {
    for (const member of this.host.members) this.host.send(member, message)
  }
}

/** Returns the plugin. Its name is the same for all bugs, so a seed has the same plan for each. */
export function viewstamped(bug: ViewstampedBug, maxInflightBlocks = 4) {
  return definePlugin<'ordering'>({
    name: 'viewstamped',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
    genesisMetadata: listMembers,
    create: () =>
      orderingFromLeader<Message, State>({
        heartbeat: HEARTBEAT_MS,
        electionTimeout: TIMEOUT_MS,
        maxInflightBlocks,
        join: (host) => new Viewstamped(host, bug),
      }),
  })
}
