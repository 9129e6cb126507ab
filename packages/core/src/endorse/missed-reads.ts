import type { HeddleError } from '@heddle/api'
import { ChaincodeError, type ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { messageOf } from '@heddle/api/utilities'
import { NOT_AVAILABLE } from '../private-data/complete-reads.ts'

/**
 * The single private keys that a simulation could not read, because the peer lacks their values. The chaincode gets each error, and
 * usually turns it into a response of its own, from which a gateway could not tell that another peer may do better.
 */
export class MissedReads {
  /** An error for each collection. Most simulations have none. */
  private errors: Map<string, HeddleError> | undefined

  add(error: HeddleError): void {
    const id = `${error.data.namespace} ${error.data.collection} ${error.data.members}`
    this.errors ??= new Map()
    if (!this.errors.has(id)) this.errors.set(id, error)
  }

  addAll(other: MissedReads): void {
    for (const error of other.errors?.values() ?? []) this.add(error)
  }

  /**
   * Refuses the response of a chaincode that has missed a value. As in Fabric, a chaincode may handle the error and succeed outside
   * the collection, where every peer lacks the value. For a member, the result would depend on which peer it happened to reach.
   *
   * @param mspIds the organizations that rely on this peer's response
   * @throws ChaincodeError PRIVATE_DATA_UNAVAILABLE
   */
  check({ status, message }: ChaincodeResponse, mspIds: readonly string[]): void {
    for (const cause of this.errors?.values() ?? []) {
      const { namespace, collection, members } = cause.data as { namespace: string; collection: string; members: string[] }
      if (status < 400 && !mspIds.some((mspId) => members.includes(mspId))) continue
      const response = status < 400 || message.includes(NOT_AVAILABLE) ? '' : `; the chaincode responded: ${message}`
      const text = `cannot read collection ${collection} of chaincode ${namespace}: ${messageOf(cause)}${response}`
      throw new ChaincodeError('PRIVATE_DATA_UNAVAILABLE', text, cause.data)
    }
  }
}
