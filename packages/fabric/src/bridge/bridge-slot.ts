import { IDENTIFY, Status } from '@heddle/client/protocol'
import type { BridgeHost } from '@heddle/sdk/host'
import type { Method, Methods, StreamMethod } from '../grpc/method.ts'
import { GrpcStatus } from '../grpc/status.ts'
import type { ServerTls } from '../tls/listener-tls.ts'
import type { FabricBridge } from './fabric-bridge.ts'
import { MAX_INBOUND_LINKS } from './limits.ts'

const NONE = new Uint8Array(0)

/** Loads and runs a node's bridge once the node shares a channel with Fabric. */
export class BridgeSlot {
  private bridge: FabricBridge | undefined
  private attached: Promise<() => void> | undefined
  private unsubscribe: (() => void) | undefined

  constructor(
    private readonly host: BridgeHost,
    private tls: ServerTls,
  ) {}

  /** Returns the methods that other nodes call. */
  methods(): Methods {
    const { host } = this
    const unimplemented = () => new GrpcStatus(Status.UNIMPLEMENTED, `${host.node} takes part in no channel of Fabric`)
    const answerIf = (isServed: () => boolean): Method => ({
      kind: 'unary',
      handle: async () => (isServed() ? NONE : Promise.reject(unimplemented())),
    })
    const open: StreamMethod['open'] = (call) => {
      if (this.bridge?.gossip !== undefined) return this.bridge.gossip.accept(call)
      call.inTurn(0, () => call.end(unimplemented()))
      return { message() {}, halfClosed() {} }
    }
    return {
      [IDENTIFY]: answerIf(() => host.sharesPort),
      '/gossip.Gossip/Ping': answerIf(() => this.bridge?.gossip !== undefined),
      '/gossip.Gossip/GossipStream': { kind: 'stream', concurrency: MAX_INBOUND_LINKS, open },
    }
  }

  /** @param address the `host:port` at which the node serves clients */
  async start(address: string): Promise<void> {
    const { host } = this
    const attach = async (): Promise<() => void> => {
      const { FabricBridge } = await import('./fabric-bridge.ts')
      this.bridge = new FabricBridge(host, address, () => this.tls)
      return host.attach(this.bridge)
    }
    const check = (): void => {
      if (host.channels().size > 0) this.attached ??= attach()
    }
    this.unsubscribe = host.onChange(check)
    check()
    await this.attached
  }

  rotate(tls: ServerTls): void {
    this.tls = tls
  }

  async stop(): Promise<void> {
    this.unsubscribe?.()
    const { attached } = this
    this.attached = undefined
    ;(await attached)?.()
    this.bridge?.stop()
  }
}
