import type { ChaincodeInstance } from '@heddle/api'
import type { Clock, Logger } from '@heddle/api/utilities'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import type { ChaincodeLoader } from '@heddle/core/internal/lifecycle/running/chaincode-loader'

/** How long an installation waits for a peer that is starting or stopping before it continues in the background. */
const INSTALL_WAIT_MS = 3_000

export interface PeerChaincodesDeps {
  readonly organization: string
  readonly clock: Clock
  readonly logger: Logger
  isOnChannel(channel: string): boolean
  /** Resolves when the peer is neither starting nor stopping. */
  settled(): Promise<unknown>
  /** Undefined while the peer is stopped; a different object after each start. */
  loader(): ChaincodeLoader | undefined
}

/** The configured chaincodes of one peer. The list outlives restarts, and each start loads it again. */
export class PeerChaincodes {
  readonly list: ChaincodeConfig[] = []
  private readonly deps: PeerChaincodesDeps

  constructor(deps: PeerChaincodesDeps) {
    this.deps = deps
  }

  /** Whether the peer needs the code: its organization runs the chaincode, and it is on one of the chaincode's channels. */
  needs({ organizations, channels }: ChaincodeConfig): boolean {
    return (organizations?.includes(this.deps.organization) ?? true) && channels.some((channel) => this.deps.isOnChannel(channel))
  }

  find(name: string, version: string): ChaincodeConfig | undefined {
    return this.list.find((each) => each.name === name && each.version === version)
  }

  /** Adds a chaincode and loads it if the peer runs. A peer whose start is slow loads it later, before it serves clients. */
  async install(chaincode: ChaincodeConfig): Promise<void> {
    const isNew = !this.list.includes(chaincode)
    if (isNew) this.list.push(chaincode)
    await this.loadWhenSettled(chaincode, isNew, true)
  }

  /** Undoes `install`. The code stays if the peer has had that version before. */
  async uninstall(chaincode: ChaincodeConfig): Promise<void> {
    if (!this.list.includes(chaincode)) return
    this.list.splice(this.list.indexOf(chaincode), 1)
    if (this.find(chaincode.name, chaincode.version) === undefined) await this.deps.loader()?.unload(chaincode)
  }

  /** See {@link ChaincodeLoader.instantiate}. The peer must be running. */
  instantiate(chaincode: ChaincodeConfig): Promise<ChaincodeInstance> {
    return this.deps.loader()!.instantiate(chaincode, true)
  }

  /** See {@link ChaincodeLoader.retire}. */
  retire(chaincode: ChaincodeConfig): void {
    this.deps.loader()?.retire(chaincode)
  }

  /** Loads the configured chaincodes of a channel that the peer joined at run time, so that its organization can approve them. */
  async loadForChannel(channel: string, configured: readonly ChaincodeConfig[], loader: ChaincodeLoader): Promise<void> {
    for (const chaincode of configured) {
      const { intendedChannels = chaincode.channels } = chaincode
      if (intendedChannels !== 'all' && !intendedChannels.includes(channel)) continue
      if (!this.needs({ ...chaincode, channels: [channel] }) || this.list.includes(chaincode)) continue
      await loader.load(chaincode)
      this.list.push(chaincode)
    }
  }

  private async loadWhenSettled(chaincode: ChaincodeConfig, isNew: boolean, isAwaited: boolean): Promise<void> {
    for (;;) {
      if (isAwaited && !(await this.settlesInTime())) {
        const logger = this.deps.logger.child({ chaincode: chaincode.name })
        logger.warn({}, 'peer is starting or stopping; chaincode installation deferred')
        this.loadWhenSettled(chaincode, isNew, false).catch((err: unknown) => logger.error({ err }, 'failed to load chaincode'))
        return
      }
      await this.deps.settled()
      const loader = this.deps.loader()
      try {
        await loader?.load(chaincode)
        return
      } catch (error) {
        // The peer was stopped meanwhile, so the code is not at fault.
        if (this.deps.loader() !== loader) continue
        // Otherwise every later start of the peer would fail on it.
        if (isNew) this.list.splice(this.list.indexOf(chaincode), 1)
        throw error
      }
    }
  }

  private async settlesInTime(): Promise<boolean> {
    const timeout = Promise.withResolvers<boolean>()
    const timer = this.deps.clock.setTimer(INSTALL_WAIT_MS, () => timeout.resolve(false), true)
    const isSettled = await Promise.race([this.deps.settled().then(() => true), timeout.promise])
    timer.cancel()
    return isSettled
  }
}
