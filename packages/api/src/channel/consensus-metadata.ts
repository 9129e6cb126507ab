import type { Config } from '../model/messages/configtx.ts'
import { EtcdRaftConfigMetadata, type EtcdRaftOptions } from '../model/messages/etcdraft.ts'
import { DecodeError } from '../model/protobuf/errors.ts'
import type { Input } from '../model/protobuf/message.ts'
import { editConsensus } from './edit-tree.ts'
import { ChannelError } from './errors.ts'

/** The consensus type under which Fabric's format lists the consenters in the consensus metadata. */
export const ETCDRAFT = 'etcdraft'

/** A consenter in Fabric's etcdraft metadata. */
export interface RaftConsenter {
  readonly host: string
  readonly port: number
  /** PEM. */
  readonly clientTlsCert: Uint8Array
  /** PEM. */
  readonly serverTlsCert: Uint8Array
}

/** Fabric's defaults (sampleconfig/configtx.yaml). */
export const DEFAULT_RAFT_OPTIONS: EtcdRaftOptions = Object.freeze({
  tickInterval: '500ms',
  electionTick: 10,
  heartbeatTick: 1,
  maxInflightBlocks: 5,
  snapshotIntervalSize: 16 * 1024 * 1024,
})

/** Encodes the metadata of consensus type `etcdraft`. The metadata of `solo` and `kafka` is empty. */
export function etcdraftMetadata(consenters: readonly RaftConsenter[], options: Input<EtcdRaftOptions> = {}): Uint8Array {
  return EtcdRaftConfigMetadata.encode({ consenters, options: { ...DEFAULT_RAFT_OPTIONS, ...options } })
}

/**
 * Decodes the output of {@link etcdraftMetadata}.
 *
 * @throws ChannelError CHANNEL_MALFORMED
 */
export function readEtcdraftMetadata(metadata: Uint8Array): EtcdRaftConfigMetadata {
  try {
    return EtcdRaftConfigMetadata.decode(metadata)
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause
    throw new ChannelError('CHANNEL_MALFORMED', 'the consensus metadata is not valid etcdraft metadata', {}, { cause })
  }
}

/** Replaces the consensus metadata, which is in the ordering plugin's own format. */
export function setConsensusMetadata(config: Config, metadata: Uint8Array): Config {
  return editConsensus(config, (current) => ({ ...current, metadata }))
}
