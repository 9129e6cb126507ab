import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import type { Transport } from '@heddle/api/transport'
import { Broadcaster } from '@heddle/sdk/testing'
import { Child } from '../../packages/testkit/src/child.ts'
import { CHANNEL, type ClusterPlan, type OrdererConfig, PORT_ROUTE } from './cluster-plan.ts'
import { connect } from './connect.ts'

const PROGRAM = new URL('./orderer-process.ts', import.meta.url)
/** How long the orderers may take to elect a leader. */
const ELECTION_WAIT_MS = 60_000

/** The status that an orderer reports. */
export interface OrdererState {
  readonly height: number
  readonly consensus: { readonly role: string; readonly leaderNode: string | null; readonly term: number }
}

/** A cluster of orderer processes, with a client in this process. */
export class OrdererCluster {
  readonly plan: ClusterPlan
  readonly names: readonly string[]
  private readonly folder: string
  private readonly disk: OrdererConfig['disk']
  private readonly children = new Map<string, Child>()
  private readonly clientTransport: Transport
  private readonly broadcasters = new Map<string, Broadcaster>()
  private readonly closeClient: () => Promise<void>

  constructor(plan: ClusterPlan, folder: string, disk: OrdererConfig['disk'] = 'real') {
    this.plan = plan
    this.names = plan.orderers.map(({ name }) => name)
    this.folder = folder
    this.disk = disk
    const { transport, pool } = connect(plan, `${plan.client.mspId}/load`, plan.client)
    this.clientTransport = transport
    this.closeClient = async () => {
      await transport.stop()
      await pool.close()
    }
  }

  async start(): Promise<void> {
    await this.clientTransport.start()
    await Promise.all(this.names.map((name) => this.startOne(name)))
  }

  /** Starts an orderer and resolves when it is serving. */
  async startOne(name: string): Promise<void> {
    mkdirSync(this.folder, { recursive: true })
    const file = join(this.folder, `${name}.json`)
    const config: OrdererConfig = { plan: this.plan, name, folder: this.folder, disk: this.disk }
    writeFileSync(file, JSON.stringify(config))
    const child = Child.node(name, PROGRAM, [file], { execArgv: process.execArgv, stderr: 'inherit' })
    this.children.set(name, child)
    await child.waitForLine()
  }

  /** Kills an orderer and waits for its exit. */
  async kill(name: string): Promise<void> {
    await this.children.get(name)?.kill()
  }

  isUp(name: string): boolean {
    return this.children.get(name)?.isRunning === true
  }

  get client(): Transport {
    return this.clientTransport
  }

  /** Submits envelopes to one orderer with the production client. Resolves to the highest block number once all are ordered. */
  async submit(
    to: string,
    service: 'port' | 'broadcast',
    envelopes: readonly Uint8Array[],
    signal?: AbortSignal,
  ): Promise<number> {
    const broadcaster = this.broadcaster(to, service)
    const ordered = await Promise.all(envelopes.map((envelope) => broadcaster.broadcast(envelope, signal)))
    return Math.max(...ordered.map(({ blockNumber }) => blockNumber))
  }

  private broadcaster(node: string, service: string): Broadcaster {
    const key = `${service} ${node}`
    let known = this.broadcasters.get(key)
    if (known === undefined) {
      known = new Broadcaster({ node, channel: service === 'port' ? PORT_ROUTE : CHANNEL, via: () => this.clientTransport })
      this.broadcasters.set(key, known)
    }
    return known
  }

  async state(name: string): Promise<OrdererState> {
    const response = await this.clientTransport.request(
      { to: name, service: 'status', channel: CHANNEL },
      new Uint8Array(1),
      AbortSignal.timeout(5000),
    )
    return JSON.parse(Buffer.from(response).toString()) as OrdererState
  }

  /** Polls until an orderer reports that it is the leader, and returns its name. */
  async leader(): Promise<string> {
    let last: unknown
    for (const end = performance.now() + ELECTION_WAIT_MS; performance.now() < end; ) {
      for (const name of this.names) {
        if (!this.isUp(name)) continue
        try {
          if ((await this.state(name)).consensus.role === 'leader') return name
        } catch (error) {
          last = error
        }
      }
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
    throw new Error('the orderers have no leader', { cause: last })
  }

  async stop(): Promise<void> {
    await Promise.all([...this.children.values()].map((child) => child.stop('close-stdin', 10_000)))
    await this.closeClient()
  }
}
