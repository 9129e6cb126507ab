// Leaders that propose what no honest consenter may accept. Each hands its bad input to its own plugin behind the ingress
// filters, so the plugin proposes it in its own message format.

import type { Signer } from '@heddle/api/identity'
import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, type Config, ConfigEnvelope, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'
import type { ChannelHost, Submission } from '@heddle/consensus-kit'
import { submissionOf as submissionFor } from '@heddle/consensus-kit'
import { applyConfigUpdate, configEnvelope, setBatchSize, setConsensusType } from '@heddle/sdk/testing'
import { keyedHashProvider, keyedHashSigner } from '../../ordering-conformance/keyed-hash-identity.ts'
import { plainEnvelope } from '../../ordering-conformance/plain-envelope.ts'
import { CHANNEL } from '../names.ts'
import { LARGE_LIMIT_BYTES } from '../plan.ts'
import {
  type Attack,
  type Behavior,
  type Behaviors,
  type FaultyProcess,
  isProposal,
  proposes,
  type Tampering,
} from './behavior.ts'

const accomplice = keyedHashSigner('ClientMSP', 'client', 'accomplice')

function submissionOf(host: ChannelHost, bytes: Uint8Array): Submission {
  return submissionFor(new EnvelopeView(bytes), host.config.sequence)
}

/** Makes the node's host accept everything, and counts the proposals that `isBad` recognizes. */
function accepting(attack: Attack, isBad: (proposal: Uint8Array) => boolean): Tampering {
  return {
    host: (host) => ({
      blockOf: async () => undefined,
      recheck: async (submission) => ({ ...submission, configSequence: host.config.sequence }),
      verify: (batch) =>
        host.verify(batch).catch(() =>
          batch.envelopes.map((each) => ({
            ...submissionOf(host, each instanceof Uint8Array ? each : each.bytes),
            next: host.config,
          })),
        ),
    }),
    send(_to, message, pass) {
      if (isProposal(attack, message) && isBad(message)) attack.count()
      pass(message)
    },
    // A restart removes the bad envelopes from the plugin, where they would get in the way of the next attack.
    end() {
      if (attack.process === undefined) return
      attack.node.end(false)
      attack.node.start()
    },
  }
}

/** A leader that proposes the envelope which `forge` returns. Once it is deposed, its plugin may forward the envelope too. */
function proposing(
  kind: 'transaction' | 'update' | 'config',
  forge: (attack: Attack, process: FaultyProcess) => Promise<Uint8Array | undefined>,
): Behavior {
  return {
    leads: true,
    start(attack) {
      const forged: Uint8Array[] = []
      const inject = async (process: FaultyProcess): Promise<unknown> => {
        const { host, service } = process
        const bytes = await forge(attack, process)
        if (bytes === undefined) return
        // `orderingFromQuorum` names a config transaction by its parts.
        forged.push(kind === 'config' ? new EnvelopeView(bytes).data : bytes)
        const submission = submissionOf(host, bytes)
        return kind === 'config' ? service.configure({ ...submission, next: host.config }) : service.submit(submission)
      }
      attack.every(attack.timeoutMs, (process) => {
        // The others may order the valid update that it has, and the chain would never be idle.
        if (attack.isLeader && (kind === 'transaction' || !attack.world.healed)) inject(process).catch(() => {})
      })
      return accepting(attack, (proposal) => forged.some((bytes) => proposes(proposal, bytes)))
    },
  }
}

function transaction({ rng }: Attack, signer: Signer, channel = CHANNEL, size = 0): Promise<Uint8Array> {
  return plainEnvelope(signer, channel, rng.next(), 'forged', size)
}

function withFalseSignature(bytes: Uint8Array, { rng }: Attack): Uint8Array {
  return Envelope.encode({ payload: new EnvelopeView(bytes).payload, signature: rng.bytes(32) })
}

function harmlessEdit({ rng }: Attack): (config: Config) => Config {
  return (config) => setBatchSize(config, { maxMessageCount: rng.int(501, 1_000) })
}

/** Returns an update that the administrator has signed, and the content of its CONFIG envelope. */
async function applied(
  { node, world }: Attack,
  edit: (config: Config) => Config,
): Promise<{ update: Uint8Array; content: ConfigEnvelope }> {
  const current = node.host!.config
  const update = await world.administrator.sign(current.config, edit(current.config))
  return { update, content: ConfigEnvelope.decode((await applyConfigUpdate(current, update, keyedHashProvider)).configEnvelope) }
}

