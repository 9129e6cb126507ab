import { decodeMessage } from './protocol-messages.ts'
import { openBatch } from './sealed-batch.ts'

/**
 * Describes, in one line, a message between orderers whose plugin uses `orderingFromLeader`. The result is empty for the messages with
 * which the host forwards envelopes and compares heights, and undefined for any other format.
 */
export function explainLeaderMessage(genesisHash: Uint8Array, bytes: Uint8Array): string | undefined {
  const message = decodeMessage(genesisHash, bytes)
  if (message === undefined) return undefined
  const explain = (value: unknown, isNested: boolean): string => {
    if (value instanceof Uint8Array) {
      const batch = openBatch(genesisHash, value)
      if (batch === undefined) return `<${value.length} bytes>`
      return `<${batch.number === 0 ? 'start' : `block ${batch.number}`} of term ${batch.term}>`
    }
    if (Array.isArray(value)) return `[${value.map((each) => explain(each, true)).join(' ')}]`
    if (typeof value !== 'object' || value === null) return String(value)
    const fields = Object.entries(value).map(([key, each]) => (key === 'type' ? '' : `${key}=`) + explain(each, true))
    return isNested ? `{${fields.join(' ')}}` : fields.join(' ')
  }
  if (message.kind === 'position') return `position to catch up to: ${explain(message.position, false)}`
  return message.kind === 'protocol' ? explain(message.data, false) : ''
}
