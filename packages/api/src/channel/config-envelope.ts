import { EnvelopeView } from '../model/envelope-view.ts'
import { Envelope, HeaderType } from '../model/messages/common.ts'
import { ConfigEnvelope } from '../model/messages/configtx.ts'
import { DecodeError } from '../model/protobuf/errors.ts'
import { ConfigUpdateError } from './errors.ts'

/**
 * Extracts the CONFIG_UPDATE from a CONFIG envelope, so that it can be rechecked against a newer configuration.
 * @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED
 */
export function extractConfigUpdate(transaction: EnvelopeView): Uint8Array {
  const { lastUpdate } = readConfigEnvelope(transaction)
  if (lastUpdate === undefined) throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', 'the config transaction lacks its update')
  return Envelope.encode(lastUpdate)
}

export function readConfigEnvelope(view: EnvelopeView): ConfigEnvelope {
  return decodingUpdate(() => {
    checkType(view, HeaderType.CONFIG)
    return ConfigEnvelope.decode(view.data)
  })
}

export function checkType(view: EnvelopeView, type: number): void {
  if (view.hasHeader && view.type === type) return
  throw new ConfigUpdateError(
    'CONFIG_UPDATE_MALFORMED',
    `envelope of type ${view.hasHeader ? view.type : 'none'}, expected ${type}`,
  )
}

/** Runs `read`, and reports a DecodeError as CONFIG_UPDATE_MALFORMED. */
export function decodingUpdate<T>(read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw malformed(cause)
  }
}

export function malformed(cause: unknown): unknown {
  if (!(cause instanceof DecodeError)) return cause
  return new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', `the config update does not decode: ${cause.message}`, {}, { cause })
}