function wrap({ rng }: Attack, { signer }: FaultyProcess, content: ConfigEnvelope): Promise<Uint8Array> {
  return configEnvelope(CHANNEL, ConfigEnvelope.encode(content), signer, { timestamp: 0, nonce: rng.bytes(24) })
}

/** Has a valid update ordered from the faulty node, behind the pauses that its ingress imposes on clients. */
export async function reconfigure(
  attack: Attack,
  process: FaultyProcess,
  id?: { txId: string; nonce: Uint8Array },
): Promise<void> {
  const { host, service, signer } = process
  const { update } = await applied(attack, harmlessEdit(attack))
  let submission = await host.recheckConfig(submissionOf(host, update))
  if (id !== undefined) {
    const header = {
      channelHeader: ChannelHeader.encode({ type: HeaderType.CONFIG, channelId: CHANNEL, txId: id.txId }),
      signatureHeader: SignatureHeader.encode({ creator: signer.identity, nonce: id.nonce }),
    }
    const payload = Payload.encode({ header, data: submission.envelope.data })
    submission = { ...submission, ...submissionOf(host, Envelope.encode({ payload, signature: await signer.sign(payload) })) }
  }
  await service.configure(submission)
}

export const badBatches: Behaviors = {
  'forged envelope': proposing('transaction', async (attack) =>
    withFalseSignature(await transaction(attack, accomplice), attack),
  ),
  'envelope of a non-member': proposing('transaction', (attack) =>
    transaction(attack, keyedHashSigner('OtherMSP', 'client', 'one')),
  ),
  'envelope of another channel': proposing('transaction', (attack) => transaction(attack, accomplice, 'other')),
  'oversized envelope': proposing('transaction', (attack) => transaction(attack, accomplice, CHANNEL, LARGE_LIMIT_BYTES + 1)),
  'replayed envelope': proposing('transaction', async ({ world, rng }) => {
    const ordered = world.clients.records.filter(({ blocks }) => blocks.length > 0)
    return ordered.length > 0 ? rng.pick(ordered).bytes : undefined
  }),
  'config update as a transaction': proposing('update', async (attack) => (await applied(attack, harmlessEdit(attack))).update),
  'config with a false signature': proposing('config', async (attack, process) => {
    const { content } = await applied(attack, harmlessEdit(attack))
    return withFalseSignature(await wrap(attack, process, content), attack)
  }),
  'config that differs from its update': proposing('config', async (attack, process) => {
    const [{ content }, other] = [
      await applied(attack, harmlessEdit(attack)),
      await applied(attack, (config) => setBatchSize(config, { maxMessageCount: 1_001 })),
    ]
    return wrap(attack, process, { ...content, config: other.content.config })
  }),
  'type change outside maintenance': proposing('config', async (attack, process) => {
    const { content } = await applied(attack, (config) => setConsensusType(config, 'solo', new Uint8Array(0)))
    return wrap(attack, process, content)
  }),

  // The config block makes a duplicate of an envelope that waits at an honest node, which must not go on to propose it.
  'transaction ID of a config': {
    leads: true,
    start(attack) {
      const { world, node, rng } = attack
      attack.every(attack.timeoutMs, (process) => {
        if (!attack.isLeader || world.healed) return
        const twin = world.clients.sendAs(node.signer, 0, rng.pick(world.honest))
        twin.sharesId = true
        reconfigure(attack, process, twin).then(attack.count, () => {})
      })
      return {}
    },
  },

  'oversized batch': {
    leads: true,
    start(attack) {
      const { world } = attack
      let sent: Uint8Array[] = []
      attack.every(attack.timeoutMs, ({ host, service }) => {
        if (!attack.isLeader || world.healed) return
        const records = Array.from({ length: 8 }, () => world.clients.sendAs(accomplice, 3_000))
        // This node's copies may be ordered although an honest node refuses the client's.
        for (const record of records) record.unknown = true
        sent = records.map(({ bytes }) => bytes)
        // The block cutter believes the size that a submission states.
        for (const bytes of sent) service.submit({ ...submissionOf(host, bytes), size: 1 }).catch(() => {})
      })
      return accepting(attack, (proposal) => {
        const included = sent.filter((bytes) => proposes(proposal, bytes))
        return included.length > 1 && included.length * 3_000 > world.checker.config.ordering.batchSize.preferredMaxBytes
      })
    },
  },

  'envelope twice in a batch': {
    leads: true,
    start: (attack) => ({
      ...accepting(attack, (proposal) =>
        attack.world.clients.records.some(({ bytes, blocks }) => blocks.length === 0 && proposes(proposal, bytes, 2)),
      ),
      cut: (batch) => [...batch, ...batch.slice(0, 1)],
    }),
  },
}
