import { bytes, string } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'

/** The file of a receipt. `payload` is the common.Payload of an endorsed transaction that its client has not signed. */
export const ReceiptFile = message('heddle.Receipt', { format: string(1), payload: bytes(2) })

export function encodeReceipt(payload: Uint8Array): Uint8Array {
  return new Uint8Array(ReceiptFile.encode({ format: 'heddle-receipt/1', payload }))
}
