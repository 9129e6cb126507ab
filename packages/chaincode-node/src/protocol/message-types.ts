import { ChaincodeMessageType } from '@heddle/api/model'

const NAMES = new Map<number, string>(Object.entries(ChaincodeMessageType).map(([name, type]) => [type, name]))

/** Returns Fabric's name for a message type. */
export function typeName(type: number): string {
  return NAMES.get(type) ?? String(type)
}
