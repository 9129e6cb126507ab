import { EnvelopeView } from '@heddle/api/ledger'
import { type Config, ConfigEnvelope, ConfigUpdate, Envelope } from '@heddle/api/model'
import { HeddleError } from '@heddle/api/utilities'
import { computeConfigUpdate, configUpdateEnvelope, signConfigUpdate } from '@heddle/sdk/testing'
import { keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import type { SimContext } from './context.ts'
import { CHANNEL } from './names.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

type AdminContext = SimContext & { readonly nodes: readonly SimNode[] }

const MAX_ATTEMPTS = 30

/** The channel administrator, which submits config updates during the run. */
export class ConfigClient {
  /** The number of config updates in flight. */
  open = 0
  private readonly world: AdminContext
  private readonly rng: Rng
  private readonly admin = keyedHashSigner('OrdererMSP', 'admin', 'one')
  private readonly sent = new Set<string>()

  constructor(world: AdminContext) {
    this.world = world
    this.rng = world.rng.fork('administrator')
  }

  /** Returns whether a config block's envelope carries an update from this client. */
  isMine(envelope: Uint8Array): boolean {
    const { lastUpdate } = ConfigEnvelope.decode(new EnvelopeView(envelope).data)
    return lastUpdate !== undefined && this.sent.has(key(Envelope.encode(lastUpdate)))
  }

  /**
   * Edits the current config of a random node and submits the update. Retries until the update is ordered, or is
   * rejected because another update came first.
   *
   * @param done Called with whether the update was ordered.
   */
  change(edit: (config: Config) => Config | undefined, done: (ordered: boolean) => void = () => {}): void {
    this.open++
    this.compute(edit, 0, (ordered) => {
      this.open--
      done(ordered)
    })
  }

  private compute(edit: (config: Config) => Config | undefined, attempt: number, done: (ordered: boolean) => void): void {
    const node = this.someNode()
    if (attempt >= MAX_ATTEMPTS) done(false)
    else if (node === undefined) this.afterBackoff(() => this.compute(edit, attempt + 1, done))
    else {
      const { config } = node.host!.config
      const next = edit(config)
      if (next === undefined) {
        done(false)
        return
      }
      this.sign(config, next).then(
        (bytes) => this.send(bytes, node, edit, attempt, false, done),
        // The edit changed nothing, so there is no update to submit.
        () => done(false),
      )
    }
  }

  /** Returns a signed config update without submitting it. */
  async sign(config: Config, next: Config): Promise<Uint8Array> {
    const nonce = this.rng.bytes(24)
    const update = ConfigUpdate.encode(computeConfigUpdate(CHANNEL, config, next))
    const bytes = await configUpdateEnvelope(update, [await signConfigUpdate(update, this.admin, nonce)], this.admin, {
      timestamp: 0,
      nonce,
    })
    this.sent.add(key(bytes))
    return bytes
  }

  private send(
    bytes: Uint8Array,
    node: SimNode,
    edit: (config: Config) => Config | undefined,
    attempt: number,
    unknown: boolean,
    done: (ordered: boolean) => void,
  ): void {
    const world = this.world
    const { incarnation: life, host } = node
    if (life === undefined || host === undefined) {
      this.resend(bytes, edit, attempt, unknown, done)
      return
    }
    let answered = false
    const answer = (act: () => void): void => {
      if (answered || !life.alive) return
      answered = true
      act()
    }
    world.scheduler.after(0.05, life, () => {
      host.broadcast(bytes).then(
        ({ blockNumber }) =>
          answer(() => {
            world.trace.record(node.name, `acknowledged a config update in block ${blockNumber}`)
            if (world.checker.durable(node.name) <= blockNumber || world.checker.agreed[blockNumber]?.isConfig !== true)
              world.violate('acknowledged is ordered', `${node.name} acknowledged a config update in block ${blockNumber}`)
            done(true)
          }),
        (error: unknown) =>
          answer(() => {
            const { duty = 'none', code = String(error) } =
              error instanceof HeddleError ? (error as { duty: string; code: string }) : {}
            world.trace.record(node.name, `refused a config update: ${code}`)
            if (duty === 'none') world.violate('typed errors', `${node.name} refused a config update with ${code}`)
            if (duty === 'fix-input') done(false)
            else if (duty === 'retry' && !unknown) this.afterBackoff(() => this.compute(edit, attempt + 1, done))
            else this.resend(bytes, edit, attempt, true, done)
          }),
      )
    })
    world.scheduler.after(world.plan.load.patience, undefined, () => {
      if (answered) return
      answered = true
      this.resend(bytes, edit, attempt, true, done)
    })
  }

  /** Resends the same bytes. The config sequence ensures that they are ordered at most once. */
  private resend(
    bytes: Uint8Array,
    edit: (config: Config) => Config | undefined,
    attempt: number,
    unknown: boolean,
    done: (ordered: boolean) => void,
  ): void {
    this.afterBackoff(() => {
      const node = this.someNode()
      if (attempt >= MAX_ATTEMPTS) done(false)
      else if (node === undefined) this.resend(bytes, edit, attempt + 1, unknown, done)
      else this.send(bytes, node, edit, attempt + 1, unknown, done)
    })
  }

  private afterBackoff(then: () => void): void {
    this.world.scheduler.after(this.rng.between(200, 2_000), undefined, then)
  }

  private someNode(): SimNode | undefined {
    const up = this.world.nodes.filter((node) => node.state === 'up' && !node.faulty)
    return up.length === 0 ? undefined : this.rng.pick(up)
  }
}

function key(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}
