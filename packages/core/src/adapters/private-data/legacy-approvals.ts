import type { PrivateValue } from '../../flow/private-data/private-ledger.ts'
import { bytes, string } from '../../model/protobuf/field.ts'
import { message } from '../../model/protobuf/message.ts'
import { sha256 } from '../../model/sha256.ts'
import type { Disk } from '../../ports/disk.ts'
import { readFile } from '../../storage/read-file.ts'

const PATH = 'private/values'
const FORMAT = Buffer.from('heddle-private-values 1\n')
/** A record header: the body's length (u32, big-endian), 4 bytes of that length's SHA-256, and 8 bytes of the body's SHA-256. */
const HEADER_BYTES = 16
const Record = message('heddle.PrivateValue', { namespace: string(1), collection: string(2), key: string(3), value: bytes(4) })

/**
 * Reads the file in which older releases stored the chaincode approvals of all of a peer's channels. Damaged records
 * are skipped, like approvals that another peer endorsed.
 */
export async function legacyApprovals(disk: Disk): Promise<PrivateValue[]> {
  if (!(await disk.exists(PATH))) return []
  const content = await readFile(disk, PATH)
  const values: PrivateValue[] = []
  for (let at = FORMAT.length; at + HEADER_BYTES <= content.length; ) {
    const end = at + HEADER_BYTES + content.readUInt32BE(at)
    const body = content.subarray(at + HEADER_BYTES, end)
    if (content.subarray(at + 8, at + HEADER_BYTES).equals(sha256(body).subarray(0, 8))) values.push(Record.decode(body))
    at = end
  }
  return values
}
