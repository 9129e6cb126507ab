import { ConnectError } from '../gateway/errors.ts'

/** Finds an organization by its name or MSP ID. In Fabric's test network, Org1 has the name org1.example.com and the MSP ID Org1MSP. */
export function findOrganization<T extends { readonly name: string; readonly mspId: string }>(
  all: readonly T[],
  wanted: string,
): T | undefined {
  return all.find(({ name }) => name === wanted) ?? all.find(({ mspId }) => mspId === wanted || mspId === `${wanted}MSP`)
}

export function unknownName(option: string, given: string | undefined, names: readonly string[]): ConnectError {
  const expected = names.length === 0 ? 'there is none' : `expected one of ${names.join(', ')}`
  return new ConnectError('CONNECT_BAD_ARGUMENT', `${option} ${given ?? 'is missing'}: ${expected}`, { [option]: given })
}
