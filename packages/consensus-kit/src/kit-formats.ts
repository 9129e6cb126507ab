import { ByteReader } from '@heddle/api/utilities'
import { decodeMessage } from './leader-protocol/protocol-messages.ts'
import { decodeStored } from './leader-protocol/protocol-store.ts'
import { openBatch } from './leader-protocol/sealed-batch.ts'
import { readPlainData } from './plain-data.ts'
import { decodeRecords } from './quorum/format/records.ts'
import { recordsIn } from './quorum/replica/vote-log.ts'

const plainData = (bytes: Uint8Array): unknown => readPlainData(new ByteReader(bytes))

/** Reads what the kit's engines send and save, so that the simulator can show it. Each function returns undefined for another format. */
export const kitFormats = {
  batch: openBatch,

  /** Reads a message of a plugin on `orderingFromLeader`. */
  message(genesisHash: Uint8Array, bytes: Uint8Array): unknown {
    const message = decodeMessage(genesisHash, bytes)
    return message !== undefined && 'data' in message ? message.data : message
  },

  /** Reads the state file of `orderingFromLeader`, or frames of the vote log of `orderingFromQuorum`. */
  saved(genesisHash: Uint8Array, bytes: Uint8Array): unknown[] | undefined {
    const stored = decodeStored(genesisHash, bytes)
    if (stored !== undefined) return [stored.state === undefined ? 'no state yet' : plainData(stored.state)]
    const records = recordsIn(bytes)?.flatMap((body) => decodeRecords(body))
    return records?.map((record) => {
      if (record.type === 'batch') return { ...record, batch: record.batch.envelopes.map(({ bytes }) => bytes) }
      if (record.type === 'state') return { ...record, state: plainData(record.state) }
      if (record.type !== 'own-vote') return record
      const { step, height, round, value = 'nil', lockRound } = record
      return { type: step, height, round, value, lockRound }
    })
  },
}
