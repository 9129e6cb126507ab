import { expect, it } from 'vitest'
import { devMspIds } from './msp-ids.ts'

it.each([
  [{}, 'Org1MSP Org2MSP'],
  [{ endorsement: "OR('Org3MSP.peer')" }, 'Org1MSP Org2MSP Org3MSP'],
  [{ endorsement: "OR('shop.example.peer', 'Org1MSP.peer', 'Bank.admin', 'OrdererMSP.member')" }, 'Org1MSP Bank shop.example'],
  [{ endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer')", organizations: '1' }, 'Org1MSP'],
  [{ endorsement: "OR('A.peer')", mspId: ['B'] }, 'B'],
  [{ mspId: ['B', 'A'], organizations: '3' }, 'B A Org3MSP'],
])('chooses the MSP IDs for %j', (options, expected) => {
  expect(devMspIds(options, []).join(' ')).toBe(expected)
})

it.each(['1', '17', 'many'])('refuses %s organizations for two MSP IDs', (organizations) => {
  expect(() => devMspIds({ mspId: ['A', 'B'], organizations }, [])).toThrow('--organizations')
})
