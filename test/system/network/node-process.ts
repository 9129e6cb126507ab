import { Child } from '../../../packages/testkit/src/child.ts'
import type { NodeRequestBody, NodeResponse, PeerState } from './protocol.ts'

/** A process that runs some nodes of a network and can be killed and restarted. */
export class NodeProcess {
  readonly nodes: readonly string[]
  /** The path of the config file. */
  config: string
  private child: Child | undefined
  private ids = 0

  constructor(config: string, nodes: readonly string[]) {
    this.config = config
    this.nodes = nodes
  }

  get name(): string {
    return this.nodes.join(' and ')
  }

  /** Resolves when the nodes are running. */
  async start(): Promise<void> {
    this.child = Child.node(this.name, new URL('./node.ts', import.meta.url), [this.config, ...this.nodes], { stderr: 'inherit' })
    await this.expect(0)
  }

  async kill(): Promise<void> {
    await this.child?.kill()
    this.child = undefined
  }

  /** Suspends the process. It stops responding, but its connections stay open. */
  freeze(): void {
    this.child?.signal('SIGSTOP')
  }

  thaw(): void {
    this.child?.signal('SIGCONT')
  }

  async restart(): Promise<void> {
    await this.kill()
    await this.start()
  }

  /** Stops the process gracefully. */
  async stop(): Promise<void> {
    if (this.child === undefined) return
    await this.call({ op: 'stop' })
    await this.child.stop('close-stdin', 60_000)
    this.child = undefined
  }

  async state(channel: string): Promise<PeerState> {
    return (await this.call({ op: 'state', channel })).state!
  }

  async orderedHeight(channel: string): Promise<number> {
    return (await this.call({ op: 'heights', channel })).heights![0]!
  }

  async reach(channel: string, height: number): Promise<void> {
    await this.call({ op: 'reach', channel, height })
  }

  private call(request: NodeRequestBody): Promise<NodeResponse> {
    const id = ++this.ids
    this.child!.writeLine(JSON.stringify({ ...request, id }))
    return this.expect(id)
  }

  private async expect(id: number): Promise<NodeResponse> {
    const response = JSON.parse(
      await this.child!.waitForLine((line) => (JSON.parse(line) as NodeResponse).id === id),
    ) as NodeResponse
    if (response.error !== undefined) throw new Error(`${this.name}: ${response.error}`)
    return response
  }
}
